/** Rules for runs in which a member's machine cannot be reached. By default, such a run stops no healthy member. */
import { minorVersion } from "../cluster/etcd-release";
import { ExternalError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { isUnavailable, type ClusterState, type UnreachableMember } from "./cluster-state";
import { planSteps, describeStep, type Step } from "./compare";
import { LostDataError } from "./machines";
import { dataReleasesIn, wantedReleaseIn } from "./releases";

export const hasUnreachable = ({ unreachable = [] }: ClusterState): boolean => unreachable.length > 0;

/**
 * Whether a step has to wait until all machines are reachable. etcd refuses new members until it is connected to all
 * others: `mayAddMember` in server/etcdserver/server.go.
 */
export function mustWait({ kind, member }: Step, state: ClusterState, allowDowntime: boolean): boolean {
  if (!hasUnreachable(state) || kind === "start") return false;
  if (kind === "restart") return !allowDowntime || otherMinorRelease(state) !== undefined;
  return kind !== "remove" || !isUnavailable(member, state);
}

/**
 * The release of the members' data, if the definition has a minor version that none of them has yet. The cluster keeps
 * its version while a member is unavailable, so the next upgrade would skip one.
 */
export function otherMinorRelease(state: ClusterState): string | undefined {
  const wanted = minorVersion(wantedReleaseIn(state) ?? "");
  const releases = dataReleasesIn(state);
  return releases.some((release) => minorVersion(release) === wanted) ? undefined : releases[0];
}

const namesOf = (members: readonly UnreachableMember[]): string => joinAnd(members.map(({ name }) => name));

const causesOf = (members: readonly UnreachableMember[]): string =>
  members.map(({ name, cause }) => `${name} is not reachable: ${cause}`).join("\n");

const checksOf = (members: readonly UnreachableMember[]): string =>
  `check ${joinAnd(members.map(({ check }) => `\`${check}\``))}, then run the same command again`;

/**
 * Creates the error for a cluster whose reachable members are not a quorum.
 *
 * @returns a {@link LostDataError} only if none of them has a leader
 */
export function unreachableMajorityError({ unreachable = [], statuses = [] }: ClusterState): ExternalError {
  const causes = causesOf(unreachable);
  const remedy = checksOf(unreachable);
  return statuses.some(({ leaderId }) => leaderId !== undefined)
    ? new ExternalError(`${causes}\nthe cluster has a leader, but too few members can be reached`, { remedy })
    : new LostDataError(`${causes}\nthe other members have no quorum`, { remedy });
}

/** Fails a run that has done everything else, if a member's machine cannot be reached. */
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
 * Requires that all machines are reachable, for commands that change every member.
 *
 * @param otherwise what to do after the members were removed from the definition
 * @throws {ExternalError} if a machine cannot be reached
 */
export function requireAllMembers(otherwise: string, unreachable: readonly UnreachableMember[]): void {
  if (unreachable.length > 0) {
    throw new ExternalError(causesOf(unreachable), {
      remedy: `${checksOf(unreachable)}\nif a machine is gone, remove ${namesOf(unreachable)} from the definition, and ${otherwise}`,
    });
  }
}
