import { failureTolerance } from "../cluster/cluster";
import type { ListedMember } from "../verification";
import type { Corruption } from "./corruption";

/** A member as it should run. */
export interface WantedMember {
  readonly name: string;
  readonly peerUrl: string;
  /** What etcd reads only when it starts, by key of the definition. */
  readonly settings: Readonly<Record<string, string>>;
}

/** What is on a member's machine. */
export interface ActualMember {
  readonly name: string;
  /** Identifies a member that leaves before it has ever started. @default - unknown */
  readonly peerUrl?: string | undefined;
  readonly isRunning: boolean;
  /** `lost`: it had data. `none`: it has never started. */
  readonly data: "kept" | "lost" | "none";
  /** Those with which it runs, or ran last; empty if unknown. */
  readonly settings: Readonly<Record<string, string>>;
}

export interface Situation {
  readonly wanted: readonly WantedMember[];
  readonly actual: readonly ActualMember[];
  /**
   * etcd's member list, or if there is no quorum, the last one that is known. Empty if the members have never formed a
   * cluster.
   */
  readonly listed: readonly ListedMember[];
  readonly hasQuorum: boolean;
  /** ID of the leader; undefined without a quorum. */
  readonly leaderId?: string | undefined;
  /** Names of the members that stay learners. */
  readonly learners: readonly string[];
  /** Names of members to restart even if nothing has changed. @default - none */
  readonly restart?: ReadonlySet<string> | undefined;
  /** @default - none is known */
  readonly corruption?: Corruption | undefined;
  /** Whether members with the old and the new settings cannot connect to each other. @default false */
  readonly mustRestartTogether?: boolean | undefined;
}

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
  /** Its name in the definition, or its present one if it leaves; its peer URL if it has never started. */
  readonly member: string;
  /** Its present name, if that is another one. */
  readonly renamedFrom?: string | undefined;
  /** Why, for the user. */
  readonly reason: string;
}

/**
 * Repairs come first, because every other step needs healthy members. Members are added before a running one is taken
 * away, so that the quorum does not get smaller with each step. etcd allows one learner at a time, so the one in the
 * member list is first. Corrupt members leave before any is added, because a corrupt leader would pass on its data.
 */
const ORDER = [
  "create",
  "start",
  "replace stopped",
  "remove stopped",
  "corrupt",
  "disarm",
  "add listed",
  "add",
  "replace",
  "restart",
  "remove",
];

/** Key of a setting that stands for everything on a machine. It is only shown if no other one explains the change. */
export const USER_DATA = "user data";

/** The steps that lead from the actual members to the wanted ones, in order. Without I/O, and without side effects. */
export function compare(situation: Situation): Step[] {
  const { wanted, actual, listed, hasQuorum, leaderId, learners, mustRestartTogether = false } = situation;
  const pairs = wanted.map((member) => ({ member, own: ownEntry(member, situation) }));
  const steps = pairs.flatMap(({ member, own }) => {
    const step = stepFor(member, own, situation);
    if (step === undefined) return [];
    const isLeader = own !== undefined && own.id === leaderId;
    return [{ step, isLeader, mustWait: needsPortOfOther(member, own, listed) }];
  });
  const staying = new Set(pairs.map(({ own }) => own));
  const leaving = listed
    .filter((one) => !staying.has(one) && !learners.includes(one.name))
    .flatMap((one) => {
      // An interrupted run has added it, and the definition was changed back.
      const isOurs =
        actual.some(({ peerUrl = "" }) => one.peerUrls.includes(peerUrl)) ||
        (one.isLearner && wanted.some(({ peerUrl }) => isSameHost(peerUrl, one)));
      if (one.name === "" && isOurs)
        return [{ step: removalOf(one.peerUrls[0] ?? one.id), isLeader: false, mustWait: false }];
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
      return [{ step, isLeader: one.id === leaderId, mustWait: false }];
    });
  if ((situation.corruption?.alarms.length ?? 0) > 0)
    steps.push({ step: DISARM, isLeader: false, mustWait: false });
  const rank = ({ kind, member }: Step): number => {
    const isStopped = !actual.some((one) => one.name === member && one.isRunning);
    if (isStopped && (kind === "replace" || kind === "remove")) return ORDER.indexOf(`${kind} stopped`);
    if (listed.some((one) => one.name === member && isCorrupt(one, situation)))
      return ORDER.indexOf("corrupt");
    const isListed = pairs.some((pair) => pair.member.name === member && pair.own !== undefined);
    return ORDER.indexOf(kind === "add" && isListed ? "add listed" : kind);
  };
  // Members are added before others restart, and removed after that.
  const isOutage = mustRestartTogether || failureTolerance(Math.max(listed.length, wanted.length)) === 0;
  return [...steps, ...leaving]
    .sort(
      (a, b) =>
        Number(a.mustWait) - Number(b.mustWait) ||
        rank(a.step) - rank(b.step) ||
        Number(a.isLeader) - Number(b.isLeader),
    )
    .map(({ step, isLeader }, index, sorted) => {
      const isLast = sorted.slice(index + 1).every((next) => next.step.kind !== "restart");
      if (step.kind !== "restart" || !((isLeader && isLast) || isOutage)) return step;
      const note = isOutage ? "the cluster is down during the restart" : "leader, last";
      return { ...step, reason: `${step.reason} (${note})` };
    });
}

