import { forbidsGateway } from "../../cluster/access";
import { hasOwnCertificates } from "../../cluster/cluster";
import { GATEWAY_CERTIFICATE } from "../../cluster/settings/named";
import { quotedCommand } from "../../common/advice";
import { ExternalError, UsageError } from "../../common/errors";
import { NO_WORK } from "../../targets/target";
import { isRunByTerraform } from "../../terraform/deploy-variables";
import type { Phase } from "./phase";

const SETTING = "etcd.settings.enableGrpcGateway";
const CHANGE = "turn off the HTTP gateway: its clients, such as Patroni and APISIX, lose their access";

/**
 * Phase that reviews what `auth` does to the HTTP gateway of a cluster with the user's own certificates. The restarts
 * of the members apply it.
 */
export const gateway: Phase = ({ scope, clusterState }, { cluster }) => {
  if (!hasOwnCertificates(cluster) || scope !== "all") return NO_WORK;

  const known = clusterState.actual.filter(
    ({ data, settings }) => data === "kept" && Object.keys(settings).length > 0,
  );
  const withoutGateway = known.filter(({ settings }) => settings[SETTING] === "false");

  // Authentication stays on if the user removes `clients`, sets `auth: keep`, or replaces the certificates of `pki/`.
  const wasSafe = withoutGateway.length > 0 || known.some(({ settings }) => GATEWAY_CERTIFICATE in settings);
  const isUndecided = cluster.auth === undefined && cluster.etcd.settings.enableGrpcGateway === undefined;
  if (isUndecided && wasSafe) {
    throw new UsageError(
      "with this edit, the HTTP gateway would run requests without a password as the member's user",
      { remedy: `set ${SETTING}: false; for Patroni, see docs/patroni.md#your-own-certificates` },
    );
  }

  if (!forbidsGateway(cluster) || withoutGateway.length === known.length) return NO_WORK;
  if (isRunByTerraform()) {
    throw new ExternalError(`this change needs your confirmation: ${CHANGE}`, {
      remedy: `to review and apply it, run ${quotedCommand("roll")}`,
    });
  }
  return { ...NO_WORK, summary: [CHANGE], needsConsent: true };
};
