import { coverAllKeys, type Permission, type Role } from "./permissions";
import { hasRole, ROOT, type User } from "./users";

/**
 * The most users among which a check or `grant USER` looks for full access. That takes a request for each user and
 * each role, and etcd commits and logs each of them.
 */
export const MAX_REVIEWED_USERS = 200;

export interface FullAccess {
  readonly user: string;
  /** The role that lets the user write all keys. If no single role does, all of the user's roles with write access. */
  readonly roles: readonly string[];
}

/** Returns the users who can write all or nearly all keys, with the roles that allow it. */
export function usersWithFullAccess(users: readonly User[]): FullAccess[] {
  return users.flatMap((user) => {
    if (hasRole(user, ROOT)) return { user: user.name, roles: [ROOT] };
    if (!coverAllKeys(user.roles.flatMap(writable))) return [];

    const single = user.roles.find((role) => coverAllKeys(writable(role)));
    const roles = single === undefined ? user.roles.filter((role) => writable(role).length > 0) : [single];
    return { user: user.name, roles: roles.map(({ name }) => name) };
  });
}

const writable = ({ permissions }: Role): Permission[] => permissions.filter(({ canWrite }) => canWrite);
