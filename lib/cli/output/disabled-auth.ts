import { commonNameOf, ROOT, type TlsOptions } from "../../client";
import { quoteForShell } from "../../common/messages";
import { printWarning } from "../../common/print";

/** @param etcdctl the command that runs etcdctl for the cluster */
export function warnAboutDisabledAuth(tls: TlsOptions | undefined, etcdctl: string): void {
  printWarning({
    message:
      "authentication is not enabled: every client can read and write all keys, and create users that keep this access",
    remedy: [
      "to enable it, grant the clients that already use the cluster their permissions, then run:",
      ...enableAuth(tls, etcdctl).map((command) => `  ${command}`),
    ].join("\n  "),
  });
}

/** Returns the commands that enable authentication and give the current user the role root. */
function enableAuth(tls: TlsOptions | undefined, etcdctl: string): string[] {
  const operator = commonNameOf(tls) || undefined;
  const users = operator === undefined ? [ROOT] : [...new Set([ROOT, quoteForShell(operator)])];
  const noPassword = operator === undefined ? "" : " --no-password";
  return [
    ...users.flatMap((user) => [`user add ${user}${noPassword}`, `user grant-role ${user} root`]),
    "auth enable",
  ].map((command) => `${etcdctl} ${command}`);
}
