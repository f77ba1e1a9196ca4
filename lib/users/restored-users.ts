/** What `restore` does about `auth: true` and `clients`, and about applications that have no user in the backup. */
import { readWrite } from "../access/client-advice";
import { declarationOf } from "../access/client-words";
import { markedClients } from "../access/clients";
import { etcdctlCommand } from "../access/commands";
import { ROOT } from "../access/users";
import type { Authentication } from "../backups/auth-buckets";
import { isRootIn, listOf } from "../backups/authentication";
import type { RestoredUsers } from "../backups/restore-context";
import type { BackupContext } from "../backups/take";
import { conflictOf, managedUsers, memberUsers, updateUsers } from "../changes/member-users";
import type { Cluster } from "../cluster/cluster";
import { OPERATOR, pkiLayout } from "../cluster/pki-layout";
import { quotedCommand } from "../common/advice";
import { CdktfEtcdError, ExternalError, UsageError } from "../common/errors";
import { joinAnd, quoteForShell } from "../common/messages";
import type { LeafPlan } from "../pki/plan";
import { ignoreOwnError } from "../project/definition-file";
import { applyAuth, lockedOut, lockoutWarning, type AuthRequest } from "./authentication";
import { applyClients, reviewChanges } from "./clients";
import { listPermissions, type GrantReport } from "../access/list-permissions";

/**
 * Warning that clients that log in with a password must restart after a restore. Their requests hang otherwise, because
 * etcd waits to reach the Raft index in their old auth token, and a restore resets the index.
 *
 * @see `isValidSimpleToken` in https://github.com/etcd-io/etcd/blob/release-3.6/server/auth/simple_token.go
 */
const RESTART_WARNING = "warning: after the restore, restart clients that log in with a password";

/** The plan of a restore has shown its users, and who is locked out. */
const ALREADY_CONFIRMED: AuthRequest = { isNew: false, review: () => undefined };

export function restoredUsers(cluster: Cluster, context: BackupContext): RestoredUsers {
  const { withClient, signal } = context;
  let lostAccess: string[] = [];
  let returningRoots: string[] = [];
  let appliesClients = false;

  return {
    async review(state, { keepsUsers = false, keepsAuth = false }, before, onLine = context.onLine) {
      const { isEnabled, users } = state;
      if (!keepsUsers) refuseConflicts(state, cluster);
      lostAccess = [];

      const { clients } = cluster;
      appliesClients = clients !== undefined && !keepsUsers;
      if (appliesClients) describeClients(state, cluster).forEach((line) => onLine(line));

      const applications = [
        ...lockedOut(cluster, [], []).map(({ owner }) => owner),
        ...Object.keys(clients ?? {}),
      ];
      const known = [ROOT, OPERATOR, ...applications, ...cluster.members.map(({ name }) => name)];
      returningRoots = [...users.keys()].filter(
        (name) => !keepsUsers && isRootIn(state, name) && !isRootIn(before, name) && !known.includes(name),
      );
      if (!isEnabled && !keepsAuth) return;

      const withPassword = [...users].flatMap(([name, { passwordHash }]) => (passwordHash ? name : []));
      const leaves = keepsUsers || appliesClients ? [] : lockedOut(cluster, [...users.keys()], withPassword);
      const hasPasswords = leaves.some(({ hasCommonName }) => !hasCommonName);
      const declaresPassword = Object.values(clients ?? {}).some(({ password }) => password);
      if (withPassword.length > 0 || hasPasswords || declaresPassword) onLine(RESTART_WARNING);
      if (cluster.auth === false) onLine(`to apply auth: false, run ${quotedCommand("up")} afterwards`);
      if (leaves.length === 0) return;

      onLine(lockoutWarning(leaves));
      if (cluster.auth === false) return;

      // Without a quorum, the entries have placeholders for the present permissions.
      const present = await withClient((client) => listPermissions(client, undefined, signal)).catch(
        ignoreOwnError,
      );
      lostAccess = describeEntries(cluster, leaves, present);
    },

    apply: () =>
      cluster.auth === true
        ? applyToRestored(cluster, appliesClients, context)
        : addMemberUsers(cluster, context),

    advise() {
      const { onLine } = context;
      for (const name of returningRoots) {
        onLine(
          `warning: restored the user ${quoteForShell(name)} with the role root; if it belongs to a removed member, run:`,
        );
        onLine(`  ${etcdctlCommand("user delete", name)}`);
      }

      lostAccess.forEach((line) => onLine(line));
    },
  };
}

