/** Compares etcd's users with the `clients` of a definition. It sends no request. */
import { quotedCommand } from "../common/advice";
import type { Diagnostic } from "../common/errors";
import { markedClients, roleOfClient, type ClientsState, type WantedClient } from "./clients";
import { comparePermissions, deleteUser, type AccessStep } from "./compare";
import {
  ALL_KEYS,
  beyond,
  distinctRanges,
  hasAccess,
  isSameRange,
  without,
  type Permission,
} from "./permissions";
import { hasRole, ROOT, type User } from "./users";

/** What one client's user needs to match the definition. */
export interface ClientChange {
  readonly name: string;
  /**
   * What happens to the user:
   * - `recreate`: it was deleted by hand, perhaps because its key has leaked
   * - `replace`: it was created before a new cluster had authentication, and has the wrong kind of login
   * - `take-over`: it was created by hand
   * - `forget`: it is already deleted, but its role remains
   */
  readonly kind: "create" | "recreate" | "replace" | "take-over" | "update" | "delete" | "forget";
  /** The entry; undefined if it was deleted. */
  readonly wanted: WantedClient | undefined;
  /** The access that the user gains. */
  readonly gained: ClientAccess;
  /** The permissions of which the user loses at least a part. */
  readonly lost: ClientAccess;
  /** The steps, in an order that never denies access that the user has both before and after. */
  readonly steps: readonly AccessStep[];
}

export interface ClientAccess {
  readonly isRoot: boolean;
  readonly permissions: readonly Permission[];
}

/** A difference that only the user can repair. No run changes such a client. */
export interface ClientProblem extends Diagnostic {
  readonly name: string;
}

export interface ClientComparison {
  /** The changes. Deletions come first, so that no failure of a different change delays them. */
  readonly changes: readonly ClientChange[];
  readonly problems: readonly ClientProblem[];
  /** The users that are not ours, and that no definition has declared. */
  readonly undeclared: readonly User[];
}

export interface CompareOptions {
  /** Names of the users of administrators and members, which are never changed here. */
  readonly ours: readonly string[];
  /** Whether this run has created the cluster, so that no application depends on its users yet. @default false */
  readonly isNew?: boolean;
}

const NO_ACCESS: ClientAccess = { isRoot: false, permissions: [] };

export function compareClients(
  clients: readonly WantedClient[],
  state: ClientsState,
  { ours, isNew = false }: CompareOptions,
): ClientComparison {
  const known = new Set([...ours, ...clients.map(({ name }) => name)]);
  const removed = markedClients([...state.roles.keys()]).filter((name) => !known.has(name));
  const undeclared = [...state.users.values()].filter(
    ({ name }) => !known.has(name) && !removed.includes(name),
  );

  const changes = removed.map((name) => removal(name, state));
  const problems: ClientProblem[] = [];
  for (const wanted of clients) {
    const { name } = wanted;
    const replaces = isNew && !state.isAuthEnabled && misfit(wanted, state) !== undefined;
    const present = replaces ? withoutUser(state, name) : state;

    const problem = wanted.problem ?? misfit(wanted, present) ?? passwordProblem(wanted, present);
    if (problem !== undefined) {
      problems.push({ name, ...problem });
      continue;
    }

    const change = changeOf(wanted, present);
    if (change === undefined) continue;
    changes.push(
      replaces ? { ...change, kind: "replace", steps: [deleteUser(name), ...change.steps] } : change,
    );
  }
  return { changes, problems, undeclared };
}

/** Whether a change takes access away, or gives back what an administrator has taken away. */
export const needsConsent = (change: ClientChange): boolean =>
  ["delete", "forget", "recreate"].includes(change.kind) ||
  change.lost.isRoot ||
  change.lost.permissions.length > 0;

/** Whether a client may have a watch on keys that it can no longer read after a change. */
export const endsReading = ({ wanted, lost }: ClientChange): boolean =>
  wanted === undefined || lost.permissions.some(({ canRead }) => canRead);

function withoutUser(state: ClientsState, name: string): ClientsState {
  return { ...state, users: new Map([...state.users].filter(([user]) => user !== name)) };
}

function removal(name: string, state: ClientsState): ClientChange {
  const exists = state.users.has(name);
  const roles = [...bridgesOf(name, state), roleOfClient(name)];
  const steps = [...(exists ? [deleteUser(name)] : []), ...roles.map((role) => deleteRole(name, role))];
  const kind = exists ? "delete" : "forget";
  return { name, kind, wanted: undefined, gained: NO_ACCESS, lost: NO_ACCESS, steps };
}

const deleteRole = (user: string, role: string): AccessStep => ({
  user,
  kind: "delete-role",
  role,
  isNeeded: true,
});

/** Returns the temporary roles that a killed run has left for a client: see apply.ts. */
function bridgesOf(name: string, { roles }: ClientsState): string[] {
  const prefix = `${roleOfClient(name)}:`;
  return [...roles.keys()].filter((role) => role.startsWith(prefix));
}

