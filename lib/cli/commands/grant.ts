import { Option } from "commander";
import { type GrantRequest, type GrantStep } from "../../access/compare";
import { accessWords, permissionTable, rangeWords, textOf } from "../../access/permission-table";
import { permissionType, prefixOf, type Permission } from "../../access/permissions";
import { ROOT } from "../../access/users";
import { prefixRange } from "../../client";
import { commandFor, quotedCommand } from "../../common/advice";
import { allOf, UsageError } from "../../common/errors";
import { joinAnd, oneLine } from "../../common/messages";
import { printLine, printWarning } from "../../common/print";
import { withMembers, type ConnectionOptions } from "../../connection/connect";
import { changePermissions, listPermissions, type GrantReport } from "../../operations/auth/grant";
import { readPassword } from "../../project/credentials";
import { oneOf } from "../../project/options";
import { repeated, type CliCommand } from "../common-options";
import { warnAboutDisabledAuth } from "../output/disabled-auth";

export function declare(program: CliCommand): void {
  program
    .command("grant [user]")
    .description("Grant, revoke and list the permissions of etcd users")
    .option("-p, --prefix <prefix>", "key prefix; can be repeated", repeated)
    .option("--all-keys", "grant access to all keys")
    .option("--read", "allow get, list and watch")
    .option("--write", "allow put and delete")
    .option("--revoke", "revoke instead of grant; without --read or --write, revokes both")
    .option(
      "--password-file <file>",
      "file with the user's password, or - for stdin (default: no password; the user logs in with a certificate)",
    )
    .addOption(
      new Option("--root", "grant the role root, which Kubernetes needs to compact the history").conflicts([
        "prefix",
        "allKeys",
        "read",
        "write",
        "revoke",
      ]),
    )
    .option("-o, --output <format>", "table or json", "table")
    .runs((signal, user: string | undefined, options: GrantOptions) => grant(user, options, signal))
    .connectionOptions(
      [
        "grant my-app --prefix /micro/user-srv/ --read --write",
        "grant dashboard --prefix /micro/ --read",
        "grant my-app --prefix /micro/user-srv/ --write --revoke",
        "grant my-app",
        "grant kube-apiserver --root",
        "grant --output json",
      ],
      `
To grant access, use --prefix or --all-keys, with --read, --write or both. This creates the user,
and a role of the same name with the permissions. Without these options, the command only lists
the permissions of the user, or of all users. If authentication is enabled, you must connect as a
user with the root role.

A user without a password logs in with a client certificate whose common name is the user name
(pki issue --client). This works with gRPC only. Clients of etcd's HTTP gateway need
--password-file, and a certificate from pki issue --no-common-name.
`,
    );
}

interface GrantOptions extends ConnectionOptions {
  readonly prefix?: readonly string[] | undefined;
  readonly allKeys?: boolean | undefined;
  readonly read?: boolean | undefined;
  readonly write?: boolean | undefined;
  readonly revoke?: boolean | undefined;
  readonly passwordFile?: string | undefined;
  readonly root?: boolean | undefined;
  readonly output: string;
}

async function grant(name: string | undefined, options: GrantOptions, signal: AbortSignal): Promise<void> {
  const { format, request } = allOf({
    format: () => oneOf("--output", options.output, ["table", "json"]),
    request: () => parseGrantRequest(name, options),
  });

  await withMembers(options, signal, async (client, connection) => {
    const report = await (request === undefined
      ? listPermissions(client, name, signal)
      : changePermissions(client, request, signal));
    printLine(format === "json" ? renderJson(report, name) : renderText(report, name));
    if (request?.kind === "grant") warnAboutRequest(request, report);
    if (!report.isAuthEnabled) warnAboutDisabledAuth(connection, options);
  });
}

/**
 * Parses the options of `cdktf-etcd grant` into a request to grant or revoke permissions of the user `name`.
 *
 * @returns undefined if the command should only list permissions
 * @throws {UsageError} if the options are invalid; the error lists all problems
 */
function parseGrantRequest(name: string | undefined, options: GrantOptions): GrantRequest | undefined {
  const { prefix: prefixes = [], allKeys, read = false, write = false, revoke } = options;
  const { passwordFile, root = false } = options;
  const isList = !selectsKeys(options) && !read && !write && !revoke && passwordFile === undefined;
  checkOptions(name, options, isList);
  if (isList || name === undefined) return undefined;

  const access = read || write ? { canRead: read, canWrite: write } : { canRead: true, canWrite: true };
  const selected = allKeys ? [""] : [...new Set(prefixes)];
  return {
    name,
    isRoot: root,
    kind: revoke ? "revoke" : "grant",
    permissions: selected.map((prefix) => ({ ...prefixRange(prefix), ...access })),
    password: passwordFile === undefined ? undefined : readPassword(passwordFile),
  };
}

function selectsKeys({ prefix = [], allKeys = false, root = false }: GrantOptions): boolean {
  return prefix.length > 0 || allKeys || root;
}

