/** What `restore` does about `auth: true`, and about applications that have no user in the backup. */
import { isDeepStrictEqual } from "node:util";
import {
  isRootIn,
  listOf,
  presentAuthentication,
  readAuthentication,
  type Authentication,
} from "../../backups/authentication";
import type { RestoredUsers } from "../../backups/review";
import { sourceMembers, type BackupContext } from "../../backups/take";
import { conflictOf, managedUsers, memberUsers, updateUsers } from "../../changes/member-users";
import { ROOT } from "../../client";
import type { Cluster } from "../../cluster/cluster";
import { OPERATOR } from "../../cluster/pki-layout";
import { AS_OPERATOR, commandFor, quotedCommand } from "../../common/advice";
import { CdktfEtcdError, ExternalError, UsageError } from "../../common/errors";
import { joinAnd, quoteForShell } from "../../common/messages";
import type { LeafPlan } from "../../pki/plan";
import { ignoreOwnError } from "../../project/definition-file";
import { applyAuth, lockedOut, lockoutWarning } from "./authentication";
import { grantOptionsFor, listPermissions, passwordCommands, userCommand, type GrantReport } from "./grant";

/**
 * Warning that clients that log in with a password must restart after a restore. Their requests hang otherwise, because
 * etcd waits to reach the Raft index in their old auth token, and a restore resets the index. A restore can also
 * bring back a released lock, whose lease its former holder still renews.
 *
 * @see `isValidSimpleToken` in https://github.com/etcd-io/etcd/blob/release-3.6/server/auth/simple_token.go
 */
const RESTART_WARNING =
  "warning: after the restore, restart clients that log in with a password, or use locks or elections; " +
  "for Patroni, see docs/patroni.md";

const FINISHED = "do not restore again: the data is restored, and authentication is enabled";

/**
 * Warns about etcd users and roles that are new or changed compared with the restored backup. Any client could have
 * made these changes between the restore and the moment when authentication was enabled.
 *
 * @returns an error if a new or changed user has the `root` role; otherwise undefined
 */
function reportChanges(
  backup: Authentication,
  now: Authentication,
  cluster: Cluster,
  { onLine }: BackupContext,
): ExternalError | undefined {
  const users = [...now.users].flatMap(([name, user]) =>
    managedUsers(cluster).includes(name) || isDeepStrictEqual(user, backup.users.get(name)) ? [] : name,
  );
  const roles = [...now.roles].flatMap(([name, role]) => (role === backup.roles.get(name) ? [] : name));

  const changed = [
    ...users.map((name) => `user ${quoteForShell(name)}`),
    ...roles.map((name) => `role ${quoteForShell(name)}`),
  ];
  if (changed.length > 0) {
    onLine(
      `warning: a client changed ${joinAnd(changed)} before authentication was enabled; review them with ${quotedCommand("grant", AS_OPERATOR)}`,
    );
  }

  const roots = users.filter((name) => isRootIn(now, name));
  if (roots.length === 0) return undefined;
  const commands = roots.map((name) => `\n  ${userCommand("revoke-role", name, ROOT)}`);
  return new ExternalError(`during the restore, a client got the role root as ${listOf(roots)}`, {
    remedy: `to revoke the role, run:${commands.join("")}`,
  });
}

