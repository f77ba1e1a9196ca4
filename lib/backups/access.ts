/**
 * Decides which users a restore ends with, and whether authentication is on. Both are part of etcd's data, so they are
 * written into the copy of the backup that the members get. Through etcd's API, the members would first have to serve
 * with the backup's users, and a temporary etcd would let leases expire.
 */
import { isDeepStrictEqual } from "node:util";
import { ROOT } from "../access/users";
import { managedUsers } from "../changes/member-users";
import { hasManagedPki, type Cluster } from "../cluster/cluster";
import { UsageError } from "../common/errors";
import { withAuthEnabled, type Authentication } from "./auth-buckets";
import { isSameBackup, parseBackupName, type BackupFacts, type Restore } from "./backup";
import { hasMixedData, hasReplacedUsers, isPending, resumes } from "./restore-record";

/** What is known about authentication before a restore. */
export interface PresentAccess {
  /** Name of the backup in which an interrupted restore has saved the users; undefined if a member shows them. */
  readonly usersIn?: string | undefined;
  /** The users that a member shows, or that an interrupted restore has saved; undefined if they are unknown. */
  readonly authentication: Authentication | undefined;
  /** Whether these users are up to date, because they are from a member with a quorum. */
  readonly isCurrent: boolean;
  /** Whether the members have denied access, which shows that authentication is on. @default false */
  readonly deniesAccess?: boolean | undefined;
}

export interface AccessPlan extends Pick<
  Restore,
  "withUsers" | "keepsUsers" | "usersIn" | "replacesUsers" | "keepsAuth"
> {
  /** What the restored members get. */
  readonly restored: Authentication;
  /** Whether that differs from what the backup has. */
  readonly changesBackup: boolean;
  /** The revision of the present users, or 0 without authentication; undefined if the plan does not depend on them. */
  readonly authRevision: number | undefined;
}

/** Whether the users of `backup` are wanted without `--with-users`: to resume such a restore, or to undo one. */
export function impliesUsers(backup: BackupFacts, last: Restore | undefined, startOver = false): boolean {
  if (last === undefined) return false;
  if (last.withUsers === true && resumes(backup, last) && !startOver) return true;

  const undos = [last.undo, last.firstUndo].flatMap((name) => parseBackupName(name ?? "") ?? []);
  // Another file can have the same keys as the undo, but different users.
  return (
    hasReplacedUsers(last) && undos.some((undo) => isSameBackup(undo, backup) && undo.time === backup.time)
  );
}

/** @throws {UsageError} if authentication must stay on, but cdktf-etcd cannot create users for this cluster */
export function planAccess(
  inBackup: Authentication,
  before: PresentAccess,
  last: Restore | undefined,
  { cluster, withUsers = false }: { readonly cluster: Cluster; readonly withUsers?: boolean | undefined },
): AccessPlan {
  const { authentication: present, isCurrent, usersIn } = before;
  const protectedUsers = isCurrent && present?.isEnabled === true && !withUsers ? present : undefined;
  const kept = protectedUsers && !isAsCreated(protectedUsers, cluster) ? protectedUsers : undefined;

  const keepsAuth = needsAuth(cluster, before, last);
  const restored = kept ?? (keepsAuth ? enabled(inBackup, cluster) : inBackup);

  const differs = !isCurrent || !isDeepStrictEqual(restored, present);
  const wereReplaced = hasMixedData(last) && last?.replacesUsers !== false;
  return {
    withUsers,
    keepsUsers: kept !== undefined,
    usersIn,
    replacesUsers: (restored.isEnabled && differs) || wereReplaced,
    keepsAuth,
    restored,
    changesBackup: !isDeepStrictEqual(restored, inBackup),
    authRevision: protectedUsers?.revision ?? (isCurrent && !withUsers ? 0 : undefined),
  };
}

function needsAuth(
  { auth }: Cluster,
  { authentication, deniesAccess = false }: PresentAccess,
  last: Restore | undefined,
): boolean {
  if (typeof auth === "boolean") return auth;
  return authentication?.isEnabled === true || deniesAccess || (isPending(last) && last.keepsAuth === true);
}

/** Whether a cluster has only the users that `up` gave it, and has never had others. */
function isAsCreated({ users, roles, revision }: Authentication, cluster: Cluster): boolean {
  const managed = managedUsers({ ...cluster, auth: true });
  const areManaged = [...users].every(
    ([name, user]) => managed.includes(name) && isDeepStrictEqual(user, { passwordHash: "", roles: [ROOT] }),
  );
  // The revision starts at 1. Creating a user and granting it a role add 1 each, and so does deleting one.
  return areManaged && roles.size === 0 && revision <= 1 + 2 * users.size;
}

function enabled(inBackup: Authentication, cluster: Cluster): Authentication {
  if (inBackup.isEnabled) return inBackup;
  if (hasManagedPki(cluster)) return withAuthEnabled(inBackup, managedUsers({ ...cluster, auth: true }));

  throw new UsageError("authentication is on, but this backup has none, so every client could use all keys", {
    remedy: "use a backup with authentication, or set auth: false to restore this one without it",
  });
}
