import { ROOT } from "../../access/users";
import { commonNameOf, type TlsOptions } from "../../client";
import { commandFor } from "../../common/advice";
import { quoteForShell } from "../../common/messages";
import { printWarning } from "../../common/print";
import type { EndpointOptions } from "../../connection/endpoint-options";
import type { ClusterConnection } from "../../verification";

export function warnAboutDisabledAuth(
  { tls, expectation }: ClusterConnection,
  options: EndpointOptions,
): void {
  const hasClients = expectation?.clients?.declared !== undefined;
  // The outputs may be those of a different project.
  const isOurs =
    hasClients || (expectation !== undefined && tls !== undefined && options.outputsFile === undefined);
  const up = isOurs ? commandFor("up") : undefined;
  const prepare = isOurs
    ? "declare the applications that already use the cluster in clients"
    : "create users with etcdctl for the applications that already use the cluster";
  const edit = up === undefined || expectation?.auth === true ? "" : "set auth: true in the definition, and ";
  printWarning({
    message:
      "authentication is not enabled: every client can read and write all keys, and create users that keep this access",
    remedy: [
      `to enable it, ${prepare}, then ${edit}run:`,
      ...(up === undefined ? commandsToEnableAuth(tls) : [up]).map((command) => `  ${command}`),
    ].join("\n  "),
  });
}

/**
 * Returns the etcdctl commands that enable authentication. The first commands create the user `root` and the client
 * certificate's user, if any, and grant them the root role.
 */
function commandsToEnableAuth(tls: TlsOptions | undefined): string[] {
  const operator = commonNameOf(tls) || undefined;
  const users = operator === undefined ? [ROOT] : [...new Set([ROOT, quoteForShell(operator)])];
  const noPassword = operator === undefined ? "" : " --no-password";
  return [
    ...users.flatMap((user) => [`user add ${user}${noPassword}`, `user grant-role ${user} root`]),
    "auth enable",
  ].map((command) => commandFor(`etcdctl ${command}`));
}
