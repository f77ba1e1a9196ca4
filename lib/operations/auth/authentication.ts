/** Plans and applies the key `auth` of the definition, for `up`, `roll` and `restore`. */
import { grantRoot, hasPassword, isAuthEnabled, rolesOf, ROOT } from "../../access/users";
import { OPEN_ACCESS_WARNING, presentAuthentication } from "../../backups/authentication";
import { withTemporaryFolder } from "../../backups/snapshot-file";
import { conflictOf, managedUsers } from "../../changes/member-users";
import { untilAccepted } from "../../changes/membership";
import type { ClusterClient, MemberClient } from "../../client";
import { hasManagedPki, type Cluster } from "../../cluster/cluster";
import { OPERATOR } from "../../cluster/pki-layout";
import { commandFor, quotedCommand } from "../../common/advice";
import { ExternalError, UsageError } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { printNotice, type Progress } from "../../common/print";
import { applicationLeaves } from "../../pki/inventory";
import { planPki, type LeafPlan } from "../../pki/plan";

/**
 * Returns the client certificates of applications that could not log in with etcd authentication enabled, because they
 * lack an etcd user or a required password.
 */
export const lockedOut = (
  cluster: Cluster,
  users: readonly string[],
  withPassword: readonly string[],
): LeafPlan[] =>
  (hasManagedPki(cluster) ? applicationLeaves(planPki(cluster)) : []).filter(
    // An application needs a password if its certificate has no common name.
    ({ owner, hasCommonName }) => owner !== ROOT && !(hasCommonName ? users : withPassword).includes(owner),
  );

export const lockoutWarning = (leaves: readonly LeafPlan[]): string =>
  `warning: applications that cannot log in will be locked out: ${joinAnd(leaves.map(({ owner }) => owner))}`;

/** Lists etcd's users. The request goes through the Raft log, so the member is up to date afterwards. */
export const listUsers = (member: MemberClient) => member.call(({ auth }, call) => auth.userList(call));

/**
 * Plans how to enable or disable etcd's authentication, as the cluster definition's `auth` setting demands. Changes
 * nothing. `auth` must be `true` or `false`.
 *
 * @returns the plan, which includes:
 * - `missing`: the users that still need the root role
 * - `switches`: whether authentication has to be turned on or off
 * - `summary`: the lines to print
 * @throws {UsageError} if an application seems to use a user name that cdktf-etcd reserves, such as a member's name.
 * That application would get the root role.
 * @throws EndpointProblem if an etcd request fails
 */
export async function planAuth(client: ClusterClient, cluster: Cluster, context: Progress) {
  const { signal, onLine } = context;
  const { member, value } = await client.hedged(listUsers, { signal });
  const { users } = value;
  const isEnabled = await isAuthEnabled(member);

  const managed = managedUsers(cluster);
  const existing = managed.filter((name) => users.includes(name));
  const enables = cluster.auth === true && !isEnabled;
  const applications = enables ? lockedOut(cluster, users, []) : [];
  const gatewayUsers = applications.map(({ owner }) => owner).filter((owner) => users.includes(owner));
  const withPassword = await usersWithPassword(member, [...existing, ...gatewayUsers], signal, onLine);
  const roles = await Promise.all(existing.map((name) => rolesOf(member, name)));

  const conflicts = existing.flatMap((name, index) =>
    conflictOf(name, roles[index]!, withPassword.includes(name)).map((reason) => ({ name, reason })),
  );
  if (conflicts.length > 0) throw conflictError(conflicts, isEnabled);

  const missing = managed.filter((name) => roles[existing.indexOf(name)]?.includes(ROOT) !== true);
  const switches = isEnabled !== cluster.auth;
  const summary = missing.length === 0 ? [] : [`grant the role root to ${joinAnd(missing)}`];
  if (switches && isEnabled) summary.push(`disable authentication: ${OPEN_ACCESS_WARNING}`);
  if (enables) {
    summary.push(
      "enable authentication",
      "  Patroni and APISIX then need a password, and a certificate without a common name",
      `  open watches keep their access until the members restart: \`${commandFor("roll")} --all\``,
    );
    const leaves = lockedOut(cluster, users, withPassword);
    if (leaves.length > 0) {
      summary.push(`${lockoutWarning(leaves)}; first create their users with ${quotedCommand("grant")}`);
    }
  }
  return { member, users, missing, switches, summary };
}

/**
 * Returns the users in `names` that have a password. If authentication is off, this downloads a snapshot, because
 * nothing else shows who has one.
 */
export async function usersWithPassword(
  member: MemberClient,
  names: readonly string[],
  signal: AbortSignal,
  onLine = printNotice,
): Promise<string[]> {
  if (names.length === 0 || (await isAuthEnabled(member))) {
    const answers = await Promise.all(names.map((name) => hasPassword(member, name)));
    return names.filter((_, index) => answers[index]);
  }

  const saved = await withTemporaryFolder((folder) =>
    presentAuthentication({ client: member, hasQuorum: true }, { folder, signal, onLine }),
  );
  if (saved !== undefined) return names.filter((name) => Boolean(saved.users.get(name)?.passwordHash));
  throw new ExternalError(`cannot read the users in the database of ${member.endpoint.label}`, {
    remedy: `run ${quotedCommand("verify")}; if \`up\` has to repair the member, set auth: keep for that run`,
  });
}

function conflictError(
  conflicts: readonly { name: string; reason: string }[],
  isEnabled: boolean,
): UsageError {
  const names = conflicts.map(({ name }) => name);
  // etcd does not delete root while authentication is enabled, and without its user, the operator is locked out.
  const disable = isEnabled && (names.includes(ROOT) || names.includes(OPERATOR)) ? ["auth disable"] : [];
  const commands = [...disable, ...names.map((name) => `user delete ${name}`)];

  const reasons = joinAnd(conflicts.map(({ reason }) => reason));
  const risk = disable.length > 0 ? " (meanwhile, every client has full access)" : "";
  return new UsageError(`auth: true does not accept users that an application may have created: ${reasons}`, {
    remedy: [
      "to keep these users, set auth: keep; authentication then stays as it is",
      `to replace them${risk}, run:`,
      ...commands.map((words) => `  ${commandFor("etcdctl")} ${words}`),
      `  ${commandFor("up")}`,
    ].join("\n"),
  });
}

/**
 * Enables or disables etcd authentication to match `cluster.auth`, which must be a boolean. Before enabling it, grants
 * the role root to cdktf-etcd's own users, e.g. `operator`. Safe to repeat after an interruption.
 *
 * @throws {UsageError} if an application seems to be using the name of one of cdktf-etcd's own users
 * @throws {ExternalError} if the members reject a request
 */
export function applyAuth(client: ClusterClient, cluster: Cluster, context: Progress): Promise<void> {
  const verb = cluster.auth === true ? "enable" : "disable";
  return untilAccepted({ purpose: `${verb} authentication` }, context.signal, async () => {
    const { member, users, missing, switches } = await planAuth(client, cluster, context);
    for (const name of missing) await grantRoot(member, name, !users.includes(name));
    if (missing.length > 0) context.onLine(`granted the role root to ${joinAnd(missing)}`);
    if (!switches) return;

    await member.call(({ auth }, call) =>
      verb === "enable" ? auth.authEnable(call) : auth.authDisable(call),
    );
    context.onLine(`${verb}d authentication`);
    // Until now, any client could replace these users.
    if (verb === "enable") await planAuth(client, cluster, context);
  });
}
