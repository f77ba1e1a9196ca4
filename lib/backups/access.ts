/**
 * Decides which users a restore ends with, and whether authentication is on. Both are part of etcd's data, so they are
 * written into the copy of the backup that the members get. Through etcd's API, the members would first have to serve
 * with the backup's users, and a temporary etcd would let leases expire.
 */
import { isDeepStrictEqual } from "node:util";
import { ROOT } from "../access/users";
import type { Administrators } from "../changes/member-users";
import { hasManagedPki, type Cluster } from "../cluster/cluster";
import { UsageError } from "../common/errors";
import { withAuthEnabled, type Authentication } from "./auth-buckets";
import { isRootIn } from "./authentication";
import type { BackupFacts, Restore } from "./backup";
import { hasForeignUsers, hasMixedData, isPending } from "./restore-record";

/** What is known about authentication before a restore. */
export interface PresentAccess {
  /** The newest users that have been read from a member, or from the undo of an unfinished restore. */
  readonly authentication: Authentication | undefined;
  /** The revision of the keys in the same database; 0 without one. */
  readonly revision: number;
  /** Whether these users are up to date, because they are from a quorum of members or of their databases. */
  readonly isCurrent: boolean;
  /** Whether a member whose users were not read has shown that authentication is on. @default false */
  readonly isProtected?: boolean | undefined;
  /** Name of the undo from which the users were read. @default - they are from a member */
  readonly savedIn?: string | undefined;
}

export interface BackupAccess extends Pick<BackupFacts, "kind" | "revision"> {
  readonly authentication: Authentication;
}

export interface UsersPlan extends Pick<
  Restore,
  "keepsUsers" | "replacesUsers" | "keepsAuth" | "enablesAuth"
> {
  /** What the restored members get. */
  readonly restored: Authentication;
}

interface Request {
  readonly cluster: Cluster;
  readonly administrators: Administrators;
  readonly withUsers?: boolean | undefined;
}

/** @throws {UsageError} if authentication must stay on, but cdktf-etcd cannot create users for this cluster */
export function planUsers(
  backup: BackupAccess,
  present: PresentAccess,
  last: Restore | undefined,
  request: Request,
): UsersPlan {
  const { cluster, administrators, withUsers = false } = request;
  const kept = usersThatStay(backup, present, request);
  const chosen = kept ?? backup.authentication;
  const keepsAuth = needsAuth(cluster, present, last);
  const restored = withOperator(keepsAuth ? enabled(chosen, request) : chosen, request);

  const before = withUsers && !present.isCurrent ? undefined : present.authentication;
  return {
    keepsUsers: kept !== undefined,
    replacesUsers:
      before === undefined || !isSameAccess(restored, before, administrators) || hasForeignUsers(last),
    keepsAuth,
    enablesAuth:
      (restored.isEnabled && !chosen.isEnabled) || (hasMixedData(last) && last?.enablesAuth === true),
    restored,
  };
}

/** Returns the present users, or undefined in the cases in which those of the backup come instead. */
function usersThatStay(
  backup: BackupAccess,
  { authentication, revision, isCurrent }: PresentAccess,
  { administrators, withUsers }: Request,
): Authentication | undefined {
  if (withUsers === true || authentication === undefined) return undefined;
  if (isAsCreated(authentication, administrators)) return undefined;

  // The counter of the users says nothing about a different cluster, or across a restore, which raises the revision.
  const isBackupNewer =
    backup.kind !== "imported" &&
    backup.revision >= revision &&
    backup.authentication.revision > authentication.revision;
  return !isCurrent && isBackupNewer ? undefined : authentication;
}

/** Users that look as created give way to those of the next backup, so they differ from equal ones with a history. */
const isSameAccess = (a: Authentication, b: Authentication, administrators: Administrators): boolean =>
  a.isEnabled === b.isEnabled &&
  isDeepStrictEqual([a.users, a.roles], [b.users, b.roles]) &&
  isAsCreated(a, administrators) === isAsCreated(b, administrators);

function needsAuth(
  { auth }: Cluster,
  { authentication, isProtected = false }: PresentAccess,
  last: Restore | undefined,
): boolean {
  if (typeof auth === "boolean") return auth;
  return authentication?.isEnabled === true || isProtected || (isPending(last) && last.keepsAuth === true);
}

/** Whether a cluster has only the users that `up` gave it, and has never had others. */
function isAsCreated({ users, roles, revision }: Authentication, { names }: Administrators): boolean {
  const areManaged = [...users].every(
    ([name, user]) => names.includes(name) && isDeepStrictEqual(user, { passwordHash: "", roles: [ROOT] }),
  );
  // The revision starts at 1. Creating a user and granting it a role add 1 each, and so does deleting one.
  return areManaged && roles.size === 0 && revision <= 1 + 2 * users.size;
}

function enabled(state: Authentication, { cluster, administrators }: Request): Authentication {
  if (state.isEnabled) return state;
  if (hasManagedPki(cluster)) return withAuthEnabled(state, administrators.names);
  // The names in the members' own certificates can only be checked when they serve, so their users follow later.
  if (cluster.auth === true) {
    return withAuthEnabled(state, [...new Set([ROOT, administrators.operator ?? ROOT])]);
  }

  throw new UsageError("authentication is on, but this backup has none, so every client could use all keys", {
    remedy: "use a backup with authentication, or set auth: false to restore this one without it",
  });
}

/** Gives the operator the role root if `auth: true` needs that. No command could do so once the members serve. */
function withOperator(
  state: Authentication,
  { cluster, administrators: { operator } }: Request,
): Authentication {
  const isNeeded = cluster.auth === true && operator !== undefined && !isRootIn(state, operator);
  return isNeeded ? withAuthEnabled(state, [operator]) : state;
}
