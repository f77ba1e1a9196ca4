/** Rules for members that only the user can repair. A run leaves them alone, does what is safe, and then names them. */
import { quotedCommand } from "../common/advice";
import { ExternalError, type Diagnostic } from "../common/errors";
import { findByName, isUnavailable, type ActualMember, type ClusterState } from "./cluster-state";
import { describeStep, isWanted, planSteps, type Step } from "./compare";
import { otherMinorRelease } from "./releases";

/** A member that must not be started, restarted or replaced, with the reason and the way out. */
export interface BlockedMember extends Diagnostic {
  readonly name: string;
}

export function blockedMembers(state: ClusterState): BlockedMember[] {
  return state.actual.flatMap((machine) => {
    const problem = machine.blocker ?? unknownLog(machine, state);
    // A member that leaves may be started for the quorum.
    const matters = isWanted(machine.name, state) || machine.forcesNewCluster === true;
    return problem !== undefined && matters ? { name: machine.name, ...problem } : [];
  });
}

export const isBlocked = (name: string, state: ClusterState): boolean =>
  findByName(blockedMembers(state), name) !== undefined;

/** Whether a member is in the last known member list, but its log has no listed member's ID. */
export function hasUnknownLog(name: string, { actual, listed }: ClusterState): boolean {
  const logMemberId = findByName(actual, name)?.logMemberId;
  const entry = findByName(listed, name);
  // A placeholder has its name as the ID.
  if (logMemberId === undefined || entry === undefined || entry.id === name) return false;
  return listed.every(({ id }) => id !== logMemberId);
}

/**
 * Describes a member with an unknown log, if a quorum confirms the member list. Such a log may have the newest writes,
 * because the quorum can consist of disks that missed a restore.
 */
function unknownLog(machine: ActualMember, state: ClusterState): Diagnostic | undefined {
  const { name, logMemberId, setAsideCommand } = machine;
  if (!state.hasQuorum || !hasUnknownLog(name, state)) return undefined;

  return {
    message: `${name} has the data of member ${logMemberId}, which is not in the member list; it may have the newest writes`,
    remedy: [
      `if the others have the right data, stop etcd on ${name} and move its data away with \`${setAsideCommand}\`, then run ${quotedCommand("up")}`,
      "repair one member at a time; if the others lack writes, see docs/recovery.md#data-of-an-unknown-member",
    ].join("\n"),
  };
}

/** Whether a planned step must be postponed, because it changes a blocked member, or relies on one. */
export function waitsForBlocked({ kind, member }: Step, state: ClusterState): boolean {
  const names = blockedMembers(state).map(({ name }) => name);
  if (names.length === 0) return false;
  if (names.includes(member)) return true;
  const isJoining = kind === "add" || kind === "replace";
  if (isJoining && state.actual.some(({ forcesNewCluster }) => forcesNewCluster)) return true;
  if (kind === "start" || (kind === "remove" && isUnavailable(member, state))) return false;

  const needsAllMembers = state.mustRestartTogether === true || otherMinorRelease(state) !== undefined;
  // The order of the steps is only safe if no repair is left out.
  const skipsRepair = planSteps(state).some((step) => names.includes(step.member) && step.kind !== "restart");
  // A member that serves after its disk was swapped is about to exit.
  const lacksVote = names.some((name) => isUnavailable(name, state) || hasUnknownLog(name, state));
  return needsAllMembers || skipsRepair || lacksVote;
}

/**
 * Creates the error that names blocked members.
 *
 * @param waiting the postponed steps of other members
 */
export function blockedError(blocked: readonly Diagnostic[], waiting: readonly Step[] = []): ExternalError {
  const causes = blocked.map(({ message }) => message).join("\n");
  const steps = waiting.map((step) => `\n    ${describeStep(step)}`).join("");
  // Advice that is the same for several members is printed once, at the end.
  const lines = blocked.flatMap(({ remedy }) => remedy.split("\n"));
  const remedy = lines.filter((line, index) => lines.lastIndexOf(line) === index).join("\n");
  return new ExternalError(`${causes}${steps && `\nthese steps have to wait:${steps}`}`, { remedy });
}

/** Returns lines of advice that name each listed member with a `blocker`, and the repair that keeps its data. */
export function repairsOfListed({ actual, listed }: ClusterState): string[] {
  return actual.flatMap(({ name, blocker }) => {
    if (blocker === undefined || findByName(listed, name) === undefined) return [];
    return [blocker.message, `  ${blocker.remedy.split("\n")[0]}`];
  });
}

/** Throws if a target has found blocked members. For commands that change every member without a plan. */
export function refuseBlocked(blocked: readonly BlockedMember[] = []): void {
  if (blocked.length > 0) throw blockedError(blocked);
}

/** Throws if a member is blocked, and names the steps that wait for it. */
export function requireUnblocked(state: ClusterState): void {
  const blocked = blockedMembers(state);
  if (blocked.length === 0) return;

  const waiting = planSteps(state).filter(
    (step) => !isBlocked(step.member, state) && waitsForBlocked(step, state),
  );
  throw blockedError(blocked, waiting);
}
