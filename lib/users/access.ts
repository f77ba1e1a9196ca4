/** Makes etcd match the keys `clients` and `auth`. This is the only way for `up`, `roll`, a deploy and a restore. */
import { applyClientChanges } from "../access/apply";
import { describeChange } from "../access/client-words";
import { endsReading, needsConsent, type ClientChange } from "../access/compare-clients";
import { isAuthEnabled } from "../access/users";
import { untilAccepted } from "../changes/membership";
import type { ClusterClient, MemberClient } from "../client";
import { hasOwnCertificates, type Cluster } from "../cluster/cluster";
import { labelOf, TRAITS } from "../cluster/traits";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { counted } from "../common/messages";
import type { Progress } from "../common/print";
import { ensureClientCertificates } from "../project/certificates";
import { applyQuestion, type Io } from "../project/io";
import { applyAuth, planAuth, type AuthPlan } from "./authentication";
import { planClients, type ClientsPlan } from "./clients";
import {
  refuseOtherServedNames,
  refuseUnfitFiles,
  refuseUnfitOperator,
  type TlsFileReader,
} from "./own-certificates";
import { PasswordFinder } from "./passwords";

export interface AccessRequest {
  /**
   * The command. Only a `change`, which is `up` or `roll`, can ask. The approval of a deploy or a restore covers the
   * clients, but neither a lockout nor disabling authentication.
   */
  readonly occasion: "change" | "deploy" | "restore";
  /** Whether this run has created the cluster. No application depends on it yet, so nothing may keep it open. */
  readonly isNew: boolean;
  /** The finder of an earlier plan, which saves a second download of the database. @default - a new one */
  readonly passwords?: PasswordFinder;
  readonly readTlsFiles?: TlsFileReader | undefined;
}

export interface AccessPlan {
  readonly member: MemberClient;
  /** Undefined without the key `clients`. */
  readonly clients: ClientsPlan | undefined;
  /** Undefined if this run leaves authentication and the administrators as they are. */
  readonly auth: AuthPlan | undefined;
  /** The changes of clients for which `up` and `roll` ask. */
  readonly needConsent: readonly ClientChange[];
  /** The change after which open watches must end; undefined if there is none. */
  readonly endsWatchesAfter: "enabling authentication" | "taking access away" | undefined;
}

/**
 * Compares etcd's users with the definition, and changes nothing.
 *
 * @param mayIssue whether the plan may count on certificates that do not exist yet
 * @throws {UsageError} if an application could get the role root, or bypass its permissions
 * @throws EndpointProblem
 */
export async function planAccess(
  client: ClusterClient,
  cluster: Cluster,
  request: AccessRequest,
  progress: Progress,
  mayIssue = true,
): Promise<AccessPlan> {
  const { isNew, passwords = new PasswordFinder(progress) } = request;
  // Many users take so long to read that a hedged request would reach every member.
  const { member, value: isEnabled } = await client.hedged(isAuthEnabled, progress);
  if (hasOwnCertificates(cluster)) refuseUnfitOperator(cluster, isEnabled);

  const clients = cluster.clients && (await planClients(member, cluster, { isNew, mayIssue, passwords }));
  const auth = plansAuth(cluster, request, isEnabled)
    ? await planAuth(member, cluster, { isNew, clients, passwords })
    : undefined;

  const enables = auth?.switches === true && !isEnabled;
  if (auth !== undefined && hasOwnCertificates(cluster)) await checkMembers(client, cluster, request, auth);

  const changes = clients?.changes ?? [];
  const asksForAll = isEnabled && TRAITS[cluster.target].asks;
  // A question must not keep a new cluster open.
  const needConsent = isNew && !isEnabled ? [] : changes.filter((one) => asksForAll || needsConsent(one));

  const takesAway = isEnabled && changes.some(endsReading) ? "taking access away" : undefined;
  const endsWatchesAfter = enables ? "enabling authentication" : takesAway;
  return { member, clients, auth, needConsent, endsWatchesAfter };
}

/** Checks the user's own certificates before the members become administrators, or authentication is enabled. */
async function checkMembers(
  client: ClusterClient,
  cluster: Cluster,
  { readTlsFiles }: AccessRequest,
  { administrators, switches }: AuthPlan,
): Promise<void> {
  if (switches && cluster.auth === true) {
    const stillOpen = `until you then run ${quotedCommand("roll")}, every client can read and write all keys`;
    await refuseOtherServedNames(client, cluster, stillOpen);
    await refuseUnfitFiles(cluster, readTlsFiles);
  } else if (administrators.length > 0) {
    await refuseOtherServedNames(client, cluster);
  }
}

