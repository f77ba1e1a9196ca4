/** Permissions of etcd's own users on keys. Each user that `grant` creates has one role, of the same name. */
import { existsSync } from "node:fs";
import {
  coverAllKeys,
  isAuthEnabled,
  MAX_REVIEWED_USERS,
  prefixRange,
  rolesOf,
  ROOT,
  type ClusterClient,
  type KeyRange,
  type MemberClient,
} from "../../client";
import { AS_OPERATOR, commandFor, quotedCommand } from "../../common/advice";
import { ExternalError, UsageError } from "../../common/errors";
import { joinAnd, quoteForShell } from "../../common/messages";

export interface Access {
  readonly canRead: boolean;
  readonly canWrite: boolean;
}

/** A role's permission on a range of keys. */
export interface Permission extends Access, KeyRange {}

export interface Role {
  readonly name: string;
  readonly permissions: readonly Permission[];
}

export interface GrantRequest {
  /** Name of the etcd user. The role that holds its permissions has the same name. */
  readonly name: string;
  readonly kind: "grant" | "revoke";
  readonly permissions: readonly Permission[];
  /** Whether the user gets etcd's `root` role, instead of its own role with key permissions. @default false */
  readonly isRoot?: boolean | undefined;
  /**
   * Password for a new etcd user. For an existing user, it is set only if the user already has a password and
   * authentication is off.
   * @default - the user logs in with a client certificate
   */
  readonly password?: string | undefined;
}

/** One change to etcd's users, roles or permissions. `isNeeded` is false if the change is already in effect. */
export type GrantStep = { readonly isNeeded: boolean } & (
  | { readonly kind: "role" }
  | { readonly kind: "user-role"; readonly role: string }
  | { readonly kind: "user"; readonly password: string | undefined }
  | { readonly kind: "password"; readonly password: string }
  | {
      readonly kind: "grant" | "revoke";
      readonly requested: Permission;
      /** The role's read and write access to the requested key range after this step. */
      readonly result: Access;
    }
);

export interface GrantReport {
  readonly isAuthEnabled: boolean;
  readonly steps: readonly GrantStep[];
  readonly users: readonly { readonly user: string; readonly roles: readonly Role[] }[];
  /**
   * Names of all etcd users who can write all or nearly all keys, even in the report of one user. That report has
   * `undefined` if the cluster has more than {@link MAX_REVIEWED_USERS} users.
   */
  readonly fullAccess: readonly string[] | undefined;
}

/**
 * Grants or revokes an etcd user's permissions, through a role named after the user. A grant creates the role and the
 * user if they are missing. Returns the steps and the resulting permissions.
 *
 * @throws {UsageError} if a grant is refused for one of these reasons:
 * - a new user could not log in, because it has no password and the cluster has no TLS
 * - other users have the same role, so they would get the permissions too
 * - the user already has a password, which an untrusted client may have set
 * - the request sets a password for a user that was created without one, which etcd does not support
 * @throws {ExternalError} if a revocation finds neither the user nor its role
 * @throws EndpointProblem
 */
export async function changePermissions(
  client: ClusterClient,
  request: GrantRequest,
  signal: AbortSignal,
): Promise<GrantReport> {
  const { name, kind, password } = request;
  const { member, value: before } = await client.hedged((peer) => readUserState(peer, name), { signal });

  if (kind === "revoke" && !before.userExists && !before.roleExists) {
    throw new ExternalError(`user ${name} not found`, {
      remedy: `to list all users, run ${quotedCommand("grant")}`,
    });
  }
  const isTls = member.endpoint.url.startsWith("https:");
  if (kind === "grant" && !before.userExists && password === undefined && !isTls) {
    throw new UsageError(`the cluster does not use TLS, so ${name} needs a password to log in`, {
      remedy: "use --password-file FILE, or - for standard input",
    });
  }
  if (kind === "grant" && before.roleExists && request.isRoot !== true) await refuseSharedRole(member, name);
  if (kind === "grant" && before.userExists) await checkPassword(member, before, request, signal);

  const steps = planSteps(before, request);
  for (const step of steps) {
    signal.throwIfAborted();
    if (step.isNeeded) await applyStep(member, name, step);
  }
  return { ...(await readReport(member, await readNames(member), name)), steps };
}

/**
 * Throws if a user's personal etcd role (named after the user) is also assigned to other users, because they would get
 * its new permissions too.
 */
async function refuseSharedRole(member: MemberClient, role: string): Promise<void> {
  // Any client could have given itself the role while authentication was off.
  const others = (await readNames(member)).users.filter((user) => user !== role);
  const roles = await Promise.all(others.map((user) => rolesOf(member, user)));
  const holders = others.filter((_, index) => roles[index]?.includes(role));
  if (holders.length === 0) return;

  const commands = holders.map((user) => `\n  ${userCommand("revoke-role", user, role)}`);
  throw new UsageError(
    `the role ${role} would also give this access to ${joinAnd(holders.map(quoteForShell))}`,
    {
      remedy: `use a different name, or first run:${commands.join("")}`,
    },
  );
}