/** Returns why a client's user has the wrong kind of login. etcd can neither add nor remove a password. */
function misfit({ name, passwordFile }: WantedClient, state: ClientsState): Diagnostic | undefined {
  const login = state.users.has(name) ? state.logins?.get(name) : undefined;
  if (login === undefined || (login === "no-password") === (passwordFile === undefined)) return undefined;

  const message =
    passwordFile === undefined
      ? "its user has a password, and etcd cannot remove it"
      : "its user has no password, and etcd cannot add one";
  // Changing `password` would not help, because the certificate already fits the entry.
  return { message, remedy: "declare the client under a new name" };
}

function passwordProblem(wanted: WantedClient, state: ClientsState): Diagnostic | undefined {
  const { name, passwordFile, password } = wanted;
  if (passwordFile === undefined) return undefined;
  const remedy = `copy the client's password to that file, e.g. from the machine that created its certificate, or declare the client under a new name; then run ${quotedCommand("up")}`;

  if (password === undefined) {
    const isNeeded = !state.users.has(name) || setsPassword(name, state);
    return isNeeded ? { message: `${passwordFile} not found, but its user needs it`, remedy } : undefined;
  }
  if (!state.isAuthEnabled || !state.users.has(name) || state.logins?.get(name) !== "rejected") {
    return undefined;
  }
  return { message: `the password in ${passwordFile} does not log in`, remedy };
}

/** Whether a user has a password that any client could have set, and that no login can test. */
const setsPassword = (name: string, { isAuthEnabled, users, logins }: ClientsState): boolean =>
  !isAuthEnabled && users.has(name) && logins?.get(name) === "rejected";

function changeOf(wanted: WantedClient, state: ClientsState): ClientChange | undefined {
  const { name } = wanted;
  const steps = stepsFor(wanted, state).filter(({ isNeeded }) => isNeeded);
  if (steps.length === 0) return undefined;

  const held = accessOf(state.users.get(name));
  return {
    name,
    kind: kindOf(name, state),
    wanted,
    gained: difference(wanted, held),
    lost: difference(held, wanted),
    steps,
  };
}

function kindOf(name: string, { users, roles }: ClientsState): ClientChange["kind"] {
  const role = roles.get(roleOfClient(name));
  if (users.has(name)) return role === undefined ? "take-over" : "update";
  // A role gets its permissions only after its user exists.
  return role === undefined || role.permissions.length === 0 ? "create" : "recreate";
}

/** Returns what all roles of a user allow together. */
export function accessOf(user: User | undefined): ClientAccess {
  if (user === undefined) return NO_ACCESS;
  if (hasRole(user, ROOT)) return { isRoot: true, permissions: [ALL_KEYS] };
  return { isRoot: false, permissions: user.roles.flatMap(({ permissions }) => permissions) };
}

const difference = (access: ClientAccess, other: ClientAccess): ClientAccess => ({
  isRoot: access.isRoot && !other.isRoot,
  permissions: beyond(access.permissions, other.permissions),
});

function stepsFor(wanted: WantedClient, state: ClientsState): AccessStep[] {
  const { name, password } = wanted;
  const role = roleOfClient(name);
  const user = state.users.get(name);
  const holds = (held: string): boolean => user !== undefined && hasRole(user, held);

  return [
    { user: name, kind: "role", role, isNeeded: !state.roles.has(role) },
    { user: name, kind: "user", password, isNeeded: user === undefined },
    { user: name, kind: "password", password: password ?? "", isNeeded: setsPassword(name, state) },
    ...permissionSteps(wanted, state),
    { user: name, kind: "user-role", role, isNeeded: !holds(role) },
    { user: name, kind: "user-role", role: ROOT, isNeeded: wanted.isRoot && !holds(ROOT) },
    ...otherRoleSteps(wanted, state),
  ];
}

/** Returns the steps for a client's own role. Those that only add access come first. */
function permissionSteps({ name, permissions }: WantedClient, { roles }: ClientsState): AccessStep[] {
  const role = roles.get(roleOfClient(name)) ?? { name: roleOfClient(name), permissions: [] };
  const unwanted = distinctRanges(role.permissions)
    .filter((held) => !permissions.some((permission) => isSameRange(permission, held)))
    .map((held) => ({ ...held, canRead: false, canWrite: false }));

  const steps = comparePermissions(name, role, [...permissions, ...unwanted]);
  const loses = ({ held, wanted }: (typeof steps)[number]): boolean => hasAccess(without(held, wanted));
  return [...steps.filter((step) => !loses(step)), ...steps.filter(loses)];
}

/** Returns the steps that take all other roles from a client's user. */
function otherRoleSteps({ name, isRoot }: WantedClient, state: ClientsState): AccessStep[] {
  const bridges = bridgesOf(name, state);
  const kept = [roleOfClient(name), ...bridges, ...(isRoot ? [ROOT] : [])];
  const others = (state.users.get(name)?.roles ?? []).filter((role) => !kept.includes(role.name));

  const steps = others.map(({ name: role }): AccessStep => {
    // The role that `grant` has created would otherwise give its old access to a later user of this name.
    const isOwn =
      role === name && [...state.users.values()].filter((user) => hasRole(user, role)).length === 1;
    return isOwn ? deleteRole(name, role) : { user: name, kind: "revoke-role", role, isNeeded: true };
  });
  return [...steps, ...bridges.map((role) => deleteRole(name, role))];
}
