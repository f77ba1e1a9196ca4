/** Permissions of etcd's own users on keys. Each user that `grant` creates has one role, of the same name. */
import { existsSync } from "node:fs";
import { applyStep } from "../../access/apply";
import { planSteps, type GrantRequest, type GrantStep } from "../../access/compare";
import { coverAllKeys, prefixOf, type Role } from "../../access/permissions";
import {
  MAX_REVIEWED_USERS,
  readNames,
  readRoles,
  readUserState,
  rolesOf,
  ROOT,
  type AuthNames,
  type UserState,
} from "../../access/users";
import type { ClusterClient, MemberClient } from "../../client";
import { AS_OPERATOR, commandFor, quotedCommand } from "../../common/advice";
import { ExternalError, UsageError } from "../../common/errors";
import { joinAnd, quoteForShell } from "../../common/messages";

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