/**
 * Checks an existing etcd user before permissions are granted to it.
 * @throws {UsageError} if the request adds a password to a user created without one, which etcd does not support
 * @throws {UsageError} if the user has a password. With authentication on, this only blocks granting `root`. With it
 * off, the request must replace the password, because any client could have set it, and no login can test it.
 */
async function checkPassword(
  member: MemberClient,
  { isAuthEnabled, roles }: UserState,
  { name, password, isRoot }: GrantRequest,
  signal: AbortSignal,
): Promise<void> {
  const { usersWithPassword } = await import("./authentication.js");
  const hasPassword = (await usersWithPassword(member, [name], signal)).length > 0;
  const remedy = `to replace the user, run \`${userCommand("delete", name)}\`, then this command again`;
  if (!hasPassword && password !== undefined) {
    throw new UsageError(`the user ${name} was created without a password, and etcd cannot add one`, {
      remedy,
    });
  }

  const becomesRoot = isRoot === true && !roles.some((role) => role.name === ROOT);
  if (hasPassword && (isAuthEnabled ? becomesRoot : password === undefined)) {
    throw new UsageError(`the user ${name} already has a password, which an application may have set`, {
      remedy: isAuthEnabled ? remedy : `to set the password, add --password-file FILE\n${remedy}`,
    });
  }
}

/**
 * Returns an `etcdctl user` command to suggest in messages. Names are shell-quoted and follow `--`, because etcd's user
 * and role names can contain any character, and can look like options.
 */
export const userCommand = (verb: "delete" | "revoke-role", ...names: string[]): string =>
  `${commandFor("etcdctl")} user ${verb} -- ${names.map(quoteForShell).join(" ")}`;

/**
 * Returns the permissions of one user, or of all users.
 *
 * @throws {ExternalError} if the user does not exist
 * @throws EndpointProblem
 */
export async function listPermissions(
  client: ClusterClient,
  name: string | undefined,
  signal: AbortSignal,
): Promise<GrantReport> {
  // Only the names are hedged. Many users take so long to read that every member would get all the requests.
  const { member, value: names } = await client.hedged(readNames, { signal });
  if (name !== undefined && !names.users.includes(name)) {
    throw new ExternalError(`user ${name} not found`, {
      remedy: `to create it, run: ${commandFor("grant")} ${quoteForShell(name)} --prefix PREFIX --read --write`,
    });
  }
  return readReport(member, names, name);
}

/**
 * Reads the roles and permissions of users.
 *
 * @param name the only user to report. @default - all
 */
async function readReport(member: MemberClient, names: AuthNames, name?: string): Promise<GrantReport> {
  const readsAll = name === undefined || names.users.length <= MAX_REVIEWED_USERS;
  const users = await Promise.all(
    names.users
      .filter((user) => readsAll || user === name)
      .map(async (user) => ({ user, roles: await readRoles(member, names, user) })),
  );
  const fullAccess = users.filter(({ roles }) => hasFullAccess(roles)).map(({ user }) => user);
  return {
    isAuthEnabled: names.isAuthEnabled,
    steps: [],
    users: users.filter(({ user }) => name === undefined || user === name),
    fullAccess: readsAll ? fullAccess : undefined,
  };
}

function hasFullAccess(roles: readonly Role[]): boolean {
  const writable = roles.flatMap(({ permissions }) => permissions).filter(({ canWrite }) => canWrite);
  return roles.some(({ name }) => name === ROOT) || coverAllKeys(writable);
}

/**
 * Converts a key range to the equivalent prefix (empty for all keys). Returns undefined if it is not a prefix range.
 */
export function prefixOf(range: KeyRange): Buffer | undefined {
  return [Buffer.alloc(0), range.key].find((prefix) => isSameRange(range, prefixRange(prefix)));
}

/**
 * Returns the `cdktf-etcd grant` options that recreate the roles' permissions, e.g. `["--prefix /app/ --read"]`. If no
 * key prefix can be derived, the options contain the placeholder `PREFIX`.
 */
export function grantOptionsFor(roles: readonly Role[]): string[] {
  if (roles.some(({ name }) => name === ROOT)) return ["--root"];
  const known = roles
    .flatMap(({ permissions }) => permissions)
    .map((permission) => {
      const prefix = prefixOf(permission)?.toString() ?? "PREFIX";
      const keys = prefix === "" ? "--all-keys" : `--prefix ${quoteForShell(prefix)}`;
      const read = permission.canRead ? " --read" : "";
      const write = permission.canWrite ? " --write" : "";
      return `${keys}${read}${write}`;
    });
  return known.length > 0 ? known : ["--prefix PREFIX --read --write"];
}

/** Returns the path of a client's password file. It is beside the client's key, where Git ignores it. */
export const passwordFileOf = (keyFile: string): string => keyFile.replace(/\.key$/, ".password");

/**
 * Returns shell commands that create an etcd user with a password, and grant it access.
 *
 * @param user.exists whether the user already exists; if so, the commands delete and recreate it
 * @param user.access options for `cdktf-etcd grant`, e.g. `--prefix /app/ --read`
 */
