import { Option } from "commander";
import { entryAdvice } from "../../access/client-advice";
import { parsePrefix, prefixProblem } from "../../common/prefix";
import { ROOT } from "../../access/users";
import { openWatchesWarning } from "../../access/watch-mark";
import { commonNameOf, prefixRange, type ClusterClient } from "../../client";
import { OPERATOR } from "../../cluster/pki-layout";
import { commandFor } from "../../common/advice";
import { allOf, ExternalError, UsageError } from "../../common/errors";
import { printLine, printNotice, printWarning } from "../../common/print";
import { withMembers, type ConnectionOptions } from "../../connection/connect";
import { definitionLabel, refuseIfDeclared } from "../../operations/auth/declared-users";
import {
  grantAccess,
  listPermissions,
  revokeAccess,
  type GrantReport,
  type GrantRequest,
} from "../../operations/auth/grant";
import { readPassword } from "../../project/credentials";
import { oneOf } from "../../project/options";
import type { ClusterConnection } from "../../verification";
import { repeated, type CliCommand } from "../common-options";
import { warnAboutDisabledAuth } from "../output/disabled-auth";
import { renderJson, renderText } from "../output/permissions";

export function declare(program: CliCommand): void {
  program
    .command("grant [user]")
    .description("List the permissions of etcd users; without `clients`, also grant and revoke them")
    .option("-p, --prefix <prefix>", "key prefix that ends in / or *; can be repeated", repeated)
    .option("--all-keys", "all keys; with --revoke, all permissions of the user's own role")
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
If the definition has the key clients, this command only lists. To change a user, edit its entry
there, and deploy it. The rest of this text is for clusters without that key.

To grant access, use --prefix or --all-keys, with --read, --write or both. This creates the user,
and a role of the same name with the permissions. Without these options, the command only lists
the permissions of the user, or of all users. If authentication is enabled, you must connect as a
user with the root role.

The prefix /shop/ covers the keys below it, and '/shop*' also covers /shop-admin/. A revocation fails
without a change if the user would keep some of the access through a different permission or role.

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

  await withMembers(options, signal, async (client, connection, outputs) => {
    if (request !== undefined) await refuseIfDeclared(client, request, { options, connection, outputs });

    const declared = connection.expectation?.clients?.declared;
    const declaredIn = declared && definitionLabel(options);
    const createAdvice = declared && ((user: string) => entryAdvice(declared(), { name: user }));
    const report = await (request === undefined
      ? listPermissions(client, name, signal, createAdvice)
      : change(client, request, connection, signal));
    printLine(format === "json" ? renderJson(report, declaredIn) : renderText(report, request, declaredIn));

    if (request !== undefined) warnAboutPassword(request, report);
    if (report.hasOpenWatches) printWarning(openWatchesWarning(connection.expectation?.restartNeedsDowntime));
    if (report.isAuthEnabled) return;

    warnAboutDisabledAuth(connection, options);
    if (request?.kind === "revoke") {
      throw new ExternalError(
        `the role is changed, but ${request.name} keeps full access until authentication is enabled`,
      );
    }
  });
}

function change(
  client: ClusterClient,
  request: GrantRequest,
  { user, tls, expectation }: ClusterConnection,
  signal: AbortSignal,
): Promise<GrantReport> {
  const progress = { signal, onLine: printNotice };
  if (request.kind === "grant") return grantAccess(client, request, progress);

  const caller = user?.name ?? commonNameOf(tls) ?? ROOT;
  return revokeAccess(client, request, [OPERATOR, caller, ...(expectation?.memberUsers ?? [])], progress);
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
  const selected = allKeys ? [""] : [...new Set(prefixes.map(parsePrefix))];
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
  const hasEmptyPrefix = prefixes.map(parsePrefix).includes("");
  const rules: readonly (readonly [isViolated: boolean, message: string])[] = [
    [name === "", "the user name must not be empty"],
    [!isList && name === undefined, "the user name is missing"],
    [!isList && name === ROOT, "root already has access to all keys"],
    [!isList && !selectsKeys(options), "--prefix or --all-keys is required"],
    [hasEmptyPrefix, "--prefix must not be empty or only *; for all keys, use --all-keys"],
    [prefixes.length > 0 && allKeys, "--all-keys and --prefix cannot be combined"],
    [!isList && !root && !revoke && !read && !write, "--read or --write is required"],
    [revoke && passwordFile !== undefined, "--password-file cannot be combined with --revoke"],
  ];

  const messages = rules.flatMap(([isViolated, message]) => (isViolated ? [message] : []));
  // A revocation must reach every prefix that etcd has.
  if (!revoke && !hasEmptyPrefix) messages.push(...prefixes.flatMap((prefix) => prefixProblem(prefix) ?? []));
  if (messages.length > 0) {
    throw new UsageError(messages.join("; "), {
      remedy: `For example: ${commandFor("grant")} my-app --prefix /micro/user-srv/ --read --write\nif the definition has clients, edit that key instead`,
    });
  }
}

function warnAboutPassword({ name, password }: GrantRequest, { steps }: GrantReport): void {
  const isSet = steps.some(({ kind, isNeeded }) => isNeeded && (kind === "user" || kind === "password"));
  if (password !== undefined && !isSet) {
    printWarning({
      message: `the user ${name} already exists; its password was not changed`,
      // `user passwd` invalidates the user's tokens at once, and Patroni then demotes its primary.
      remedy: `to change it without an outage, grant the same access to a second user, reload the application with that user, then delete ${name}; see docs/patroni.md`,
    });
  }
}
