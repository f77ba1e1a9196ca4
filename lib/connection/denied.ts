import { commonNameOf, type TlsOptions } from "../client";
import { OPERATOR } from "../cluster/pki-layout";
import { AS_OPERATOR, commandFor } from "../common/advice";
import { type Diagnostic } from "../common/errors";
import { quoteForShell } from "../common/messages";
import type { EndpointOptions } from "./endpoint-options";

interface Client {
  readonly tls: TlsOptions | undefined;
  /** `name` or `name:password`. @default - the user of the certificate */
  readonly user: string | undefined;
}

/**
 * After etcd denied a request: names the user, and the command that lists the user's permissions. If authentication was
 * enabled before the operator got the role `root`, nobody could run this command, so it explains how to grant the role.
 */
export function explainDenied(options: EndpointOptions, { tls, user }: Client): Diagnostic {
  const name = user?.replace(/:.*/s, "") ?? commonNameOf(tls) ?? "";
  const isOwnCertificate = [options.user, options.client, options.cert, options.endpoints].every(
    (option) => option === undefined,
  );

  if (name === OPERATOR && isOwnCertificate) {
    const commands = grantRootToOperator();
    return {
      message: `permission denied for user ${name}, which needs the role root`,
      remedy: ["to grant it, log in as root:", ...commands.map((command) => `  ${command}`)].join("\n  "),
    };
  }
  return {
    message: `permission denied for user ${name}`,
    remedy: `the command \`grant\` creates users and permissions; to list the permissions of this user, run: ${commandFor("etcdctl")} user get ${quoteForShell(name)} --detail`,
  };
}

/** Commands that need no password: the user root always exists, and a certificate with its name logs in as it. */
export function grantRootToOperator(userExists = false): string[] {
  const etcdctl = commandFor("etcdctl", { ...AS_OPERATOR, client: "root" });
  return [
    `${commandFor("pki issue")} --client root`,
    ...(userExists ? [] : [`${etcdctl} user add ${OPERATOR} --no-password`]),
    `${etcdctl} user grant-role ${OPERATOR} root`,
  ];
}
