/**
 * The users that a definition declares in `clients`. Each has a role of its own, whose name marks the user as declared.
 * The role is created first and deleted last, so that a later run knows which users it may delete.
 */
import type { MemberClient } from "../client";
import { COMMON_NAME } from "../common/client-name";
import type { Diagnostic } from "../common/errors";
import type { Permission, Role } from "./permissions";
import { readAuthRevision, readNames, readRoles, readUsers, tryLogins, type Login, type User } from "./users";

const ROLE_PREFIX = "cdktf-etcd:";

/**
 * Returns the name of a declared client's role. A common name can contain colons, which are percent-encoded, because
 * a second colon marks the bridges of apply.ts.
 */
export const roleOfClient = (name: string): string =>
  `${ROLE_PREFIX}${name.replace(/[%:]/g, encodeURIComponent)}`;

/** Returns the names of the clients that have their role among `roles`, because a definition has declared them. */
export function markedClients(roles: readonly string[]): string[] {
  return roles.filter(isClientRole).flatMap((role) => {
    const name = role.slice(ROLE_PREFIX.length).replace(/%25|%3A/g, decodeURIComponent);
    return COMMON_NAME.test(name) && roleOfClient(name) === role ? name : [];
  });
}

const isClientRole = (role: string): boolean => role.startsWith(ROLE_PREFIX);

/** An entry of `clients`, with what the project's files say about it. */
export interface WantedClient {
  readonly name: string;
  readonly isRoot: boolean;
  /**
   * The permissions of its role. Those of a root cover all keys, so that only an interrupted creation leaves a role
   * without permissions.
   */
  readonly permissions: readonly Permission[];
  /** Path of its password; undefined if it logs in with its certificate. */
  readonly passwordFile: string | undefined;
  /** The content of that file. @default - the file is missing */
  readonly password?: string | undefined;
  /** Whether the user's own CA issues its certificate. @default false */
  readonly hasOwnCertificate?: boolean;
  /** Whether its certificate is not in `pki/` on this machine. @default false */
  readonly lacksCertificate?: boolean;
  /** Why it must not get a new user: nothing shows that it can log in. @default - it has or gets a certificate */
  readonly whyNotCreated?: Diagnostic | undefined;
  /** Whether a plan may count on a new password, which is created with the first certificate. @default false */
  readonly getsPassword?: boolean;
  /** Why its files do not fit the entry. @default - they do */
  readonly problem?: Diagnostic | undefined;
}

export interface ClientsState {
  /** etcd's auth revision before the users were read. @default - they were not read from a cluster */
  readonly revision?: number;
  readonly isAuthEnabled: boolean;
  /** All users. */
  readonly users: ReadonlyMap<string, User>;
  /** The roles of declared clients, whether a user holds them or not. */
  readonly roles: ReadonlyMap<string, Role>;
  /** The result of a login as each wanted client that has a user. @default - passwords are not compared */
  readonly logins?: ReadonlyMap<string, Login> | undefined;
}

/**
 * Reads all users, and the roles of declared clients. The members must run etcd 3.5 or later.
 *
 * @param earlier what the same command has read before. It is returned if no user or role has changed since.
 * @throws EndpointProblem
 */
export async function readClients(member: MemberClient, earlier?: ClientsState): Promise<ClientsState> {
  const revision = await readAuthRevision(member);
  const names = await readNames(member);
  // Enabling authentication does not raise the revision.
  if (earlier?.revision === revision) return { ...earlier, isAuthEnabled: names.isAuthEnabled };

  const users = await readUsers(member, names.users);

  const held = users.flatMap(({ roles }) => roles).filter(({ name }) => isClientRole(name));
  const roles = new Map(held.map((role) => [role.name, role]));
  const unheld = names.roles.filter((name) => isClientRole(name) && !roles.has(name));
  for (const role of await readRoles(member, unheld)) roles.set(role.name, role);

  return {
    revision,
    isAuthEnabled: names.isAuthEnabled,
    users: new Map(users.map((user) => [user.name, user])),
    roles,
  };
}

/**
 * Adds to `state` whether the wanted clients can log in. Without authentication, etcd allows no login.
 *
 * @throws EndpointProblem
 */
export async function withLogins(
  member: MemberClient,
  state: ClientsState,
  wanted: readonly WantedClient[],
): Promise<ClientsState> {
  if (!state.isAuthEnabled) return state;
  const existing = wanted.filter(({ name }) => state.users.has(name));
  const withPassword = existing.filter(({ passwordFile }) => passwordFile !== undefined);
  const others = existing.filter(({ passwordFile }) => passwordFile === undefined);
  const logins = [...(await tryLogins(member, others, false)), ...(await tryLogins(member, withPassword))];
  return { ...state, logins: new Map(logins) };
}
