/** What `restore` does about `auth: true`, and about applications that have no user in the backup. */
import { isDeepStrictEqual } from "node:util";
import { presentAuthentication, readAuthentication, type Authentication } from "../backups/authentication";
import type { RestoredUsers } from "../backups/review";
import { sourceMembers, type BackupContext } from "../backups/take";
import { conflictOf, managedUsers } from "../changes/member-users";
import type { Cluster } from "../cluster/cluster";
import { AS_OPERATOR, commandFor, quotedCommand } from "../common/advice";
import { CdktfEtcdError, ExternalError, UsageError } from "../common/errors";
import { joinAnd, quoteForShell } from "../common/messages";
import { ignoreOwnError } from "../project/definition-file";
import { applyAuth, lockedOut, lockoutWarning } from "./authentication";
import { grantOptionsFor, listPermissions, passwordCommands } from "./grant";

/**
 * A token contains a Raft index, for which a member waits, and a restore resets the index: `isValidSimpleToken` in
 * https://github.com/etcd-io/etcd/blob/release-3.6/server/auth/simple_token.go.
 */
const RESTART_WARNING =
  "warning: clients that log in with a password hang after a restore until they restart; for Patroni, see docs/patroni.md";

/** The users and roles that were added or changed since the backup. */
const changedSince = (backup: Authentication, now: Authentication, managed: readonly string[]): string[] => [
  ...[...now.users].flatMap(([name, user]) =>
    managed.includes(name) || isDeepStrictEqual(user, backup.users.get(name))
      ? []
      : `user ${quoteForShell(name)}`,
  ),
  ...[...now.roles].flatMap(([name, role]) =>
    role === backup.roles.get(name) ? [] : `role ${quoteForShell(name)}`,
  ),
];

export function restoredUsers(cluster: Cluster, context: BackupContext): RestoredUsers {
  const { withClient, onLine, signal } = context;
  let commands: string[] = [];
  let hasPasswords = false;
  let inBackup: Authentication | undefined;
  return {
    async review({ file }) {
      const { isEnabled, users } = (inBackup = await readAuthentication(file));
      const conflicts = managedUsers(cluster).flatMap((name) =>
        conflictOf(name, users.get(name)?.roles ?? [], Boolean(users.get(name)?.passwordHash)),
      );
      if (conflicts.length > 0)
        throw new UsageError(
          `auth: true does not accept users in this backup that an application may have created: ${joinAnd(conflicts)}`,
          { remedy: `remove auth: true for the restore; then set it again, and run ${quotedCommand("up")}` },
        );
      if (!isEnabled && cluster.auth !== true) return;
      if (!isEnabled)
        onLine("this backup has no authentication; it is enabled when the members have started");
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
      commands = leaves.flatMap(({ owner: name, hasCommonName, keyFile }) =>
        grantOptionsFor(present?.users.find(({ user }) => user === name)?.roles ?? []).flatMap(
          (access, index) =>
            hasCommonName || index > 0
              ? `${commandFor("grant", AS_OPERATOR)} ${name} ${access}`
              : passwordCommands({ name, exists: users.has(name), access }, keyFile),
        ),
      );
    },
    async apply() {
      if (cluster.auth !== true) return;
      await withClient(async (client) => {
        await applyAuth(client, cluster, context);
        if (inBackup?.isEnabled !== false) return;
        const now = await presentAuthentication((await sourceMembers(client))[0], context);
        const changed = changedSince(inBackup, now ?? inBackup, managedUsers(cluster));
        if (changed.length > 0)
          onLine(
            `warning: a client changed ${joinAnd(changed)} before authentication was enabled; review them with ${quotedCommand("grant", AS_OPERATOR)}`,
          );
      }).catch((cause: unknown) => {
        if (!(cause instanceof CdktfEtcdError)) throw cause;
        // The advice of the cause may be to repeat the command, which would restore again.
        throw new ExternalError(`the data is restored, but auth: true may not be applied: ${cause.message}`, {
          remedy: `run ${quotedCommand("up")}`,
          cause,
        });
      });
    },
    advise() {
      if (commands.length > 0) onLine("to give the applications their access back, run:");
      commands.forEach((line) => onLine(`  ${line}`));
      if (hasPasswords) onLine("the password in each file must match the configuration of its application");
    },
  };
}