const DISARM: Step = { kind: "disarm", member: "alarm CORRUPT", reason: "a majority has the same data" };

export const isCorrupt = ({ id }: ListedMember, { corruption }: Pick<Situation, "corruption">): boolean =>
  corruption?.memberIds.includes(id) === true;

const removalOf = (member: string): Step => ({ kind: "remove", member, reason: "not in the definition" });

const isSameHost = (peerUrl: string, { peerUrls }: ListedMember): boolean =>
  peerUrls.some((url) => new URL(url).hostname === new URL(peerUrl).hostname);

/** If all ports are changed, a member may get those of another one, which then has to change first. */
const needsPortOfOther = (
  { peerUrl, settings }: WantedMember,
  own: ListedMember | undefined,
  listed: readonly ListedMember[],
): boolean => {
  const urls = [peerUrl, ...Object.values(settings)];
  return listed.some(
    (one) => one !== own && [...one.peerUrls, ...one.clientUrls].some((url) => urls.includes(url)),
  );
};

/** A member that was renamed keeps its peer URL. */
function ownEntry({ name, peerUrl }: WantedMember, { listed, wanted }: Situation): ListedMember | undefined {
  return (
    listed.find((one) => one.name === name) ??
    listed.find((one) => one.peerUrls.includes(peerUrl) && !wanted.some((other) => other.name === one.name))
  );
}

function stepFor(
  { name: member, peerUrl, settings }: WantedMember,
  own: ListedMember | undefined,
  { actual, listed, learners, restart, corruption }: Situation,
): Step | undefined {
  if (listed.length === 0) return { kind: "create", member, reason: "new cluster" };
  if (own === undefined) return { kind: "add", member, reason: "new member" };
  // After an interrupted start with a new name, the machine already has that name.
  const machine = actual.find(({ name }) => name === own.name) ?? actual.find(({ name }) => name === member);
  if (own.name === "") return { kind: "add", member, reason: "has not started yet" };
  const isNew = own.clientUrls.length === 0 && (machine?.data ?? "none") === "none";
  if (isNew) return { kind: "create", member, reason: "has not started yet" };
  if (machine?.data !== "kept") return { kind: "replace", member, reason: "has lost its data" };
  const renamedFrom = own.name === member ? undefined : own.name;
  if (isCorrupt(own, { corruption }))
    return { kind: "replace", member, renamedFrom, reason: "its data is corrupt" };
  const changes = describeChanges(machine.settings, settings, renamedFrom, member);
  if (!machine.isRunning) return { kind: "start", member, renamedFrom, reason: "not running" };
  if (own.isLearner && !learners.includes(member)) return { kind: "add", member, reason: "still a learner" };
  // It was stopped when its port was changed.
  if (changes.length === 0 && !own.peerUrls.includes(peerUrl)) changes.push("new peer URL");
  if (changes.length === 0 && restart?.has(member) !== true) return undefined;
  return { kind: "restart", member, renamedFrom, reason: changes.join(", ") || "as requested" };
}

/** For example `quotaBackendBytes 2GiB → 4GiB`. A new name also changes paths, which are not listed. */
function describeChanges(
  old: Readonly<Record<string, string>>,
  wanted: Readonly<Record<string, string>>,
  renamedFrom: string | undefined,
  name: string,
): string[] {
  const renamed = (value: string | undefined): string | undefined =>
    renamedFrom === undefined ? value : value?.replaceAll(renamedFrom, name);
  const changes = [...new Set([...Object.keys(old), ...Object.keys(wanted)])]
    .filter((key) => renamed(old[key]) !== wanted[key])
    // Another release is always another file.
    .filter((key, _, keys) => key !== "etcd binary" || !keys.includes("etcd.release"))
    .filter((key, _, keys) => key !== USER_DATA || keys.length === 1)
    .map(
      (key) => `${key.replace("etcd.settings.", "")} ${old[key] ?? "default"} → ${wanted[key] ?? "default"}`,
    );
  return renamedFrom === undefined ? changes : ["new name", ...changes];
}
