import type { IPermission } from "etcd3";
import type { KeyRange } from "./key-value";
import type { MemberClient } from "./member-client";
import { isAboutUser, settle, type Answer } from "./problem";

/** Name of etcd's root user and root role. The role has all permissions: `isOpPermitted` in etcd's auth/store.go. */
export const ROOT = "root";

/**
 * Whether authentication is enabled, judging by the error of a login with an empty user name. This avoids the
 * `AuthStatus` RPC, which goes through the Raft log and makes etcd 3.4 members panic (`applierV3backend.Apply` in their
 * etcdserver/apply.go).
 *
 * @throws EndpointProblem
 */
export async function isAuthEnabled(member: MemberClient): Promise<boolean> {
  const login = await logInWithoutPassword(member, "");
  if (login.ok || isAboutUser(login.problem.kind)) return true;
  if (login.problem.kind === "auth-not-enabled") return false;
  throw login.problem;
}

/**
 * Whether an existing etcd user has a password. Authentication must be enabled, because etcd reveals the answer only in
 * the error of a login attempt.
 *
 * @throws EndpointProblem
 */
export async function hasPassword(member: MemberClient, name: string): Promise<boolean> {
  const login = await logInWithoutPassword(member, name);
  if (!login.ok && login.problem.detail.includes("no password user")) return false;
  if (login.ok || isAboutUser(login.problem.kind)) return true;
  throw login.problem;
}

function logInWithoutPassword(member: MemberClient, name: string): Promise<Answer<unknown>> {
  const user = { name, password: "" };
  return settle(member.call((etcd, options) => etcd.auth.authenticate(user, options), { isAnonymous: true }));
}

/**
 * Grants the role root to a user. If `isNew` is true, first creates the user, without a password.
 *
 * @throws EndpointProblem if a request fails, e.g. because `isNew` is true but the user exists
 */
export async function grantRoot(member: MemberClient, name: string, isNew: boolean): Promise<void> {
  if (isNew) {
    await member.call(({ auth }, call) => auth.userAdd({ name, options: { no_password: true } }, call));
  }
  await member.call(({ auth }, call) => auth.userGrantRole({ user: name, role: ROOT }, call));
}

/**
 * Returns the names of a user's roles.
 *
 * @throws EndpointProblem
 */
export const rolesOf = async (member: MemberClient, name: string): Promise<readonly string[]> =>
  (await member.call(({ auth }, call) => auth.userGet({ name }, call))).roles;

/**
 * The most users among which a check or a single grant looks for full access. That takes a request for each user and
 * each role, and etcd commits and logs each of them.
 */
export const MAX_REVIEWED_USERS = 200;

export interface FullAccess {
  readonly user: string;
  /** The role that lets the user write all keys. If no single role does, all of the user's roles with write access. */
  readonly roles: readonly string[];
}

/**
 * Returns those of `users` who can write all keys, with the roles that allow it. The caller needs the role `root`.
 *
 * @throws EndpointProblem
 */
export async function usersWithFullAccess(
  member: MemberClient,
  users: readonly string[],
): Promise<readonly FullAccess[]> {
  const granted = await Promise.all(
    users.map(async (user) => ({ user, roles: await rolesOf(member, user) })),
  );
  const names = [...new Set(granted.flatMap(({ roles }) => roles))].filter((role) => role !== ROOT);
  const ranges = new Map(
    await Promise.all(names.map(async (role) => [role, await writableRanges(member, role)] as const)),
  );
  const isFull = (roles: readonly string[]): boolean =>
    roles.includes(ROOT) || coverAllKeys(roles.flatMap((role) => ranges.get(role) ?? []));
  return granted
    .filter(({ roles }) => isFull(roles))
    .map(({ user, roles }) => {
      const single = [ROOT, ...roles].find((role) => roles.includes(role) && isFull([role]));
      const writing = roles.filter((role) => (ranges.get(role) ?? []).length > 0);
      return { user, roles: single === undefined ? writing : [single] };
    });
}

async function writableRanges(member: MemberClient, role: string): Promise<readonly IPermission[]> {
  const { perm } = await member.call((etcd, options) => etcd.auth.roleGet({ role }, options));
  return perm.filter(({ permType }) => permType !== "Read");
}

/**
 * Whether the key ranges of these etcd permissions together cover all keys that start with a printable ASCII character
 * (`!` to `~`). This counts as full access, because other keys are rare.
 */
export function coverAllKeys(ranges: readonly KeyRange[]): boolean {
  // etcd combines all permissions of a user, so testing each range by itself would not be enough.
  let end: Buffer = Buffer.from("!");
  for (const { key, range_end = Buffer.alloc(0) } of ranges.toSorted((a, b) => a.key.compare(b.key))) {
    if (key.compare(end) > 0) return false;
    // A zero byte means no end. An empty end means only the key.
    if (range_end.equals(Buffer.of(0))) return true;
    if (range_end.compare(end) > 0) end = range_end;
  }
  return end.compare(Buffer.from("~")) > 0;
}