/** Returns the lines of the plan about what `clients` does to the users of a backup. */
function describeClients({ users, roles }: Authentication, cluster: Cluster): string[] {
  const declared = Object.keys(cluster.clients ?? {});
  const marked = markedClients([...roles.keys()]);
  const others = [...users.keys()].filter((name) => ![...managedUsers(cluster), ...declared].includes(name));
  const deleted = others.filter((name) => marked.includes(name));
  const kept = others.filter((name) => !marked.includes(name));

  const lines = ["then each declared client gets its present access"];
  if (deleted.length > 0) lines.push(`then the users of deleted entries are deleted: ${listOf(deleted)}`);
  if (kept.length > 0) {
    lines.push(
      `warning: these users of the backup were not declared, so they get their access back: ${listOf(kept)}`,
    );
  }
  return lines;
}

function refuseConflicts({ users }: Authentication, cluster: Cluster): void {
  const conflicts = managedUsers(cluster).flatMap((name) =>
    conflictOf(name, users.get(name)?.roles ?? [], Boolean(users.get(name)?.passwordHash)),
  );
  if (conflicts.length > 0) {
    throw new UsageError(
      `auth: true does not accept users in this backup that an application may have created: ${joinAnd(conflicts)}`,
      { remedy: `set auth: keep for the restore; then set auth: true again, and run ${quotedCommand("up")}` },
    );
  }
}

/** Returns the advice to declare applications with the access that they had before the restore. */
function describeEntries(
  cluster: Cluster,
  leaves: readonly LeafPlan[],
  present: GrantReport | undefined,
): string[] {
  const placeholder = [{ name: "", permissions: readWrite("/PREFIX/") }];
  const entries = leaves.map(({ owner: name, hasCommonName }) => {
    const user = present?.users.find((existing) => existing.name === name) ?? { name, roles: placeholder };
    return `    ${declarationOf(user, !hasCommonName)}`;
  });
  const passwords = leaves
    .filter(({ hasCommonName }) => !hasCommonName)
    .map(({ owner }) => `first put the password of ${owner} in ${pkiLayout(cluster).passwordFile(owner)}`);

  return [
    `if these applications should have access, add this to the definition, and run ${quotedCommand("up")}:`,
    "  clients:",
    ...entries,
    ...passwords,
  ];
}

/** Creates the users of members that are newer than the restored backup, if that backup has authentication. */
async function addMemberUsers(cluster: Cluster, context: BackupContext): Promise<void> {
  const wanted = memberUsers(cluster, cluster.tls?.operator, cluster.members);
  if (wanted === undefined) return;
  // The backup may lock the operator out. The check at the end reports that, and any user that is still missing.
  await context
    .withClient((client) => updateUsers(client, { wanted, former: [] }, context))
    .catch(ignoreOwnError);
}

/**
 * Applies `auth: true` to the restored cluster, which may lack the users of new members.
 *
 * @param appliesClients whether to apply `clients` too. The check at the end reports their problems.
 * @throws {ExternalError} if that fails
 */
async function applyToRestored(
  cluster: Cluster,
  appliesClients: boolean,
  context: BackupContext,
): Promise<void> {
  try {
    await context.withClient((client) => applyAuth(client, cluster, ALREADY_CONFIRMED, context));
    if (!appliesClients) return;

    const { signal, onLine } = context;
    const request = { isNew: false, review: reviewChanges(cluster, { signal, onLine }) };
    await context.withClient((client) => applyClients(client, cluster, request, context));
  } catch (cause) {
    if (!(cause instanceof CdktfEtcdError)) throw cause;
    const keys = appliesClients ? "auth: true and clients" : "auth: true";
    // The advice of the cause may be to repeat the command.
    throw new ExternalError(`the data is restored, but ${keys} may not be applied: ${cause.message}`, {
      remedy: `do not restore again; run ${quotedCommand("up")}`,
      cause,
    });
  }
}
