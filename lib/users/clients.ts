/** Plans the key `clients` of the definition. */
import { readClients, withLogins, type ClientsState, type WantedClient } from "../access/clients";
import { compareClients, type ClientComparison } from "../access/compare-clients";
import type { Login } from "../access/users";
import type { MemberClient } from "../client";
import type { Cluster } from "../cluster/cluster";
import { administratorsOf } from "./administrators";
import type { PasswordFinder } from "./passwords";
import { wantedClients } from "./wanted-clients";

interface ClientsRequest {
  /** Whether this run has created the cluster. */
  readonly isNew: boolean;
  /** Whether the plan may count on certificates that do not exist yet. */
  readonly mayIssue: boolean;
  readonly passwords: PasswordFinder;
}

export interface ClientsPlan extends ClientComparison {
  /** The users that were compared. */
  readonly found: ClientsState;
}

/**
 * Compares the users with the definition's `clients`.
 *
 * @throws EndpointProblem
 */
export async function planClients(
  member: MemberClient,
  cluster: Cluster,
  { isNew, mayIssue, passwords }: ClientsRequest,
): Promise<ClientsPlan> {
  const wanted = wantedClients(cluster, mayIssue);
  const found = await readClients(member);
  const options = { ours: administratorsOf(cluster).names, isNew };
  if (!found.isAuthEnabled) {
    // Passwords take a snapshot to read, and have no effect while authentication stays off.
    const state = cluster.auth === true ? await withStoredPasswords(member, found, wanted, passwords) : found;
    return { found, ...compareClients(wanted, state, options) };
  }

  // A login takes 80 ms, so the others are left to the check.
  const { changes, needCertificates } = compareClients(wanted, found, options);
  const affected = new Set([...changes.map(({ name }) => name), ...needCertificates]);
  const tested = wanted.filter(({ name }) => affected.has(name));
  return { found, ...compareClients(wanted, await withLogins(member, found, tested), options) };
}

/** Returns the plan for a cluster that does not exist yet. */
export function planFirstClients(cluster: Cluster): ClientsPlan {
  const found = { isAuthEnabled: false, users: new Map(), roles: new Map() };
  return { found, ...compareClients(wantedClients(cluster), found, { ours: [] }) };
}

async function withStoredPasswords(
  member: MemberClient,
  state: ClientsState,
  wanted: readonly WantedClient[],
  passwords: PasswordFinder,
): Promise<ClientsState> {
  const names = wanted.map(({ name }) => name).filter((name) => state.users.has(name));
  const withPassword = await passwords.find(member, names);
  const loginOf = (name: string): Login => (withPassword.includes(name) ? "rejected" : "no-password");
  return { ...state, logins: new Map(names.map((name) => [name, loginOf(name)])) };
}
