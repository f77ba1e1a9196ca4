/** The command `grant`. Each user that it creates has one role, of the same name. */
import { applySteps } from "../../access/apply";
import { compareUser, type AccessStep } from "../../access/compare";
import { MAX_REVIEWED_USERS, usersWithFullAccess } from "../../access/full-access";
import { accessTo, type Permission } from "../../access/permissions";
import { etcdctlCommand, markCommand, planRevocation, sourcesOf } from "../../access/revocation";
import {
  hasRole,
  holdersOf,
  readNames,
  readUsers,
  readUserState,
  ROOT,
  type AuthNames,
  type User,
  type UserState,
} from "../../access/users";
import { readWatchMark } from "../../access/watch-mark";
import type { ClusterClient, MemberClient } from "../../client";
import { commandFor, quotedCommand } from "../../common/advice";
import { ExternalError, UsageError } from "../../common/errors";
import { joinAnd, quoteForShell } from "../../common/messages";
import type { Progress } from "../../common/print";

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

export interface GrantReport {
  readonly isAuthEnabled: boolean;
  /** Whether the cluster has the mark for open watches. */
  readonly hasOpenWatches: boolean;
  readonly steps: readonly AccessStep[];
  readonly users: readonly User[];
  /**
   * Names of all etcd users who can write all or nearly all keys, even in the report of one user. That report has
   * `undefined` if the cluster has more than {@link MAX_REVIEWED_USERS} users.
   */
  readonly fullAccess: readonly string[] | undefined;
}

/**
 * Grants permissions to an etcd user, and creates the user and its role if they are missing.
 *
 * @throws {UsageError} for one of these reasons:
 * - a new user could not log in, because it has no password and the cluster has no TLS
 * - other users have the same role, so they would get the permissions too
 * - the user already has a password, which an untrusted client may have set
 * - the request sets a password for a user that was created without one, which etcd does not support
 * @throws EndpointProblem
 */
export async function grantAccess(
  client: ClusterClient,
  request: GrantRequest,
  progress: Progress,
): Promise<GrantReport> {
  const { name, password, isRoot = false } = request;
  const { member, value: names } = await client.hedged(readNames, progress);
  const state = await readUserState(member, names, name);

  if (!state.exists && password === undefined && !member.endpoint.url.startsWith("https:")) {
    throw new UsageError(`the cluster does not use TLS, so ${name} needs a password to log in`, {
      remedy: "use --password-file FILE, or - for standard input",
    });
  }
  if (state.ownRole !== undefined && !isRoot) await refuseSharedRole(member, request, names.isAuthEnabled);
  if (state.exists) await checkPassword(member, state, names.isAuthEnabled, request, progress);

  const permissions = request.permissions.map((permission) => {
    const { canRead, canWrite } = accessTo(state.ownRole?.permissions ?? [], permission);
    return {
      ...permission,
      canRead: canRead || permission.canRead,
      canWrite: canWrite || permission.canWrite,
    };
  });
  const steps = compareUser(state, { access: isRoot ? ROOT : permissions, password });
  if (state.exists && !names.isAuthEnabled && password !== undefined) {
    steps.unshift({ user: name, kind: "password", password, isNeeded: true });
  }

  await applySteps(member, steps, progress);
  return { ...(await readReport(member, await readNames(member), name)), steps };
}

/**
 * Takes access from an etcd user.
 *
 * @param administrators the users whose role root the commands and the members need
 * @throws {UsageError} if the user would keep some of this access, or other users would lose it too
 * @throws {ExternalError} if neither the user nor its role exists
 * @throws EndpointProblem
 */
export async function revokeAccess(
  client: ClusterClient,
  request: GrantRequest,
  administrators: readonly string[],
  progress: Progress,
): Promise<GrantReport> {
  const { name, permissions } = request;
  const { member, value: names } = await client.hedged(readNames, progress);
  const state = await readUserState(member, names, name);

  if (!state.exists && state.ownRole === undefined) {
    throw new ExternalError(`user ${name} not found`, {
      remedy: `to list all users, run ${quotedCommand("grant")}`,
    });
  }
  if (hasRole(state, ROOT) && administrators.includes(name)) {
    throw new UsageError(
      `nothing was revoked, because ${name} is an administrator, and needs the role root`,
      {
        remedy: "if its key has leaked, see docs/security.md",
      },
    );
  }

  const steps = planRevocation(state, permissions);
  if (steps.some(({ isNeeded }) => isNeeded)) await refuseSharedRole(member, request, names.isAuthEnabled);
  await applySteps(member, steps, progress);

  const report = await readReport(member, await readNames(member), name);
  if (report.users.some((user) => sourcesOf(user, permissions).length > 0)) {
    throw new ExternalError(`${name} still has this access, because it was granted again meanwhile`, {
      remedy: "run the same command again",
    });
  }
  return { ...report, steps };
}

