import { isAboutUser, settle, type Answer, type KeyRange, type MemberClient } from "../client";
import { coverAllKeys, type Permission, type Role } from "./permissions";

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

async function writableRanges(member: MemberClient, role: string): Promise<readonly KeyRange[]> {
  const { perm } = await member.call((etcd, options) => etcd.auth.roleGet({ role }, options));
  return perm.filter(({ permType }) => permType !== "Read");
}

export interface AuthNames {
  readonly isAuthEnabled: boolean;
  readonly users: readonly string[];
  readonly roles: readonly string[];
}

export async function readNames(member: MemberClient): Promise<AuthNames> {
  const [isEnabled, { users }, { roles }] = await Promise.all([
    isAuthEnabled(member),
    member.call((etcd, options) => etcd.auth.userList(options)),
    member.call((etcd, options) => etcd.auth.roleList(options)),
  ]);
  return { isAuthEnabled: isEnabled, users: users.toSorted(), roles: roles.toSorted() };
}

export async function readRoles(
  member: MemberClient,
  names: AuthNames,
  user: string,
): Promise<readonly Role[]> {
  const roles = await rolesOf(member, user);
  return Promise.all(
    roles.map(async (name) => ({
      name,
      // A user can have the role `root` even if the role does not exist.
      permissions: names.roles.includes(name) ? await readPermissions(member, name) : [],
    })),
  );
}

async function readPermissions(member: MemberClient, role: string): Promise<readonly Permission[]> {
  const { perm } = await member.call((etcd, options) => etcd.auth.roleGet({ role }, options));
  return perm.map(({ permType, key, range_end }) => ({
    key,
    ...(range_end.length === 0 ? {} : { range_end }),
    canRead: permType !== "Write",
    canWrite: permType !== "Read",
  }));
}

export interface UserState {
  readonly isAuthEnabled: boolean;
  readonly userExists: boolean;
  /** Whether a role with the user's name exists. */
  readonly roleExists: boolean;
  /** Roles of the user. */
  readonly roles: readonly Role[];
  /** Permissions of the etcd role that has the same name as the user, even if the user was not granted that role. */
  readonly permissions: readonly Permission[];
}

export async function readUserState(member: MemberClient, name: string): Promise<UserState> {
  const names = await readNames(member);
  const userExists = names.users.includes(name);
  const roleExists = names.roles.includes(name);
  return {
    isAuthEnabled: names.isAuthEnabled,
    userExists,
    roleExists,
    roles: userExists ? await readRoles(member, names, name) : [],
    permissions: roleExists ? await readPermissions(member, name) : [],
  };
}
