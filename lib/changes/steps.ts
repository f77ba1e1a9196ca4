/**
 * Carries out the steps of a cluster change, such as adding a member. The command can be killed at any point, so each
 * step must be safe to run again.
 */
import type { ListedMember } from "../client/member-status";
import { failureTolerance, initialCluster, quorum } from "../cluster/cluster";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { pollUntil } from "../common/poll";
import { noMajorityRemedy } from "../verification/checks/same-data";
import { isCostlyToHash } from "../verification/probes/hashes";
import { hasUnknownLog, isBlocked, repairsOfListed, requireUnblocked } from "./blocked";
import { findByName, isUnavailable, isUnreachable, votersOf, type ClusterState } from "./cluster-state";
import { isCorrupt, isWanted, type Step } from "./compare";
import { notComparedError } from "./data-guard";
import type { WaitOptions } from "./health";
import { handOver, type Handover } from "./leadership";
import {
  LostDataError,
  RemovedMemberError,
  StateChangedError,
  type DamagedDataError,
  type Machines,
  type StartOptions,
} from "./machines";
import { hasNeverRun, remainingData } from "./remaining-data";
import { WAIT_LONGER } from "./time-limit";

export interface StepContext extends WaitOptions, Pick<StartOptions, "withAllOthers"> {
  readonly state: ClusterState;
  readonly machines: Machines;
  /**
   * Checks for corruption by comparing the voting members' data hashes. Does nothing if this command has already
   * compared them. It is needed because the regular health check skips the hashes of large databases.
   *
   * @throws {ExternalError} if a member's data is corrupt
   * @throws {StateChangedError} if the comparison ran and passed. The cluster may have changed in the minutes that this
   * can take, so the caller must plan its steps again.
   */
  readonly requireCompared: () => Promise<void>;
}

const POLL_MS = 100;

export function noQuorum(state: ClusterState): ExternalError {
  const lines = [
    ...repairsOfListed(state),
    `see ${quotedCommand("verify")}; members that still run must be in the definition until the quorum is back`,
    WAIT_LONGER,
  ];
  if (!hasNeverRun(state)) {
    lines.push(
      ...remainingData(state),
      `if most members are lost, remove them from the definition, and run ${quotedCommand("restore")}`,
    );
  }
  return new ExternalError("the members have no quorum, so they cannot be changed", {
    remedy: lines.join("\n"),
  });
}

/** Creates the error for too many members whose data seems damaged. etcd also panics for other reasons. */
export const tooManyDamaged = (message: string, cause?: unknown): LostDataError =>
  new LostDataError(message, {
    remedy: `see ${quotedCommand("logs")}; if the cause is not damaged data, fix it, and run the same command again`,
    cause,
  });

/** Polls the cluster's state until `isReached` returns true. Returns false after a timeout. */
export function untilObserved(
  machines: Machines,
  { signal, timeoutMs }: WaitOptions,
  isReached: (state: ClusterState) => boolean,
): Promise<boolean> {
  return pollUntil(async () => isReached(await machines.observe()), {
    signal,
    timeoutMs,
    intervalMs: POLL_MS,
  });
}

export function carryOut(step: Step, context: StepContext): Promise<void> {
  return { create, start, restart, add, remove, replace: remove, disarm }[step.kind](step, context);
}

/**
 * Stops a new member and moves its data aside, if a failed first deploy started it with a different
 * `--initial-cluster`. That data belongs to a different cluster, so call this before starting any new member.
 */
export async function discardFirstAttempt(
  { kind, member }: Step,
  { state, machines }: StepContext,
): Promise<void> {
  const machine = findByName(state.actual, member);
  if (kind !== "create" || machine?.data !== "kept") return;
  if (machine.initialCluster !== initialCluster(state.wanted)) await stopAndSetAside(member, machines);
}

const create = (step: Step, { machines, timeoutMs }: StepContext): Promise<void> =>
  machines.start(step, { timeoutMs });

async function start(step: Step, context: StepContext): Promise<void> {
  const { state, machines, withAllOthers = false, timeoutMs, signal, onLine } = context;
  try {
    await machines.start(step, { withAllOthers, timeoutMs });
  } catch (error) {
    if (!(error instanceof ExternalError) || signal.aborted) throw error;
    // A member that leaves is only started in case the others need it. A removed one joins again if they do not.
    const isNeeded = isWanted(step.member, state);
    if (isNeeded && !(error instanceof RemovedMemberError)) {
      // An unknown log only counts once the others have a quorum. The run then names the member at its end.
      const isConfirmed = (now: ClusterState): boolean => isBlocked(step.member, now);
      if (hasUnknownLog(step.member, state) && (await untilObserved(machines, context, isConfirmed))) return;
      throw error;
    }
    onLine(error.message);
    if (isNeeded && !(await untilObserved(machines, context, (now) => now.hasQuorum))) throw noQuorum(state);
  }
}

