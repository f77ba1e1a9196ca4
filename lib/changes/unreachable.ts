/** Rules for runs in which a member's machine cannot be reached. By default, such a run stops no healthy member. */
import { ExternalError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { blockedMembers } from "./blocked";
import { isUnavailable, type ClusterState, type UnreachableMember } from "./cluster-state";
import { planSteps, describeStep, type Step } from "./compare";
import { LostDataError } from "./machines";
import { otherMinorRelease } from "./releases";

const hasUnreachable = ({ unreachable = [] }: ClusterState): boolean => unreachable.length > 0;

/** Whether a run can change every member, because none is unreachable or blocked. */
export const canChangeAll = (state: ClusterState): boolean =>
  !hasUnreachable(state) && blockedMembers(state).length === 0;

/**
 * Whether a planned step must be postponed because a member's machine is unreachable. For example, adding a member must
 * wait, because etcd requires all voters to be connected (`mayAddMember` in server/etcdserver/server.go).
 */
export function mustWait({ kind, member }: Step, state: ClusterState, allowDowntime: boolean): boolean {
  if (!hasUnreachable(state) || kind === "start") return false;
  // A minor upgrade always waits: the cluster version cannot advance without the unreachable members, so the following
  // upgrade would skip a minor version.
  if (kind === "restart") return !allowDowntime || otherMinorRelease(state) !== undefined;
  return kind !== "remove" || !isUnavailable(member, state);
}

const namesOf = (members: readonly UnreachableMember[]): string => joinAnd(members.map(({ name }) => name));

const causesOf = (members: readonly UnreachableMember[]): string =>
  members.map(({ name, cause }) => `${name} is not reachable: ${cause}`).join("\n");

const checksOf = (members: readonly UnreachableMember[]): string =>
  `check ${joinAnd(members.map(({ check }) => `\`${check}\``))}, then run the same command again`;

/** Creates the error for a cluster in which too few members are reachable to form a quorum. */
export function unreachableMajorityError({ unreachable = [], statuses = [] }: ClusterState): ExternalError {
  const causes = causesOf(unreachable);
  const remedy = checksOf(unreachable);
  // A `LostDataError` makes `up` suggest restoring a backup, which a cluster that still has a leader does not need.
  return statuses.some(({ leaderId }) => leaderId !== undefined)
    ? new ExternalError(`${causes}\nthe cluster has a leader, but too few members can be reached`, { remedy })
    : new LostDataError(`${causes}\nthe other members have no quorum`, { remedy });
}

/** Throws if a member's machine is unreachable. The error lists planned changes, e.g. restarts, that have to wait. */
export function requireReachable(state: ClusterState, allowDowntime: boolean): void {
  const { unreachable = [] } = state;
  if (unreachable.length === 0) return;

  const waiting = planSteps(state).filter((step) => mustWait(step, state, allowDowntime));
  const canRestart = waiting.some((step) => !mustWait(step, state, true));
  const steps = waiting.map((step) => `\n    ${describeStep(step)}`).join("");
  throw new ExternalError(`${causesOf(unreachable)}${steps && `\nthese steps have to wait:${steps}`}`, {
    remedy: [
      checksOf(unreachable),
      `if a machine is gone, remove ${namesOf(unreachable)} from the definition, or set the address of a spare`,
      ...(canRestart ? ["to restart members now, at the risk of an outage, add --allow-downtime"] : []),
    ].join("\n"),
  });
}

/**
 * Throws if any member is unreachable. Used by commands that change every member, such as `restore`.
 *
 * @param otherwise text that completes the error's advice "if a machine is gone, remove NAME from the definition, and
 * …", e.g. "run this command again"
 * @throws {ExternalError} if `unreachable` is not empty
 */
export function requireAllMembers(otherwise: string, unreachable: readonly UnreachableMember[]): void {
  if (unreachable.length > 0) {
    throw new ExternalError(causesOf(unreachable), {
      remedy: `${checksOf(unreachable)}\nif a machine is gone, remove ${namesOf(unreachable)} from the definition, and ${otherwise}`,
    });
  }
}
