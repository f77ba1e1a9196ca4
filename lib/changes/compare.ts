import { failureTolerance, initialCluster } from "../cluster/cluster";
import type { ListedMember } from "../client/member-status";
import { USER_DATA } from "../cluster/settings/named";
import {
  isUnavailable,
  isUnreachable,
  votersOf,
  type ClusterState,
  type WantedMember,
} from "./cluster-state";

/**
 * - `create`: starts for the first time, as part of a new cluster
 * - `start`: starts with its data
 * - `replace`: leaves the member list, because its data is lost or corrupt; the next comparison adds it again
 * - `disarm`: clears the alarm CORRUPT, when the corrupt members have left
 * - `add`: joins as a learner, and votes when it has all data
 * - `restart`: stops, and starts with other settings
 * - `remove`: leaves the member list, then stops
 */
export type StepKind = "create" | "start" | "replace" | "disarm" | "add" | "restart" | "remove";

/** A change of one member. */
export interface Step {
  readonly kind: StepKind;
  /** Its name; its peer URL if it leaves, and has never started. */
  readonly member: string;
  /** Why, for the user. */
  readonly reason: string;
}

export const describeStep = ({ member, kind, reason }: Step): string => `${member}: ${kind}, ${reason}`;

/**
 * Repairs come first, because every other step needs healthy members. Members are added before a running one is taken
 * unavailable, so that the quorum does not get smaller with each step. etcd allows one learner at a time, so the one in the
 * member list is first. Corrupt members leave before any is added, because a corrupt leader would pass on its data.
 */
const ORDER = [
  "create",
  "start",
  "replace unavailable",
  "remove unavailable",
  "learner",
  "corrupt",
  "disarm",
  "add listed",
  "add",
  "replace",
  "remove lost",
  "restart",
  "remove",
] as const;

/** The steps that lead from the actual members to the wanted ones, in order. Without I/O, and without side effects. */
export function planSteps(state: ClusterState): Step[] {
  const { wanted, actual, listed, hasQuorum, leaderId, learners, mustRestartTogether = false } = state;
  const pairs = wanted.map((member) => ({ member, own: ownEntry(member, state) }));
  const steps = pairs.flatMap(({ member, own }) => {
    const step = isUnreachable(member.name, state) ? undefined : stepFor(member, own, state);
    if (step === undefined) return [];
    const isLeader = own !== undefined && own.id === leaderId;
    return [{ step, isLeader }];
  });
  const staying = new Set(pairs.map(({ own }) => own));
  const leaving = listed
    .filter((one) => !staying.has(one) && !learners.includes(one.name))
    .flatMap((one) => {
      // An interrupted run has added it, and the definition was changed back.
      const isOurs =
        actual.some(({ peerUrl = "" }) => one.peerUrls.includes(peerUrl)) ||
        (one.isLearner && wanted.some(({ peerUrl }) => isSameHost(peerUrl, one)));
      if (one.name === "" && isOurs) return [{ step: removalOf(one.peerUrls[0] ?? one.id), isLeader: false }];
      // Members that were added by hand are on other machines.
      const machine = actual.find(({ name }) => name === one.name);
      if (machine === undefined) return [];
      const { name, isRunning, data } = machine;
      const needsIt = !hasQuorum && !isRunning && data === "kept";
      const step: Step = needsIt
        ? {
            kind: "start",
            member: name,
            reason: "not in the definition, but needed for the quorum until it is removed",
          }
        : removalOf(name);
      return [{ step, isLeader: one.id === leaderId }];
    });
  if ((state.corruption?.alarms.length ?? 0) > 0) steps.push({ step: DISARM, isLeader: false });
  const rank = ({ kind, member }: Step): number => {
    // A learner has no vote, and keeps others from joining. While it runs, it only leaves if they are healthy.
    const isLearner = listed.some((one) => one.name === member && one.isLearner);
    if ((isLearner || isUnavailable(member, state)) && (kind === "replace" || kind === "remove")) {
      return ORDER.indexOf(isUnavailable(member, state) ? `${kind} unavailable` : "learner");
    }
    if (listed.some((one) => one.name === member && isCorrupt(one, state))) return ORDER.indexOf("corrupt");
    // A member that runs with deleted files cannot start again, so the quorum must not come to depend on it.
    if (kind === "remove" && actual.some(({ name, data }) => name === member && data === "lost")) {
      return ORDER.indexOf("remove lost");
    }
    const isListed = pairs.some((pair) => pair.member.name === member && pair.own !== undefined);
    return ORDER.indexOf(kind === "add" && isListed ? "add listed" : kind);
  };
  const isOutage = mustRestartTogether || restartCostsQuorum(state);
  return [...steps, ...leaving]
    .sort((a, b) => rank(a.step) - rank(b.step) || Number(a.isLeader) - Number(b.isLeader))
    .map(({ step, isLeader }, index, sorted) => {
      const isLast = sorted.slice(index + 1).every((next) => next.step.kind !== "restart");
      if (step.kind !== "restart" || !((isLeader && isLast) || isOutage)) return step;
      const note = isOutage ? "the cluster is down during the restart" : "leader, last";
      return { ...step, reason: `${step.reason} (${note})` };
    });
}