export function restoredUsers(cluster: Cluster, context: BackupContext): RestoredUsers {
  const { withClient, onLine, signal } = context;
  let commands: string[] = [];
  let returningRoots: string[] = [];
  let hasPasswords = false;
  let inBackup: Authentication | undefined;

  return {
    async review({ file }, before) {
      inBackup = await readAuthentication(file);
      const { isEnabled, users } = inBackup;
      refuseConflicts(inBackup, cluster);

      const applications = lockedOut(cluster, [], []).map(({ owner }) => owner);
      const known = [ROOT, OPERATOR, ...applications, ...cluster.members.map(({ name }) => name)];
      returningRoots = [...users.keys()].filter(
        (name) => isRootIn(inBackup, name) && !isRootIn(before, name) && !known.includes(name),
      );

      if (!isEnabled && cluster.auth !== true) return;
      if (!isEnabled) {
        onLine("this backup has no authentication; it is enabled when the members have started");
      }

      const withPassword = [...users].flatMap(([name, { passwordHash }]) => (passwordHash ? name : []));
      const leaves = lockedOut(cluster, [...users.keys()], withPassword);
      hasPasswords = leaves.some(({ hasCommonName }) => !hasCommonName);
      if (withPassword.length > 0 || hasPasswords) onLine(RESTART_WARNING);
      if (cluster.auth === false) onLine(`to apply auth: false, run ${quotedCommand("up")} afterwards`);
      if (leaves.length === 0) return;

      onLine(lockoutWarning(leaves));
      // Without a quorum, the commands have placeholders for the present permissions.
      const present = await withClient((client) => listPermissions(client, undefined, signal)).catch(
        ignoreOwnError,
      );
      commands = leaves.flatMap((leaf) => grantCommands(leaf, users.has(leaf.owner), present));
    },

    apply: () =>
      cluster.auth === true ? enableInRestored(inBackup, cluster, context) : addMemberUsers(cluster, context),

    advise() {
      for (const name of returningRoots) {
        onLine(
          `warning: restored the user ${quoteForShell(name)} with the role root; if it belongs to a removed member, run:`,
        );
        onLine(`  ${userCommand("delete", name)}`);
      }

      if (commands.length > 0) onLine("to give the applications their access back, run:");
      commands.forEach((line) => onLine(`  ${line}`));
      if (hasPasswords) onLine("the password in each file must match the configuration of its application");
    },
  };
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

/**
 * Returns the shell commands that give an application the access that it had before the restore.
 *
 * @param exists whether the application's etcd user exists in the restored backup
 */
function grantCommands(leaf: LeafPlan, exists: boolean, present: GrantReport | undefined): string[] {
  const { owner: name, hasCommonName, keyFile } = leaf;
  const roles = present?.users.find(({ user }) => user === name)?.roles ?? [];
  return grantOptionsFor(roles).flatMap((access, index) => {
    if (index === 0 && !hasCommonName) return passwordCommands({ name, exists, access }, keyFile);
    return `${commandFor("grant", AS_OPERATOR)} ${name} ${access}`;
  });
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
 * Enables etcd authentication after a restore, for a definition with `auth: true`.
 *
 * @throws {ExternalError} if that fails, or if a client made a user root while authentication was still off
 */
async function enableInRestored(
  backup: Authentication | undefined,
  cluster: Cluster,
  context: BackupContext,
) {
  const { withClient } = context;

  let conflict: UsageError | undefined;
  const now = await withClient(async (client) => {
    await applyAuth(client, cluster, context, true).catch((error: unknown) => {
      if (!(error instanceof UsageError)) throw error;
      conflict = error;
    });
    if (backup?.isEnabled !== false) return undefined;
    return presentAuthentication((await sourceMembers(client))[0], context);
  }).catch((cause: unknown) => {
    if (!(cause instanceof CdktfEtcdError)) throw cause;
    // The advice of the cause may be to repeat the command, which would restore again.
    throw new ExternalError(`the data is restored, but auth: true may not be applied: ${cause.message}`, {
      remedy: `do not restore again; run ${quotedCommand("up")}`,
      cause,
    });
  });

  // This also warns about users and roles that clients changed while authentication was still off.
  const newRoots = backup && now && reportChanges(backup, now, cluster, context);
  const errors = [newRoots, conflict].filter((error) => error !== undefined);
  if (errors.length > 0) {
    throw new ExternalError(errors.map(({ message }) => message).join("; "), {
      remedy: [FINISHED, ...errors.map(({ remedy }) => remedy)].join("\n"),
    });
  }
}
