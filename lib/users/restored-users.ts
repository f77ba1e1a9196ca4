/** What `restore` does about `auth: true` and `clients`, and about applications that have no user in the backup. */
import { readWrite } from "../access/client-advice";
import { declarationOf } from "../access/client-words";
import { markedClients } from "../access/clients";
import { etcdctlCommand } from "../access/commands";
import { listPermissions, type GrantReport } from "../access/list-permissions";
import type { Authentication } from "../backups/auth-buckets";
import { isRootIn, listOf } from "../backups/authentication";
import type { Restore } from "../backups/backup";
import type { RestoredUsers } from "../backups/restore-context";
import type { BackupContext } from "../backups/take";
import { conflictOf, updateUsers } from "../changes/member-users";
import { forbidsGateway } from "../cluster/access";
import type { Cluster } from "../cluster/cluster";
import { pkiLayout } from "../cluster/pki-layout";
import { quotedCommand } from "../common/advice";
import { CdktfEtcdError, ExternalError, UsageError } from "../common/errors";
import { joinAnd, quoteForShell } from "../common/messages";
import type { LeafPlan } from "../pki/plan";
import { ignoreOwnError } from "../project/definition-file";
import { applyAccess } from "./access";
import { administratorsOf, memberUsers } from "./administrators";
import { lockedOut, lockoutWarning, UNKNOWN_APPLICATIONS_WARNING } from "./authentication";
import { GATEWAY_OFF, hasDefaultGateway, openGatewayError } from "./own-certificates";

/**
 * Warning that clients that log in with a password must restart after a restore. Their requests hang otherwise, because
 * etcd waits to reach the Raft index in their old auth token, and a restore resets the index.
 *
 * @see `isValidSimpleToken` in https://github.com/etcd-io/etcd/blob/release-3.6/server/auth/simple_token.go
 */
const RESTART_WARNING = "warning: after the restore, restart clients that log in with a password";

/** Whether users take effect with a restore: those of the backup, or any if it enables authentication. */
export const bringsUsers = ({
  keepsUsers,
  enablesAuth,
}: Pick<Restore, "keepsUsers" | "enablesAuth">): boolean => keepsUsers !== true || enablesAuth === true;