/** Members are added before others restart, and removed after that, unless they are unavailable or lack sound data. */
export function restartCostsQuorum(state: ClusterState): boolean {
  const { wanted, actual, listed, hasQuorum } = state;
  const others = votersOf(listed).filter((one) => {
    const machine = actual.find(({ name }) => name === one.name);
    if (wanted.some((member) => ownEntry(member, state) === one) || isCorrupt(one, state)) return false;
    return (
      machine === undefined || (machine.data === "kept" && !(hasQuorum && isUnavailable(one.name, state)))
    );
  });
  const { unreachable = [] } = state;
  // While a machine is not reachable, new members wait.
  const staying = wanted.filter(
    (one) => unreachable.length === 0 || ownEntry(one, state)?.isLearner === false,
  );
  return failureTolerance(staying.length + others.length) <= unreachable.length;
}

const DISARM: Step = { kind: "disarm", member: "alarm CORRUPT", reason: "a majority has the same data" };

export const isCorrupt = ({ id }: ListedMember, { corruption }: Pick<ClusterState, "corruption">): boolean =>
  corruption?.memberIds.includes(id) === true;

export const isWanted = (name: string, { wanted }: ClusterState): boolean =>
  wanted.some((one) => one.name === name);

const removalOf = (member: string): Step => ({ kind: "remove", member, reason: "not in the definition" });

const isSameHost = (peerUrl: string, { peerUrls }: ListedMember): boolean =>
  peerUrls.some((url) => new URL(url).hostname === new URL(peerUrl).hostname);

/** A member has no name in the list until it has started. */
const ownEntry = ({ name, peerUrl }: WantedMember, { listed }: ClusterState): ListedMember | undefined =>
  listed.find((one) => one.name === name) ??
  listed.find((one) => one.name === "" && one.peerUrls.includes(peerUrl));

function stepFor(
  { name: member, settings }: WantedMember,
  own: ListedMember | undefined,
  { wanted, actual, listed, learners, restart, corruption }: ClusterState,
): Step | undefined {
  const machine = actual.find(({ name }) => name === member);
  if (listed.length === 0) {
    const isWaiting = machine?.isRunning === true && machine.initialCluster === initialCluster(wanted);
    return isWaiting ? undefined : { kind: "create", member, reason: "new cluster" };
  }
  if (own === undefined) return { kind: "add", member, reason: "new member" };
  if (own.name === "") return { kind: "add", member, reason: "has not started yet" };
  // It may have voted, so it must not start without its data under the same ID.
  if (machine?.data !== "kept") {
    const hasStarted = own.clientUrls.length > 0 || machine?.data === "lost";
    return { kind: "replace", member, reason: hasStarted ? "has lost its data" : "has no data" };
  }
  if (isCorrupt(own, { corruption })) return { kind: "replace", member, reason: "its data is corrupt" };
  const changes = describeChanges(machine.settings, settings);
  if (!machine.isRunning) {
    const release = changes.filter((change) => /^etcd\.release \d/.test(change));
    return { kind: "start", member, reason: ["not running", ...release].join(", ") };
  }
  if (own.isLearner && !learners.includes(member)) return { kind: "add", member, reason: "still a learner" };
  if (changes.length === 0 && restart?.has(member) !== true) return undefined;
  return { kind: "restart", member, reason: changes.join(", ") || "as requested" };
}

/** For example `quotaBackendBytes 2GiB → 4GiB`. */
function describeChanges(old: WantedMember["settings"], wanted: WantedMember["settings"]): string[] {
  return (
    [...new Set([...Object.keys(old), ...Object.keys(wanted)])]
      .filter((key) => old[key] !== wanted[key])
      // Another release is always another file.
      .filter((key, _, keys) => key !== "etcd binary" || !keys.includes("etcd.release"))
      .filter((key, _, keys) => key !== USER_DATA || keys.length === 1)
      .map(
        (key) =>
          `${key.replace("etcd.settings.", "")} ${old[key] ?? "default"} → ${wanted[key] ?? "default"}`,
      )
  );
}
