/** Plans and applies the key `clients` of the definition, for `up`, `roll`, `restore` and a deploy. */
import { applyClientChanges } from "../access/apply";
import { describeChange } from "../access/client-words";
import { readClients, withLogins, type ClientsState, type WantedClient } from "../access/clients";
import {
  compareClients,
  needsConsent,
  type ClientChange,
  type ClientComparison,
  type ClientProblem,
} from "../access/compare-clients";
import { isAuthEnabled, type Login } from "../access/users";
import { managedUsers } from "../changes/member-users";
import { untilAccepted } from "../changes/membership";
import type { ClusterClient, MemberClient } from "../client";
import type { Cluster } from "../cluster/cluster";
import { TRAITS } from "../cluster/traits";
import { counted } from "../common/messages";
import type { Progress } from "../common/print";
import { ensureClientCertificates } from "../project/certificates";
import { wantedClients } from "./wanted-clients";
import { applyQuestion, type Io } from "../project/io";
import { PasswordFinder } from "./passwords";

export interface ClientsRequest {
  /** Whether this run has created the cluster. */
  readonly isNew: boolean;
  /** Whether the plan may count on the passwords that come with new certificates. @default false */
  readonly isPreview?: boolean;
  /** The finder of an earlier plan, which saves a second download of the database. @default - a new one */
  readonly passwords?: PasswordFinder;
}

export interface ClientsPlan extends ClientComparison {
  /** The users that were compared. */
  readonly found: ClientsState;
  /** Whether `up` and `roll` ask before a change. */
  readonly asksBefore: (change: ClientChange) => boolean;
}

/** Checks the changes of clients before they are applied, and throws to stop them. */
export type Review = (plan: ClientsPlan) => Promise<void>;

/**
 * Compares the users with the definition's `clients`.
 *
 * @throws EndpointProblem
 */
export async function planClients(
  client: ClusterClient,
  cluster: Cluster,
  request: ClientsRequest,
  progress: Progress,
): Promise<ClientsPlan & { readonly member: MemberClient }> {
  const { isNew, isPreview, passwords = new PasswordFinder(progress) } = request;
  const wanted = wantedClients(cluster, isPreview);
  // Many users take so long to read that a hedged request would reach every member.
  const { member } = await client.hedged(isAuthEnabled, progress);

  const found = await readClients(member);
  const options = { ours: managedUsers(cluster), isNew };
  const common = {
    member,
    found,
    asksBefore: consentRule(cluster, found, isNew),
  };
  if (!found.isAuthEnabled) {
    const state = await withStoredPasswords(member, found, wanted, passwords);
    return { ...common, ...compareClients(wanted, state, options) };
  }

  // A login takes 80 ms, so the others are left to the check.
  const { changes, needCertificates } = compareClients(wanted, found, options);
  const affected = new Set([...changes.map(({ name }) => name), ...needCertificates]);
  const tested = wanted.filter(({ name }) => affected.has(name));
  return { ...common, ...compareClients(wanted, await withLogins(member, found, tested), options) };
}

/** Returns the plan for a cluster that does not exist yet. */
export function planFirstClients(cluster: Cluster): ClientsPlan {
  const empty = { isAuthEnabled: false, users: new Map(), roles: new Map() };
  const comparison = compareClients(wantedClients(cluster, true), empty, { ours: [] });
  return { ...comparison, found: empty, asksBefore: consentRule(cluster, empty, true) };
}

function consentRule(
  { target }: Cluster,
  { isAuthEnabled }: ClientsState,
  isNew: boolean,
): ClientsPlan["asksBefore"] {
  if (isAuthEnabled) return (change) => TRAITS[target].asks || needsConsent(change);
  // Every client has full access so far, and a question must not keep a new cluster open.
  return (change) => !isNew && needsConsent(change);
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

/**
 * Gives each declared client its certificate and exactly its access, and deletes the users of deleted entries. A client
 * that has a problem gains nothing. Safe to repeat after an interruption.
 *
 * @returns the problems
 * @throws {ExternalError} if the members reject a request
 */
export async function applyClients(
  client: ClusterClient,
  cluster: Cluster,
  request: ClientsRequest & { readonly review: Review },
  progress: Progress,
): Promise<readonly ClientProblem[]> {
  const { isNew, review, passwords = new PasswordFinder(progress) } = request;
  const planFor = (isPreview: boolean) =>
    planClients(client, cluster, { isNew, isPreview, passwords }, progress);
  // No user of a new cluster has a password that counts.
  if (isNew) await ensureClientCertificates(cluster, {}, progress);

  return untilAccepted({ purpose: "update the users of the clients" }, progress.signal, async () => {
    let plan = await planFor(!isNew);
    if (!isNew && plan.needCertificates.length > 0) {
      await ensureClientCertificates(cluster, { names: plan.needCertificates }, progress);
      plan = await planFor(false);
    }

    const { member, changes, problems } = plan;
    if (changes.length === 0) return problems;

    await review(plan);
    await applyClientChanges(member, changes, progress);
    progress.onLine(`updated ${counted(changes.length, "client")}`);
    return problems;
  });
}

/**
 * Returns a review that prints the changes that the user has not seen, and asks for those that need consent.
 *
 * @param io has no `ask` if the user has already agreed to all changes, such as by approving Terraform's plan
 * @param agreed the lines of a plan that the user has seen and agreed to
 */
export function reviewChanges(
  cluster: Cluster,
  io: Progress & Partial<Pick<Io, "ask">>,
  agreed: readonly string[] = [],
): Review {
  const shown = new Set(agreed);
  return async ({ changes, asksBefore }) => {
    const unseen = changes.filter((change) => !shown.has(describeChange(change)));
    const lines = unseen.map(describeChange);
    lines.forEach((line) => io.onLine(line));

    if (unseen.some(asksBefore)) await io.ask?.(applyQuestion(cluster));
    lines.forEach((line) => shown.add(line));
  };
}