/** Throws if other users hold a user's own role, because their access would change too. */
async function refuseSharedRole(
  member: MemberClient,
  { name: role, kind }: GrantRequest,
  isAuthEnabled: boolean,
): Promise<void> {
  // Any client could have given itself the role while authentication was off.
  const holders = (await holdersOf(member, role)).filter((user) => user !== role);
  if (holders.length === 0) return;

  const commands = holders.map((user) => etcdctlCommand("user revoke-role", user, role));
  if (isAuthEnabled) commands.unshift(markCommand());
  const others = joinAnd(holders.map(quoteForShell));
  const lines = commands.map((command) => `\n  ${command}`).join("");

  if (kind === "grant") {
    throw new UsageError(`the role ${role} would also give this access to ${others}`, {
      remedy: `use a different name, or first run:${lines}`,
    });
  }
  throw new UsageError(`a change of the role ${role} would also take this access from ${others}`, {
    remedy: `grant each of them what it still needs, then run the following, and this command again:${lines}`,
  });
}

/**
 * Checks an existing etcd user before permissions are granted to it.
 * @throws {UsageError} if the request adds a password to a user created without one, which etcd does not support
 * @throws {UsageError} if the user has a password. With authentication on, this only blocks granting `root`. With it
 * off, the request must replace the password, because any client could have set it, and no login can test it.
 */
async function checkPassword(
  member: MemberClient,
  state: UserState,
  isAuthEnabled: boolean,
  { name, password, isRoot }: GrantRequest,
  progress: Progress,
): Promise<void> {
  const { PasswordFinder } = await import("./passwords.js");
  const hasPassword = (await new PasswordFinder(progress).find(member, [name])).length > 0;
  const remedy = `to replace the user, run \`${etcdctlCommand("user delete", name)}\`, then this command again`;
  if (!hasPassword && password !== undefined) {
    throw new UsageError(`the user ${name} was created without a password, and etcd cannot add one`, {
      remedy,
    });
  }

  const becomesRoot = isRoot === true && !hasRole(state, ROOT);
  if (hasPassword && (isAuthEnabled ? becomesRoot : password === undefined)) {
    throw new UsageError(`the user ${name} already has a password, which an application may have set`, {
      remedy: isAuthEnabled ? remedy : `to set the password, add --password-file FILE\n${remedy}`,
    });
  }
}

/**
 * Returns the permissions of one user, or of all users.
 *
 * @param createAdvice returns how to create a missing user. @default - with `grant`
 * @throws {ExternalError} if the user does not exist
 * @throws EndpointProblem
 */
export async function listPermissions(
  client: ClusterClient,
  name: string | undefined,
  signal: AbortSignal,
  createAdvice = (user: string): string =>
    `to create it, run: ${commandFor("grant")} ${quoteForShell(user)} --prefix PREFIX --read --write`,
): Promise<GrantReport> {
  // Only the names are hedged. Many users take so long to read that every member would get all the requests.
  const { member, value: names } = await client.hedged(readNames, { signal });
  if (name !== undefined && !names.users.includes(name)) {
    throw new ExternalError(`user ${name} not found`, { remedy: createAdvice(name) });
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
  const selected = names.users.filter((user) => readsAll || user === name);
  const [users, mark] = await Promise.all([readUsers(member, selected), readWatchMark(member)]);
  return {
    isAuthEnabled: names.isAuthEnabled,
    hasOpenWatches: mark?.isObsolete === false,
    steps: [],
    users: users.filter((user) => name === undefined || user.name === name),
    fullAccess: readsAll ? usersWithFullAccess(users).map(({ user }) => user) : undefined,
  };
}