export function passwordCommands(
  { name, exists, access }: { name: string; exists: boolean; access: string },
  keyFile: string,
): string[] {
  const file = passwordFileOf(keyFile);
  const user = quoteForShell(name);

  const commands = existsSync(file) ? [] : [`(umask 077; openssl rand -hex 24 > ${file})`];
  // etcd cannot add a password to a user that was created without one.
  if (exists) commands.push(`${commandFor("etcdctl", AS_OPERATOR)} user delete ${user}`);
  return [...commands, `${commandFor("grant", AS_OPERATOR)} ${user} ${access} --password-file ${file}`];
}

const isSameRange = (a: KeyRange, b: KeyRange): boolean =>
  a.key.equals(b.key) && rangeEndOf(a).equals(rangeEndOf(b));
const rangeEndOf = ({ range_end }: KeyRange): Buffer => range_end ?? Buffer.alloc(0);

interface AuthNames {
  readonly isAuthEnabled: boolean;
  readonly users: readonly string[];
  readonly roles: readonly string[];
}

async function readNames(member: MemberClient): Promise<AuthNames> {
  const [isEnabled, { users }, { roles }] = await Promise.all([
    isAuthEnabled(member),
    member.call((etcd, options) => etcd.auth.userList(options)),
    member.call((etcd, options) => etcd.auth.roleList(options)),
  ]);
  return { isAuthEnabled: isEnabled, users: users.toSorted(), roles: roles.toSorted() };
}

async function readRoles(member: MemberClient, names: AuthNames, user: string): Promise<readonly Role[]> {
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

interface UserState {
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

/**
 * Returns the changes to etcd's users and roles for a grant or revocation. They are ordered so that a failure halfway
 * grants no unintended access.
 */
function planSteps(state: UserState, request: GrantRequest): GrantStep[] {
  const { name, kind, permissions, password, isRoot = false } = request;
  const changes = permissions.map((requested): GrantStep => {
    const has = accessTo(state.permissions, requested);
    const isGrant = kind === "grant";
    const result = {
      canRead: requested.canRead ? isGrant : has.canRead,
      canWrite: requested.canWrite ? isGrant : has.canWrite,
    };
    const isNeeded = result.canRead !== has.canRead || result.canWrite !== has.canWrite;
    return { kind, isNeeded, requested, result };
  });
  if (kind === "revoke") return changes;

  const role = isRoot ? ROOT : name;
  const setsPassword = state.userExists && !state.isAuthEnabled && password !== undefined;
  const steps: GrantStep[] = [];
  if (setsPassword) steps.push({ kind: "password", isNeeded: true, password });
  if (!isRoot) steps.push({ kind: "role", isNeeded: !state.roleExists });
  steps.push(...changes);
  if (!setsPassword) steps.push({ kind: "user", isNeeded: !state.userExists, password });
  steps.push({ kind: "user-role", role, isNeeded: !state.roles.some((held) => held.name === role) });
  return steps;
}

/** Returns etcd's name for read, write, or read and write access. */
export function permissionType({ canRead, canWrite }: Access): "Read" | "Write" | "Readwrite" {
  if (!canRead) return "Write";
  return canWrite ? "Readwrite" : "Read";
}

/** Returns the read and write access that `permissions` grant on exactly this key range. */
function accessTo(permissions: readonly Permission[], range: Permission): Access {
  // Other tools can create several permissions for the same keys, which add up.
  const same = permissions.filter((permission) => isSameRange(permission, range));
  return {
    canRead: same.some(({ canRead }) => canRead),
    canWrite: same.some(({ canWrite }) => canWrite),
  };
}

/**
 * Applies one change of a user, role or permission to etcd. Steps must run one at a time, because each such change
 * invalidates the client's auth token.
 */
async function applyStep(member: MemberClient, name: string, step: GrantStep): Promise<unknown> {
  switch (step.kind) {
    case "role":
      return member.call(({ auth }, options) => auth.roleAdd({ name }, options));
    case "user": {
      const { password } = step;
      const login = password === undefined ? { options: { no_password: true } } : { password };
      return member.call(({ auth }, options) => auth.userAdd({ name, ...login }, options));
    }
    case "password":
      return member.call(({ auth }, call) =>
        auth.userChangePassword({ name, password: step.password }, call),
      );
    case "user-role":
      return member.call(({ auth }, options) => auth.userGrantRole({ user: name, role: step.role }, options));
    case "grant":
    case "revoke": {
      const { canRead, canWrite } = step.result;
      const { key, range_end = Buffer.alloc(0) } = step.requested;

      // etcd may add a permission with less access instead of replacing the old one: `RoleGrantPermission` in etcd's
      // auth/store.go.
      if (step.kind === "revoke") {
        await member.call(({ auth }, options) =>
          auth.roleRevokePermission({ role: name, key, range_end }, options),
        );
      }

      if (!canRead && !canWrite) return undefined;
      const perm = { permType: permissionType(step.result), key, range_end };
      return member.call(({ auth }, options) => auth.roleGrantPermission({ name, perm }, options));
    }
  }
}
