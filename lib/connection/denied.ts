import { commonNameOf, type TlsOptions } from "../client";
import { OPERATOR } from "../cluster/pki-layout";
import { AS_OPERATOR, commandFor } from "../common/advice";
import { type Diagnostic } from "../common/errors";
import { quoteForShell } from "../common/messages";
import type { EndpointOptions } from "./endpoint-options";

interface Client {
  readonly tls: TlsOptions | undefined;
  /** The etcd user, as `name` or `name:password`. @default - the client certificate's common name */
  readonly user: string | undefined;
}

/**
 * Returns the message and remedy to print for etcd's "permission denied" error. The remedy depends on the denied user,
 * and is usually a command that lists the user's permissions.
 */
export function explainDenied(options: EndpointOptions, { tls, user }: Client): Diagnostic {
  const name = user?.replace(/:.*/s, "") ?? commonNameOf(tls) ?? "";
  if (name === "") {
    return {
      message: "permission denied: the client certificate has no common name, so it names no user",
      remedy: "log in with --user NAME, and put the password in ETCDCTL_PASSWORD",
    };
  }

  const isOwnCertificate = [options.user, options.client, options.cert, options.endpoints].every(
    (option) => option === undefined,
  );

  // Without the role root, the operator could not list permissions either, so the remedy grants that role.
  if (name === OPERATOR && isOwnCertificate) {
    const commands = grantRootToOperator();
    return {
      message: `permission denied for user ${name}, which needs the role root`,
      remedy: ["to grant it, log in as root:", ...commands.map((command) => `  ${command}`)].join("\n  "),
    };
  }
  // A new application has a certificate before it has a user.
  if (options.client === name && name !== OPERATOR) {
    return {
      message: `permission denied for user ${name}`,
      remedy: `to give it access to keys, run: ${commandFor(`grant ${name} --prefix PREFIX --read --write`, AS_OPERATOR)}`,
    };
  }
  return {
    message: `permission denied for user ${name}`,
    remedy: `the command \`grant\` creates users and permissions; to list the permissions of this user, run: ${commandFor("etcdctl")} user get ${quoteForShell(name)} --detail`,
  };
}

/** Returns the shell commands that grant the role `root` to `operator`, the etcd user of this CLI. */
export function grantRootToOperator(userExists = false): string[] {
  // No password is needed: the commands log in with a new certificate for the user `root`, which always exists.
  const etcdctl = commandFor("etcdctl", { ...AS_OPERATOR, client: "root" });
  return [
    `${commandFor("pki issue")} --client root`,
    ...(userExists ? [] : [`${etcdctl} user add ${OPERATOR} --no-password`]),
    `${etcdctl} user grant-role ${OPERATOR} root`,
  ];
}
