/** Compares etcd's users with the `clients` of a definition. It sends no request. */
import { quotedCommand } from "../common/advice";
import type { Diagnostic } from "../common/errors";
import { markedClients, roleOfClient, type ClientsState, type WantedClient } from "./clients";
import { etcdctlCommand } from "./commands";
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

/** A difference that only the user can repair. Until then, such a client can only lose access. */
export interface ClientProblem extends Diagnostic {
  readonly name: string;
}

export interface ClientComparison {
  /** The changes. Deletions come first, so that no failure of a different change delays them. */
  readonly changes: readonly ClientChange[];
  readonly problems: readonly ClientProblem[];
  /** Names of the clients for which a certificate should be created. */
  readonly needCertificates: readonly string[];
  /** The users that are not ours, and that no definition has declared. */
  readonly undeclared: readonly User[];
}

export interface CompareOptions {
  /** Names of the users of administrators and members, which are never changed here. */
  readonly ours: readonly string[];
  /** Whether this run has created the cluster, so that no application depends on its users yet. @default false */
  readonly isNew?: boolean;
}

/** The state of the users, and whether this run has created the cluster. */
type Found = ClientsState & { readonly isNew: boolean };

const NO_ACCESS: ClientAccess = { isRoot: false, permissions: [] };

/** The longest password that etcd accepts: https://pkg.go.dev/golang.org/x/crypto/bcrypt#GenerateFromPassword */
const MAX_PASSWORD_BYTES = 72;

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

  const compared = clients.map((wanted) => compareClient(wanted, { ...state, isNew }));
  return {
    changes: [
      ...removed.map((name) => removal(name, state)),
      ...compared.flatMap(({ change }) => change ?? []),
    ],
    problems: compared.flatMap(({ name, problem }) => (problem === undefined ? [] : { name, ...problem })),
    needCertificates: compared.flatMap(({ name, needsCertificate }) => (needsCertificate ? name : [])),
    undeclared,
  };
}

interface ComparedClient {
  readonly name: string;
  readonly change: ClientChange | undefined;
  readonly problem?: Diagnostic;
  readonly needsCertificate: boolean;
}

function compareClient(wanted: WantedClient, found: Found): ComparedClient {
  const { name, lacksCertificate = false } = wanted;
  const replaces = found.isNew && !found.isAuthEnabled && misfit(wanted, found) !== undefined;
  const state = replaces ? withoutUser(found, name) : found;
  const change = changeOf(wanted, state);

  const notCreated = change?.kind === "create" ? wanted.whyNotCreated : undefined;
  const problem = wanted.problem ?? notCreated ?? misfit(wanted, state) ?? passwordProblem(wanted, state);
  if (problem !== undefined) {
    const onlyRevokes = change?.kind === "update" && !isAny(change.gained);
    // A certificate for an entry that does not fit would make the name unusable.
    return { name, problem, change: onlyRevokes ? change : undefined, needsCertificate: false };
  }

  // A first certificate comes with a new password, which would not be that of an existing user.
  const lacksPassword = wanted.passwordFile !== undefined && wanted.password === undefined;
  const needsCertificate = lacksCertificate && !(lacksPassword && state.users.has(name));
  if (change === undefined || !replaces) return { name, change, needsCertificate };
  return {
    name,
    change: { ...change, kind: "replace", steps: [deleteUser(name), ...change.steps] },
    needsCertificate,
  };
}

export const isAny = ({ isRoot, permissions }: ClientAccess): boolean => isRoot || permissions.length > 0;

/** Whether a change takes access away, or gives back what an administrator has taken away. */
export const needsConsent = ({ kind, lost, steps }: ClientChange): boolean =>
  ["delete", "forget", "recreate"].includes(kind) ||
  isAny(lost) ||
  steps.some((step) => step.kind === "password");

/** Whether a client may have a watch on keys that it can no longer read after a change. */
export const endsReading = ({ wanted, lost }: ClientChange): boolean =>
  wanted === undefined || lost.permissions.some(({ canRead }) => canRead);

function withoutUser(state: Found, name: string): Found {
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
});

/** Returns the temporary roles that a killed run has left for a client: see apply.ts. */
function bridgesOf(name: string, { roles }: ClientsState): string[] {
  const prefix = `${roleOfClient(name)}:`;
  return [...roles.keys()].filter((role) => role.startsWith(prefix));
}

