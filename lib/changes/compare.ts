/** Compares the definition (`wanted`) with the machines (`actual`) and with etcd's member list (`listed`). */
import type { ListedMember } from "../client/member-status";
import { failureTolerance, initialCluster } from "../cluster/cluster";
import { USER_DATA } from "../cluster/settings/named";
import {
  findByName,
  isUnavailable,
  isUnreachable,
  votersOf,
  type ClusterState,
  type WantedMember,
} from "./cluster-state";

/**
 * The kinds of step in a plan that changes a cluster's members.
 *
 * - `create`: start a member for the first time, as part of a new cluster
 * - `start`: start a member with its existing data
 * - `replace`: remove a member with lost or corrupt data from the member list; an `add` step then adds it again
 * - `disarm`: clear the CORRUPT alarm, after the corrupt members have left
 * - `add`: add a member as a learner, and promote it once it has caught up
 * - `restart`: restart a member with the settings from the cluster definition
 * - `remove`: remove a member from the member list, then stop it
 */
export type StepKind = "create" | "start" | "replace" | "disarm" | "add" | "restart" | "remove";

/** One planned action on one member, such as adding, restarting or removing it. */
export interface Step {
  readonly kind: StepKind;
  // For the removal of a member that never started, and so has no name, this is its peer URL. For the step that disarms
  // etcd's CORRUPT alarm, it is "alarm CORRUPT".
  /** What this step acts on: normally a member's name, such as `etcd-1`. */
  readonly member: string;
  /** Why the step is needed, as shown to the user. */
  readonly reason: string;
}

export const describeStep = ({ member, kind, reason }: Step): string => `${member}: ${kind}, ${reason}`;

/** Returns the steps that make the members match the definition, in a safe order. This is a pure function. */
export function planSteps(state: ClusterState): Step[] {
  const steps = [...stepsForWanted(state), ...disarmSteps(state), ...stepsForLeaving(state)];
  return withRestartNotes(steps.toSorted(bySafeOrder(state)), state);
}

interface PlannedStep extends Step {
  readonly isLeader: boolean;
}

/** Returns the next step, such as add, start or restart, for each reachable member in the definition that needs one. */
function stepsForWanted(state: ClusterState): PlannedStep[] {
  return state.wanted.flatMap((member) => {
    if (isUnreachable(member.name, state)) return [];

    const entry = entryOf(member, state);
    const step = state.listed.length === 0 ? createStep(member, state) : updateStep(member, entry, state);
    return step ? { ...step, isLeader: entry !== undefined && entry.id === state.leaderId } : [];
  });
}

/**
 * Plans the first start of a member of a new cluster. Returns undefined if the member is already running with the
 * correct `ETCD_INITIAL_CLUSTER`.
 */
function createStep({ name }: WantedMember, { wanted, actual }: ClusterState): Step | undefined {
  const machine = findByName(actual, name);
  const isWaiting = machine?.isRunning === true && machine.initialCluster === initialCluster(wanted);
  return isWaiting ? undefined : { kind: "create", member: name, reason: "new cluster" };
}

/**
 * Returns the next step for a member of an existing cluster; undefined if it needs none. The first match wins:
 * - `add` if it has not joined yet
 * - `replace` if its data is lost or corrupt
 * - `start` if it is stopped
 * - `add` if it is a learner that should vote, because that step also promotes learners
 * - `restart` if its settings have changed, its machine needs a restart, or the user requested one
 */
function updateStep(
  { name: member, settings }: WantedMember,
  entry: ListedMember | undefined,
  { actual, learners, restart, corruption }: ClusterState,
): Step | undefined {
  if (entry === undefined) return { kind: "add", member, reason: "new member" };
  if (entry.name === "") return { kind: "add", member, reason: "has not started yet" };

  const machine = findByName(actual, member);
  // It may have voted, so it must not start without its data under the same ID.
  if (machine?.data !== "kept") {
    // A member publishes its client URLs at its first start.
    const hasStarted = entry.clientUrls.length > 0 || machine?.data === "lost";
    return { kind: "replace", member, reason: hasStarted ? "has lost its data" : "has no data" };
  }
  if (isCorrupt(entry, { corruption })) return { kind: "replace", member, reason: "its data is corrupt" };

  if (!machine.isRunning) return { kind: "start", member, reason: startReason(machine.settings, settings) };

  const needsVote = entry.isLearner && !learners.includes(member);
  if (needsVote) return { kind: "add", member, reason: "still a learner" };

  const changes = describeChanges(machine.settings, settings);
  if (machine.restartReason !== undefined) changes.push(machine.restartReason);
  if (changes.length === 0 && restart?.has(member) !== true) return undefined;
  return { kind: "restart", member, reason: changes.join(", ") || "as requested" };
}