/** @param markClientsDue is called after `clients` is applied */
export function restoredUsers(
  cluster: Cluster,
  context: BackupContext,
  markClientsDue?: () => Promise<void> | undefined,
): RestoredUsers {
  const { withClient, signal } = context;
  let lostAccess: string[] = [];
  let returningRoots: string[] = [];

  return {
    async review(state, plan, before, onLine = context.onLine) {
      const keepsUsers = !bringsUsers(plan);
      const { isEnabled, users } = state;
      if (!keepsUsers) refuseConflicts(state, cluster);
      lostAccess = [];

      const { clients } = cluster;
      const appliesClients = clients !== undefined && !keepsUsers;
      if (appliesClients) describeClients(state, cluster).forEach((line) => onLine(line));

      const applications = [
        ...lockedOut(cluster, [], []).map(({ owner }) => owner),
        ...Object.keys(clients ?? {}),
      ];
      const known = [
        ...administratorsOf(cluster).names,
        ...applications,
        ...cluster.members.map(({ name }) => name),
      ];
      returningRoots = [...users.keys()].filter(
        (name) => !keepsUsers && isRootIn(state, name) && !isRootIn(before, name) && !known.includes(name),
      );
      if (!isEnabled && plan.keepsAuth !== true) return;
      reviewGateway(cluster, before).forEach((line) => onLine(line));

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
      lostAccess = describeEntries(cluster, leaves, present, state);
    },

    apply: (restore) => applyToRestored(cluster, bringsUsers(restore), context, markClientsDue),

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

/**
 * Returns the lines of the plan about the user's own certificates, for members that start with authentication.
 *
 * @throws {UsageError} if their HTTP gateway would bypass it
 */
function reviewGateway(cluster: Cluster, before: Authentication | undefined): string[] {
  if (hasDefaultGateway(cluster)) throw openGatewayError();
  if (!forbidsGateway(cluster)) return [];

  const lockout = before?.isEnabled === true ? [] : [UNKNOWN_APPLICATIONS_WARNING];
  return [`unless it is off already, ${GATEWAY_OFF}`, ...lockout];
}

/** Returns the lines of the plan about what `clients` does to the users of a backup. */
function describeClients({ users, roles }: Authentication, cluster: Cluster): string[] {
  const declared = Object.keys(cluster.clients ?? {});
  const marked = markedClients([...roles.keys()]);
  const known = [...administratorsOf(cluster).names, ...declared];
  const others = [...users.keys()].filter((name) => !known.includes(name));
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
  if (cluster.auth !== true) return;

  const { names, operator } = administratorsOf(cluster);
  const conflicts = names.flatMap((name) =>
    conflictOf(name, users.get(name)?.roles ?? [], Boolean(users.get(name)?.passwordHash), operator),
  );
  if (conflicts.length > 0) {
    throw new UsageError(
      `auth: true does not accept users in this backup that an application may have created: ${joinAnd(conflicts)}`,
      {
        remedy: `set auth: keep for the restore; then set auth: true again, and run ${quotedCommand("up")}`,
      },
    );
  }
}

/** Returns the advice to declare applications with the access that they had before the restore. */
function describeEntries(
  cluster: Cluster,
  leaves: readonly LeafPlan[],
  present: GrantReport | undefined,
  restored: Authentication,
): string[] {
  const placeholder = [{ name: "", permissions: readWrite("/PREFIX/") }];
  const entries = leaves.map(({ owner: name, hasCommonName }) => {
    const user = present?.users.find((existing) => existing.name === name) ?? { name, roles: placeholder };
    return `    ${declarationOf(user, !hasCommonName)}`;
  });
  const passwords = leaves
    .filter(({ hasCommonName }) => !hasCommonName)
    .flatMap(({ owner }) => [
      `first put the password of ${owner} in ${pkiLayout(cluster).passwordFile(owner)}`,
      // etcd cannot add a password to a user that was created without one.
      ...(restored.users.has(owner) ? [`and run \`${etcdctlCommand("user delete", owner)}\``] : []),
    ]);

  return [
    `if these applications should have access, add this to the definition, and run ${quotedCommand("up")}:`,
    "  clients:",
    ...entries,
    ...passwords,
  ];
}

/** Creates the users of members that are newer than the restored backup, if that backup has authentication. */
async function addMemberUsers(cluster: Cluster, context: BackupContext): Promise<void> {
  const wanted = memberUsers(cluster);
  if (wanted === undefined) return;
  // The backup may lock the operator out. The check at the end reports that, and any user that is still missing.
  await context
    .withClient((client) => updateUsers(client, { wanted, former: [] }, context))
    .catch(ignoreOwnError);
}

/**
 * Applies the definition to the restored cluster, which may lack the users of new members.
 *
 * @param hasNewUsers whether to apply `clients` too. The check at the end reports their problems.
 * @throws {ExternalError} if that fails
 */
async function applyToRestored(
  cluster: Cluster,
  hasNewUsers: boolean,
  context: BackupContext,
  markClientsDue?: () => Promise<void> | undefined,
): Promise<void> {
  const clients = hasNewUsers ? cluster.clients : undefined;
  if (cluster.auth !== true) await addMemberUsers(cluster, context);
  if (cluster.auth !== true && clients === undefined) return;

  try {
    const request = { occasion: "restore", isNew: false } as const;
    await context
      .withClient((client) => applyAccess(client, { ...cluster, clients }, request, context))
      // Even a part of an edit must be undone with it.
      .finally(() => clients && markClientsDue?.());
  } catch (cause) {
    if (!(cause instanceof CdktfEtcdError)) throw cause;
    const keys = joinAnd([...(cluster.auth === true ? ["auth: true"] : []), ...(clients ? ["clients"] : [])]);
    // The advice of the cause may be to repeat the command.
    throw new ExternalError(`the data is restored, but ${keys} may not be applied: ${cause.message}`, {
      remedy: `do not restore again; run ${quotedCommand("up")}`,
      cause,
    });
  }
}
