/** Compares the members' data before steps copy or discard any of it. */
import type { ListedMember } from "../client/member-status";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { printNotice } from "../common/print";
import { noMajorityRemedy } from "../verification/checks/same-data";
import { isCostlyToHash } from "../verification/probes/hashes";
import { findByName, isUnavailable, votersOf, type ClusterState } from "./cluster-state";
import { planSteps, isCorrupt, type Step } from "./compare";
import { isUndecided, repairOf, type DataComparison } from "./corruption";
import type { EtcdApi } from "./etcd-api";

export type DataFindings = Pick<ClusterState, "corruption" | "compared" | "provenSound">;

/**
 * Whether a planned change is unsafe until the members' data has been checked for corruption. True for adding,
 * replacing or removing a member, which copies or discards data, and for disarming the CORRUPT alarm.
 */
const choosesData = ({ kind }: Step): boolean => !["create", "start", "restart"].includes(kind);

export const presentVoters = (state: ClusterState): ListedMember[] =>
  votersOf(state.listed).filter(
    ({ name, clientUrls }) => clientUrls.length > 0 && !isUnavailable(name, state),
  );

/**
 * Compares the running members' data hashes, and returns which members were checked and which are corrupt.
 *
 * @returns `{}` if there is no quorum, or if the database is large and `evenIfLarge` is not set
 * @throws {ExternalError} if the comparison is inconclusive, and a planned change could lose the only intact data
 */
export async function inspectData(
  state: ClusterState,
  etcd: EtcdApi,
  { evenIfLarge = false } = {},
): Promise<DataFindings> {
  const isDown = (name: string): boolean =>
    findByName(state.actual, name) !== undefined && isUnavailable(name, state);
  const present = state.listed.filter(({ name, clientUrls }) => clientUrls.length > 0 && !isDown(name));
  if (!state.hasQuorum || present.length === 0) return {};

  // Hashing is expensive, so callers reuse this function's result.
  const comparison = await etcd.compareData(present, { evenIfLarge });
  if (!evenIfLarge && isCostlyToHash(comparison.members)) return {};

  const corruption = repairOf(comparison);
  const steps = planSteps({ ...state, corruption });
  // A member that starts could copy a corrupt leader's data, and form a majority with it. A removed member may have the
  // only intact copy.
  if (steps[0] !== undefined && isUndecided(comparison)) throw undecidedError(steps[0], comparison);

  const isCompared = ({ id }: ListedMember): boolean =>
    comparison.voterIds.length === 1 ||
    comparison.members.some(({ status, hash }) => status.memberId === id && hash !== undefined);
  // A member with a broken disk may have no hash, and must be able to leave.
  const canLeave = ({ name }: ListedMember): boolean =>
    comparison.majority.length > 0 &&
    steps.some(({ kind, member }) => member === name && (kind === "remove" || kind === "replace"));
  const unknown = presentVoters(state).filter((voter) => !isCompared(voter) && !canLeave(voter));
  if (unknown.length > 0) {
    const names = joinAnd(unknown.map(({ name }) => name));
    if (steps.some(choosesData)) throw notComparedError(names);
    // Restarts must stay possible, because they change the settings of compactions.
    if (evenIfLarge) printNotice(`warning: cannot compare the data of ${names}`);
  }

  const compared = present.filter((entry) => !unknown.includes(entry) && !isCorrupt(entry, { corruption }));
  // This is stricter than `compared`, which includes learners and members with an unconfirmed hash.
  const provenSound = present.filter((entry) => isProvenSound(entry, comparison)).map(({ name }) => name);
  return { corruption, compared: compared.map(({ name }) => name), provenSound };
}

/** Whether a member's data is confirmed intact: its data hash matches the majority's, and it has no CORRUPT alarm. */
function isProvenSound({ id }: ListedMember, { majority, sound }: DataComparison): boolean {
  const member = sound.find(({ status }) => status.memberId === id);
  return member?.hash !== undefined && majority.includes(member);
}

/**
 * Creates the error for a member that cannot safely be started, restarted or removed, because the running members have
 * different data and no majority shows which data is correct.
 */
function undecidedError({ kind, member }: Step, { members }: DataComparison): ExternalError {
  const started = kind === "restart" ? "restarted" : "started";
  const message =
    kind === "remove"
      ? `${member} is not removed, because the running members have different data, and it could have the sound copy`
      : `${member} is not ${started}, because the running members have different data, and it could get a corrupt copy`;
  return new ExternalError(message, { remedy: noMajorityRemedy(isCostlyToHash(members)) });
}

export const notComparedError = (names: string): ExternalError =>
  new ExternalError(`cannot compare the data of ${names}, so no data is copied or discarded`, {
    remedy: `run the same command again; it needs the role root, and a pause in compactions. For the cause, see ${quotedCommand("verify --checks same-data --verbose")}`,
  });
