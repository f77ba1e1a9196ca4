import { isAuthEnabled } from "../../access/users";
import { votersOf } from "../../changes/cluster-state";
import { settle } from "../../client";
import { forbidsGateway } from "../../cluster/access";
import { hasOwnCertificates } from "../../cluster/cluster";
import { GATEWAY_CERTIFICATE } from "../../cluster/settings/named";
import { quotedCommand } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import { NO_WORK } from "../../targets/target";
import { isRunByTerraform } from "../../terraform/deploy-variables";
import { GATEWAY_OFF, hasDefaultGateway, openGatewayError } from "../../users/own-certificates";
import type { CheckedSurvey, Phase } from "./phase";

const SETTING = "etcd.settings.enableGrpcGateway";

/**
 * Phase that reviews what `auth` does to the HTTP gateway of a cluster with the user's own certificates. The restarts
 * of the members apply it.
 */
export const gateway: Phase = async (survey, { cluster, options }) => {
  if (!hasOwnCertificates(cluster) || survey.scope !== "all") return NO_WORK;

  const known = survey.clusterState.actual
    .filter(({ data }) => data === "kept")
    .map(({ settings }) => settings)
    .filter((settings) => Object.keys(settings).length > 0);

  // Authentication stays on if the user removes `clients`, sets `auth: keep`, or replaces the certificates of `pki/`.
  const wasSafe = known.some((settings) => settings[SETTING] === "false" || GATEWAY_CERTIFICATE in settings);
  const disablesAuth = cluster.auth === false && options.appliesAccess === true && !isRunByTerraform();
  if (wasSafe && hasDefaultGateway(cluster) && !disablesAuth && !(await isKnownToBeOpen(survey))) {
    throw openGatewayError();
  }

  if (!forbidsGateway(cluster) || known.every((settings) => settings[SETTING] === "false")) return NO_WORK;
  if (isRunByTerraform()) {
    throw new ExternalError(`this change needs your confirmation: ${GATEWAY_OFF}`, {
      remedy: `to review and apply it, run ${quotedCommand("roll")}`,
    });
  }
  return { ...NO_WORK, summary: [GATEWAY_OFF], needsConsent: true };
};

async function isKnownToBeOpen({
  machines,
  clusterState: { hasQuorum, listed },
}: CheckedSurvey): Promise<boolean> {
  if (machines === undefined || !hasQuorum) return false;

  const answer = await settle(
    machines.etcd.withClient(votersOf(listed), (client) => client.hedged(isAuthEnabled)),
  );
  return answer.ok && !answer.value.value;
}