/** Returns why a client's user has the wrong kind of login. etcd can neither add nor remove a password. */
function misfit(
  { name, passwordFile, lacksCertificate, hasOwnCertificate }: WantedClient,
  state: ClientsState,
): Diagnostic | undefined {
  const login = state.users.has(name) ? state.logins?.get(name) : undefined;
  if (login === undefined || (login === "no-password") === (passwordFile === undefined)) return undefined;

  const [message, edit] =
    passwordFile === undefined
      ? ["its user has a password, and etcd cannot remove it", "set"]
      : ["its user has no password, and etcd cannot add one", "remove"];
  if (hasOwnCertificate === true) {
    const remove = `\`${etcdctlCommand("user delete", name)}\``;
    return {
      message,
      remedy: `if it logs in with its certificate, run ${remove}, then ${quotedCommand("up")}`,
    };
  }

  // An existing certificate fits the entry as it is, so a change of `password` would be refused too.
  const alternative = lacksCertificate === true ? `, or ${edit} password: true` : "";
  return { message, remedy: `declare the client under a new name${alternative}` };
}

function passwordProblem(wanted: WantedClient, state: Found): Diagnostic | undefined {
  const { name, passwordFile, password, getsPassword = false } = wanted;
  if (passwordFile === undefined) return undefined;
  const up = quotedCommand("up");
  const remedy = `copy the client's password to that file, e.g. from the machine that created its certificate, or declare the client under a new name; then run ${up}`;
  const exists = state.users.has(name);

  if (password === undefined) {
    // Before authentication is enabled, any client could have set the password, so it must not go untested.
    const isNeeded = exists ? !state.isAuthEnabled && state.logins !== undefined : !getsPassword;
    return isNeeded ? { message: `${passwordFile} not found, but its user needs it`, remedy } : undefined;
  }
  if ((!exists || setsPassword(name, state)) && Buffer.byteLength(password) > MAX_PASSWORD_BYTES) {
    return {
      message: `the password in ${passwordFile} is longer than etcd's limit of ${MAX_PASSWORD_BYTES} bytes`,
      remedy: `put a shorter one in that file, and run ${up}`,
    };
  }

  const isRejected = exists && state.isAuthEnabled && state.logins?.get(name) === "rejected";
  return isRejected ? { message: `the password in ${passwordFile} does not log in`, remedy } : undefined;
}

/**
 * Whether a user gets the password from its file, because any client could have set the present one, and no login can
 * test it. A user that is already declared keeps its password, which the check tests once authentication is on.
 */
function setsPassword(name: string, { isAuthEnabled, isNew, users, roles, logins }: Found): boolean {
  const hasUntestedPassword = !isAuthEnabled && users.has(name) && logins?.get(name) === "rejected";
  return hasUntestedPassword && (isNew || !roles.has(roleOfClient(name)));
}

function changeOf(wanted: WantedClient, state: Found): ClientChange | undefined {
  const { name } = wanted;
  const steps = stepsFor(wanted, state);
  if (steps.length === 0) return undefined;

  const kind = kindOf(name, state);
  const held = accessOf(state.users.get(name));
  // A deleted user's watches still have the access of its role.
  const former =
    kind === "recreate" ? accessOf({ name, roles: [state.roles.get(roleOfClient(name))!] }) : held;
  return { name, kind, wanted, gained: difference(wanted, held), lost: difference(former, wanted), steps };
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

function stepsFor(wanted: WantedClient, state: Found): AccessStep[] {
  const { name, password } = wanted;
  const role = roleOfClient(name);
  const user = state.users.get(name);
  const holds = (held: string): boolean => user !== undefined && hasRole(user, held);

  // Each change fails the requests of all clients that are under way, even if it has no effect.
  const steps: AccessStep[] = [];
  if (!state.roles.has(role)) steps.push({ user: name, kind: "role", role });
  if (user === undefined) steps.push({ user: name, kind: "user", password });
  if (setsPassword(name, state)) steps.push({ user: name, kind: "password", password: password ?? "" });
  steps.push(...permissionSteps(wanted, state));
  if (!holds(role)) steps.push({ user: name, kind: "user-role", role });
  if (wanted.isRoot && !holds(ROOT)) steps.push({ user: name, kind: "user-role", role: ROOT });
  return [...steps, ...otherRoleSteps(wanted, state)];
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
    // A role with the user's name would otherwise give its old access to a later user of this name.
    const isOwn =
      role === name && [...state.users.values()].filter((user) => hasRole(user, role)).length === 1;
    return isOwn ? deleteRole(name, role) : { user: name, kind: "revoke-role", role };
  });
  return [...steps, ...bridges.map((role) => deleteRole(name, role))];
}