/** Returns why a stopped member starts. It names no other change than a new release, and only if the old is known. */
function startReason(old: WantedMember["settings"], wanted: WantedMember["settings"]): string {
  const from = old["etcd.release"] ?? "";
  const to = wanted["etcd.release"] ?? "default";
  return /^\d/.test(from) && from !== to ? `not running, etcd.release ${from} → ${to}` : "not running";
}

function disarmSteps({ corruption }: ClusterState): PlannedStep[] {
  if (corruption === undefined || corruption.alarms.length === 0) return [];
  return [
    { kind: "disarm", member: "alarm CORRUPT", reason: "a majority has the same data", isLeader: false },
  ];
}

/**
 * Returns a `remove` step for each member that was deleted from the definition. If that member is stopped and the
 * cluster has no quorum, returns a `start` step instead, because etcd needs a quorum to remove a member.
 */
function stepsForLeaving(state: ClusterState): PlannedStep[] {
  const removal = { kind: "remove", reason: "not in the definition" } as const;

  return state.listed.flatMap((entry) => {
    if (isWantedEntry(entry, state) || state.learners.includes(entry.name)) return [];
    if (isAbandoned(entry, state)) {
      return { ...removal, member: entry.peerUrls[0] ?? entry.id, isLeader: false };
    }

    // A member without one of our machines was added by hand, and stays.
    const machine = findByName(state.actual, entry.name);
    if (machine === undefined) return [];

    const isLeader = entry.id === state.leaderId;
    if (!state.hasQuorum && !machine.isRunning && machine.data === "kept") {
      const reason = "not in the definition, but needed for the quorum until it is removed";
      return { kind: "start", member: entry.name, reason, isLeader };
    }
    return { ...removal, member: entry.name, isLeader };
  });
}

/**
 * Whether an entry in etcd's member list looks left over from an interrupted attempt to add a member. Such an entry has
 * no name, and its peer URL points to one of this cluster's machines.
 */
function isAbandoned(entry: ListedMember, { wanted, actual }: ClusterState): boolean {
  const isOurs =
    actual.some(({ peerUrl = "" }) => entry.peerUrls.includes(peerUrl)) ||
    (entry.isLearner && wanted.some(({ peerUrl }) => isSameHost(peerUrl, entry)));
  return entry.name === "" && isOurs;
}

/** The categories of member changes, in the order in which it is safe to carry them out. */
const STAGES = [
  // Repairs come first, because every other step needs healthy members.
  "create",
  "start",
  "replace unavailable",
  "remove unavailable",
  // A learner has no vote, and keeps others from joining. While it runs, it only leaves if they are healthy.
  "learner leaves",
  // Corrupt members leave before any is added, because a corrupt leader would pass on its data.
  "corrupt",
  "disarm",
  // etcd allows one learner at a time, so the one in the member list is first.
  "add listed",
  // Members are added before a running one stops, so that the quorum does not get smaller with each step.
  "add",
  "replace",
  // A member that runs with deleted files cannot start again, so the quorum must not come to depend on it.
  "remove lost",
  "restart",
  "remove",
] as const;

/** Returns a comparator that sorts planned member changes into a safe order, e.g. repairs before additions. */
function bySafeOrder(state: ClusterState): (a: PlannedStep, b: PlannedStep) => number {
  const rank = (step: Step): number => STAGES.indexOf(stageOf(step, state));
  // Within a stage, the leader's step is last.
  return (a, b) => rank(a) - rank(b) || Number(a.isLeader) - Number(b.isLeader);
}