/**
 * Moves aside the damaged data of a member that cannot start, so that the member can rejoin with a fresh copy.
 *
 * @throws {LostDataError} if the remaining voters are too few for a quorum
 */
export async function setDamagedDataAside(
  name: string,
  error: DamagedDataError,
  context: StepContext,
): Promise<void> {
  const { machines, onLine } = context;
  const { listed, actual } = await machines.observe();
  const others = votersOf(othersThan(name, listed));
  const needed = quorum(votersOf(listed).length);
  if (others.length < needed) throw tooManyDamaged(error.message, error);

  // If it was the leader, the others may still be electing a new one.
  const canElect = actual.filter(({ isRunning }) => isRunning).length >= needed;
  if (!canElect || !(await untilObserved(machines, context, ({ hasQuorum }) => hasQuorum))) {
    // A blocked member may have the vote that is missing, even if it leaves.
    requireUnblocked(context.state);
    if (repairsOfListed(context.state).length === 0) throw error;
    onLine(error.message);
    throw noQuorum(context.state);
  }

  if (hasUnknownLog(name, await machines.observe())) return;

  // An intact member fails etcd's initial corruption check too if one of its peers is corrupt.
  if (!areKnownToAgree(others, context.state)) await requireSameData(name, machines);
  onLine(error.message);
  await machines.setDataAside(name);
}

/** Whether `members` are already known to have the same data, from a comparison of their hashes in this run. */
const areKnownToAgree = (
  members: readonly ListedMember[],
  { compared = [], statuses = [] }: ClusterState,
): boolean =>
  members.every(({ name }) => compared.includes(name)) &&
  // A comparison across etcd releases proves nothing, because their hashes may differ for the same data.
  statuses.every(({ version }) => version === statuses[0]!.version);

/** Compares the data hashes of the members other than `name`, and throws unless a quorum has the same hash. */
async function requireSameData(name: string, machines: Machines): Promise<void> {
  const others = othersThan(name, (await machines.observe()).listed);
  const { differ, majority, members } = await machines.etcd.compareData(others, { evenIfLarge: true });
  if (differ && majority.length === 0) {
    throw new ExternalError(`${name} cannot start, and the others have different data`, {
      remedy: noMajorityRemedy(isCostlyToHash(members)),
    });
  }
  if (majority.length === 0) throw notComparedError(`the members other than ${name}`);
}

async function restart(step: Step, context: StepContext): Promise<void> {
  const { state, machines, withAllOthers = false, timeoutMs } = context;
  const { member: name } = step;
  if (state.mustRestartTogether !== true) {
    await refuseUnstartedVoter(name, context);
    await untilOthersHealthy(name, context);
  }
  await machines.stop(name);
  await machines.start(step, { withAllOthers, isProvenSound: state.provenSound?.includes(name), timeoutMs });
}

async function add(step: Step, context: StepContext): Promise<void> {
  const { state, machines, timeoutMs, onLine } = context;
  const { member: name } = step;
  const peerUrl = peerUrlOf(name, state);
  const others = othersThan(name, state.listed);

  if (machines.untilJoined !== undefined) await machines.untilJoined(step, timeoutMs);
  else if (findByName(state.listed, name) === undefined) {
    await untilOthersHealthy(name, context);
    // A learner gets entries before it publishes its name. Without them, it would panic under the same ID.
    const earlier = entryOf(peerUrl, state);
    if (earlier?.isLearner === true && earlier.name === "") await machines.etcd.remove(others, earlier);
    await stopAndSetAside(name, machines);
    await machines.start(step, {
      existingCluster: await machines.etcd.addLearner(others, { name, peerUrl }),
      timeoutMs,
    });
  }

  const entry = (await machines.observe()).listed.find(({ peerUrls }) => peerUrls.includes(peerUrl));
  if (entry?.isLearner !== true) return;
  await machines.etcd.promote(others, { ...entry, name }, timeoutMs, async () => {
    if (isUnavailable(name, await machines.observe())) throw new StateChangedError();
  });
  onLine(`${name}: promoted to a voting member`);
}