function plansAuth({ auth }: Cluster, { occasion }: AccessRequest, isEnabled: boolean): boolean {
  if (auth !== true) return auth === false && occasion === "change";
  // After a deploy, `roll` adds the new members, and with them their users.
  return occasion !== "deploy" || !isEnabled;
}

/** Returns what a plan prints. */
export function linesOf({ clients, auth }: Pick<AccessPlan, "clients" | "auth">): string[] {
  return [
    ...(clients?.changes ?? []).map(describeChange),
    ...(auth?.summary ?? []),
    ...(auth?.concerns ?? []),
  ];
}

/**
 * Gives each declared client its certificate and exactly its access, deletes the users of deleted entries, and then
 * enables or disables authentication. A client that has a problem gains nothing. Safe to repeat after an interruption.
 *
 * @param request.agreed the lines of a plan that the user has agreed to. Others are printed, and may need consent.
 * @returns the plan that was applied
 * @throws {UsageError} like {@link planAccess}, or if the user declines
 * @throws {ExternalError} if the members reject a request, or a lockout needs consent that this run cannot get
 */
export async function applyAccess(
  client: ClusterClient,
  cluster: Cluster,
  { agreed = [], ...given }: AccessRequest & { readonly agreed?: readonly string[] },
  io: Progress & Partial<Pick<Io, "ask">>,
): Promise<AccessPlan> {
  const request = { passwords: new PasswordFinder(io), ...given };
  const ask = request.occasion === "change" ? io.ask : undefined;
  const shown = new Set(agreed);
  let endsWatchesAfter: AccessPlan["endsWatchesAfter"];
  // No user of a new cluster has a password that counts.
  if (request.isNew) await ensureClientCertificates(cluster, {}, io);

  return untilAccepted({ purpose: "update the users" }, io.signal, async () => {
    const plan = await planWithCertificates(client, cluster, request, io);
    const { member, clients, auth } = plan;
    const isLockout = !request.isNew && auth !== undefined && auth.concerns.length > 0;

    const needConsent = [...plan.needConsent.map(describeChange), ...(isLockout ? auth.concerns : [])];
    unseenLines(plan, shown).forEach((line) => io.onLine(line));
    if (needConsent.some((line) => !shown.has(line))) await ask?.(applyQuestion(cluster));
    linesOf(plan).forEach((line) => shown.add(line));
    // A retry may find nothing left to do.
    endsWatchesAfter ??= plan.endsWatchesAfter;

    if (clients !== undefined && clients.changes.length > 0) {
      await applyClientChanges(member, clients.changes, io);
      io.onLine(`updated ${counted(clients.changes.length, "client")}`);
    }

    if (isLockout && ask === undefined) throw consentError(cluster);
    if (auth !== undefined) await applyAuth(member, cluster, auth, request.passwords, io);
    return { ...plan, endsWatchesAfter };
  });
}

/** Creates the certificates that the plan needs. Only the plan shows whether a new password would fit the user. */
async function planWithCertificates(
  client: ClusterClient,
  cluster: Cluster,
  request: AccessRequest,
  progress: Progress,
): Promise<AccessPlan> {
  const plan = await planAccess(client, cluster, request, progress, !request.isNew);
  const names = plan.clients?.needCertificates ?? [];
  if (request.isNew || names.length === 0) return plan;

  await ensureClientCertificates(cluster, { names }, progress);
  return planAccess(client, cluster, request, progress, false);
}

/** Returns the lines to print before a change. The concerns form a table, so they are printed together. */
function unseenLines({ clients, auth }: AccessPlan, shown: ReadonlySet<string>): string[] {
  const isUnseen = (line: string): boolean => !shown.has(line);
  const ofClients = linesOf({ clients, auth: undefined }).filter(isUnseen);
  return auth?.concerns.some(isUnseen) === true
    ? [...ofClients, ...auth.summary, ...auth.concerns]
    : ofClients;
}

const consentError = (cluster: Cluster): ExternalError =>
  new ExternalError(
    `authentication is still off in ${labelOf(cluster)}: enabling it needs your confirmation`,
    {
      remedy: `to review and enable it, run ${quotedCommand("roll")}\nto leave the cluster open, set auth: ${cluster.clients ? "keep" : "false"}`,
    },
  );