function stageOf({ kind, member: name }: Step, state: ClusterState): (typeof STAGES)[number] {
  const entries = state.listed.filter((entry) => entry.name === name);
  if (kind === "replace" || kind === "remove") {
    if (isUnavailable(name, state)) return `${kind} unavailable`;
    if (entries.some(({ isLearner }) => isLearner)) return "learner leaves";
  }
  if (entries.some((entry) => isCorrupt(entry, state))) return "corrupt";

  const hasLostData = state.actual.some((machine) => machine.name === name && machine.data === "lost");
  if (kind === "remove" && hasLostData) return "remove lost";

  const isListed = state.wanted.some((member) => member.name === name && entryOf(member, state));
  return kind === "add" && isListed ? "add listed" : kind;
}

/**
 * Returns `steps` with a note added to the `reason` of some restarts: that the cluster is down during the restart, or
 * that the member is the leader and so restarts last.
 */
function withRestartNotes(steps: readonly PlannedStep[], state: ClusterState): Step[] {
  const isOutage = state.mustRestartTogether === true || restartCostsQuorum(state);
  const lastRestart = steps.findLastIndex(({ kind }) => kind === "restart");

  return steps.map(({ kind, member, reason, isLeader }, index) => {
    if (isOutage && kind === "restart") reason += " (the cluster is down during the restart)";
    else if (isLeader && index === lastRestart) reason += " (leader, last)";
    return { kind, member, reason };
  });
}

/**
 * Whether restarting one member would lose the quorum, taking into account the members that the plan adds or removes
 * before the restart.
 */
export function restartCostsQuorum(state: ClusterState): boolean {
  const { wanted, actual, listed, hasQuorum, unreachable = [] } = state;

  // New members have joined by then, unless they have to wait for a machine that is not reachable.
  const isVoter = (member: WantedMember): boolean => entryOf(member, state)?.isLearner === false;
  const wantedVoters = unreachable.length === 0 ? wanted : wanted.filter(isVoter);

  // The others are removed after the restarts, unless they are unavailable or lack sound data.
  const otherVoters = votersOf(listed).filter((entry) => {
    if (isWantedEntry(entry, state) || isCorrupt(entry, state)) return false;
    const machine = findByName(actual, entry.name);
    if (machine === undefined) return true;
    const leavesEarly = machine.data !== "kept" || (hasQuorum && isUnavailable(entry.name, state));
    return !leavesEarly;
  });

  // Each unreachable machine is already one of the failures that the cluster tolerates.
  return failureTolerance(wantedVoters.length + otherVoters.length) <= unreachable.length;
}

export const isCorrupt = ({ id }: ListedMember, { corruption }: Pick<ClusterState, "corruption">): boolean =>
  corruption?.memberIds.includes(id) === true;

export const isWanted = (name: string, { wanted }: ClusterState): boolean =>
  wanted.some((member) => member.name === name);

const isWantedEntry = (entry: ListedMember, state: ClusterState): boolean =>
  state.wanted.some((member) => entryOf(member, state) === entry);

/** Finds a member in etcd's list by name, or else by peer URL, because it has no name there until it has started. */
const entryOf = ({ name, peerUrl }: WantedMember, { listed }: ClusterState): ListedMember | undefined =>
  findByName(listed, name) ?? listed.find((entry) => entry.name === "" && entry.peerUrls.includes(peerUrl));

const isSameHost = (peerUrl: string, { peerUrls }: ListedMember): boolean =>
  peerUrls.some((url) => new URL(url).hostname === new URL(peerUrl).hostname);

/** Describes each changed setting, for example `quotaBackendBytes 2GiB → 4GiB`. */
function describeChanges(old: WantedMember["settings"], wanted: WantedMember["settings"]): string[] {
  const keys = [...Object.keys(old), ...Object.keys(wanted)];
  const changed = new Set(keys.filter((key) => old[key] !== wanted[key]));

  // These two are left out if a different change explains them.
  if (changed.has("etcd.release")) changed.delete("etcd binary");
  if (changed.size > 1) changed.delete(USER_DATA);

  return [...changed].map(
    (key) => `${key.replace("etcd.settings.", "")} ${old[key] ?? "default"} → ${wanted[key] ?? "default"}`,
  );
}
