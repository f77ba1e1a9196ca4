/** The command `grant`, which lists the permissions of users. */
import { MAX_REVIEWED_USERS, usersWithFullAccess } from "./full-access";
import { readNames, readUsers, type User } from "./users";
import { readWatchMark } from "./watch-mark";
import type { ClusterClient } from "../client";
import { ExternalError } from "../common/errors";

export interface GrantReport {
  readonly isAuthEnabled: boolean;
  /** Whether the cluster has the mark for open watches. */
  readonly hasOpenWatches: boolean;
  readonly users: readonly User[];
  /**
   * Names of all etcd users who can write all or nearly all keys, even in the report of one user. That report has
   * `undefined` if the cluster has more than {@link MAX_REVIEWED_USERS} users.
   */
  readonly fullAccess: readonly string[] | undefined;
}

/**
 * Returns the permissions of one user, or of all users.
 *
 * @param createAdvice returns how to create a missing user
 * @throws {ExternalError} if the user does not exist
 * @throws EndpointProblem
 */
export async function listPermissions(
  client: ClusterClient,
  name: string | undefined,
  signal: AbortSignal,
  createAdvice?: (user: string) => string,
): Promise<GrantReport> {
  // Only the names are hedged. Many users take so long to read that every member would get all the requests.
  const { member, value: names } = await client.hedged(readNames, { signal });
  if (name !== undefined && !names.users.includes(name)) {
    throw new ExternalError(`user ${name} not found`, { remedy: createAdvice?.(name) });
  }

  const readsAll = name === undefined || names.users.length <= MAX_REVIEWED_USERS;
  const selected = names.users.filter((user) => readsAll || user === name);
  const [users, mark] = await Promise.all([readUsers(member, selected), readWatchMark(member)]);
  return {
    isAuthEnabled: names.isAuthEnabled,
    hasOpenWatches: mark?.isObsolete === false,
    users: users.filter((user) => name === undefined || user.name === name),
    fullAccess: readsAll ? usersWithFullAccess(users).map(({ user }) => user) : undefined,
  };
}