async function remove({ member: name }: Step, context: StepContext): Promise<void> {
  const { state, machines, onLine } = context;
  const entry = entryOf(name, state);
  if (entry !== undefined) {
    // While it still runs, its vote counts for its own removal.
    if (isUnavailable(name, state)) await context.requireCompared();
    else await untilOthersHealthy(name, context);

    // If the run is killed, the next one must not count on its vote.
    const asLearner = { ...entry, isLearner: true };
    await machines.save(state.listed.map((other) => (other === entry ? asLearner : other)));
    await machines.etcd.remove(othersThan(name, state.listed), entry);
    onLine(`${name}: removed from the member list`);
    await machines.stop(name);

    // While the saved member list has it, a start without a quorum may need its data.
    const isSaved = ({ hasQuorum, listed }: ClusterState): boolean =>
      hasQuorum && !listed.some(({ id }) => id === entry.id);
    if (!(await untilObserved(machines, context, isSaved))) throw noQuorum(state);
  }

  await stopAndSetAside(name, machines);
}

async function disarm(_: Step, { state, machines, onLine }: StepContext): Promise<void> {
  await machines.etcd.disarm(state.listed, state.corruption?.alarms ?? []);
  onLine("disarmed the alarm CORRUPT");
}

async function stopAndSetAside(name: string, machines: Machines): Promise<void> {
  await machines.stop(name);
  await machines.setDataAside(name);
}

/** Finds a member in etcd's member list. `name` can be a peer URL, because a member has no name until it starts. */
const entryOf = (name: string, { listed }: ClusterState): ListedMember | undefined =>
  listed.find((entry) => entry.name === name || entry.peerUrls.includes(name));

const peerUrlOf = (name: string, { wanted }: ClusterState): string => findByName(wanted, name)?.peerUrl ?? "";

const othersThan = (name: string, listed: readonly ListedMember[]): ListedMember[] =>
  listed.filter((entry) => entry.name !== name);

/**
 * Refuses to restart `memberName` if the quorum would then depend on a voter that was added but has never started. The
 * health check misses such a voter, because it has no client URL yet.
 */
async function refuseUnstartedVoter(memberName: string, context: StepContext): Promise<void> {
  const voters = votersOf(context.state.listed);
  const unstarted = othersThan(memberName, voters).filter(({ clientUrls }) => clientUrls.length === 0);
  const [first] = unstarted;
  if (first === undefined || unstarted.length < failureTolerance(voters.length)) return;

  // One that was added by hand has no name. This run may have just started any other.
  const hasJoined = (now: ClusterState): boolean => entryOf(first.name, now)?.clientUrls[0] !== undefined;
  if (first.name !== "" && (await untilObserved(context.machines, context, hasJoined))) {
    throw new StateChangedError();
  }

  throw new ExternalError(
    `${memberName} is not restarted, because the cluster would lose its quorum: the member at ${first.peerUrls.join()} has never joined`,
    {
      remedy: `start that member and let it reach its peers, or remove it with ${quotedCommand(`etcdctl member remove ${first.id}`)}`,
    },
  );
}

/**
 * Waits until the voting members other than `name` are healthy, so that `name` can be stopped or added safely. If
 * `name` is the leader, also tries to transfer its leadership.
 */
async function untilOthersHealthy(name: string, context: StepContext): Promise<void> {
  const { state, machines, timeoutMs, requireCompared, onLine } = context;
  const others = votersOf(othersThan(name, state.listed)).filter(
    // The wait leaves out voters that have never started, are corrupt or are unreachable.
    (voter) => voter.clientUrls.length > 0 && !isCorrupt(voter, state) && !isUnreachable(voter.name, state),
  );
  const [next] = others;
  if (next === undefined) return;

  const onUnhealthy = async (): Promise<void> => {
    const now = await machines.observe();
    const stopped = now.actual.filter(({ isRunning }) => !isRunning);
    const hasStopped = state.actual.some((before) => before.isRunning && findByName(stopped, before.name));
    // The others cannot become healthy without the vote of this member, whose disk may hang.
    const isVoteMissing = !now.hasQuorum && others.length < quorum(votersOf(state.listed).length);
    if (hasStopped || isVoteMissing) throw new StateChangedError();
  };
  const isRepair = state.corruption !== undefined;
  const untilHealthy: Handover["untilHealthy"] = (options) =>
    machines.etcd.untilHealthy(others, { ...options, isRepair, onUnhealthy });

  const problem = `the other members are not healthy, so ${name} is not changed`;
  // This wait keeps the step from making a second member unavailable.
  const [status] = await untilHealthy({ timeoutMs, problem });
  await requireCompared();

  const leader = state.listed.find(({ id }) => id === status?.leaderId);
  if (leader?.name !== name) return;
  const moveLeader = (to: ListedMember): Promise<void> => machines.etcd.moveLeader([leader, next], to);
  const failure = await handOver({ leader, next, moveLeader, untilHealthy, onLine });
  // The move may have failed because `next` hangs. If the others are healthy, they elect a leader when this one stops.
  if (failure !== undefined) await untilHealthy({ timeoutMs, problem });
}