function checkOptions(name: string | undefined, options: GrantOptions, isList: boolean): void {
  const { prefix: prefixes = [], allKeys = false, revoke = false, read, write, root, passwordFile } = options;
  const hasWildcard = prefixes.some((prefix) => prefix.endsWith("*"));
  const rules: readonly (readonly [isViolated: boolean, message: string])[] = [
    [name === "", "the user name must not be empty"],
    [!isList && name === undefined, "the user name is missing"],
    [!isList && name === ROOT, "root already has access to all keys"],
    [!isList && !selectsKeys(options), "--prefix or --all-keys is required"],
    [prefixes.includes(""), "--prefix must not be empty; for all keys, use --all-keys"],
    [!revoke && hasWildcard, "--prefix must be the beginning of the keys, without *"],
    [prefixes.length > 0 && allKeys, "--all-keys and --prefix cannot be combined"],
    [!isList && !root && !revoke && !read && !write, "--read or --write is required"],
    [revoke && passwordFile !== undefined, "--password-file cannot be combined with --revoke"],
  ];

  const messages = rules.flatMap(([isViolated, message]) => (isViolated ? [message] : []));
  if (messages.length > 0) {
    throw new UsageError(messages.join("; "), {
      remedy: `For example: ${commandFor("grant")} my-app --prefix /micro/user-srv/ --read --write`,
    });
  }
}

function warnAboutRequest({ name, permissions, password }: GrantRequest, { steps }: GrantReport): void {
  for (const permission of permissions) {
    const prefix = prefixOf(permission)?.toString() ?? "";
    if (prefix !== "" && !prefix.endsWith("/")) {
      printWarning({
        message: `the prefix ${prefix} matches ${prefix}/a, but also ${prefix}2/a`,
        remedy: `to match only ${prefix}/a, use --prefix ${prefix}/`,
      });
    }
  }

  if (password !== undefined && steps.some(({ kind, isNeeded }) => kind === "user" && !isNeeded)) {
    printWarning({
      message: `the user ${name} already exists; its password was not changed`,
      // `user passwd` invalidates the user's tokens at once, and Patroni then demotes its primary.
      remedy: `to change it without an outage, grant the same access to a second user, reload the application with that user, then delete ${name}; see docs/patroni.md`,
    });
  }
}

function renderText({ steps, users, fullAccess }: GrantReport, name = ""): string {
  const lines = steps.map((step) => stepLine(name, step));
  if (lines.length > 0) lines.push("");
  lines.push(permissionTable(users));

  const withFullAccess =
    fullAccess === undefined
      ? `not checked among so many users; to list them, run ${quotedCommand("grant")}`
      : joinAnd(fullAccess.map((user) => oneLine(user)));
  if (withFullAccess !== "") lines.push("", `users with full access: ${withFullAccess}`);
  return lines.join("\n");
}

function stepLine(name: string, step: GrantStep): string {
  const line = (verb: string, rest: string): string =>
    step.isNeeded ? `${verb.padEnd(9)} ${rest}` : `unchanged ${rest}`;

  switch (step.kind) {
    case "role":
      return line("created", `role ${name}`);
    case "user":
      if (!step.isNeeded) return line("created", `user ${name}`);
      if (step.password !== undefined) return line("created", `user ${name} with a password`);
      return line("created", `user ${name} without a password; logs in with its client certificate`);
    case "password":
      return line("set", `password of user ${name}`);
    case "user-role":
      return line("granted", `role ${step.role} to user ${name}`);
    case "grant":
    case "revoke": {
      const access = accessWords(step.requested);
      const keys = rangeWords(step.requested);
      if (step.kind === "grant") return line("granted", `${access} on ${keys} to role ${name}`);
      if (step.isNeeded) return line("revoked", `${access} on ${keys} from role ${name}`);
      return `nothing to revoke: role ${name} has no permission to ${access} ${keys}`;
    }
  }
}

/** Formats the result of `grant` as JSON. `schemaVersion` increases when a field is removed or changes its meaning. */
function renderJson({ isAuthEnabled, steps, users, fullAccess }: GrantReport, name = ""): string {
  const report = {
    schemaVersion: 1,
    isAuthEnabled,
    changes: steps.filter(({ isNeeded }) => isNeeded).map((step) => stepLine(name, step)),
    users: users.map(({ user, roles }) => ({
      user,
      isRoot: roles.some((role) => role.name === ROOT),
      permissions: roles.flatMap(({ name: role, permissions }) =>
        permissions.map((permission) => ({ role, ...permissionJson(permission) })),
      ),
    })),
    fullAccess: fullAccess ?? null,
  };
  return JSON.stringify(report, null, 2);
}

/**
 * Converts an etcd permission to an object for the JSON output. Its key range is given in base64, because keys can
 * contain any bytes. A range that is a UTF-8 prefix is also given as text, in `prefix`.
 */
function permissionJson(permission: Permission): object {
  const { key, range_end } = permission;
  return {
    // The argument of `etcdctl role grant-permission`.
    access: permissionType(permission).toLowerCase(),
    prefix: textOf(prefixOf(permission)),
    key: key.toString("base64"),
    rangeEnd: range_end?.toString("base64") ?? null,
  };
}
