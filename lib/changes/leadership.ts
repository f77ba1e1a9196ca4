/** How a leader hands over before it is changed. */
import { settle, type ClusterClient, type EndpointProblem } from "../client";
import type { ListedMember, MemberStatus } from "../client/member-status";
import { ExternalError } from "../common/errors";
import type { HealthOptions } from "./health";
import { decimal } from "./membership";

/**
 * How long the members may take to follow the new leader. It allows for a few requests that time out, but is short,
 * because a follower that is cut off serves nothing.
 */
const HANDOVER_TIMEOUT_MS = 15_000;
/** Advice after a failed handover. Linux waits up to 120 s before it resends dropped packets (`TCP_RTO_MAX`). */
const RECONNECT_ADVICE = "after you repair the network, the members can take 2 minutes to reconnect";

export interface Handover {
  readonly leader: ListedMember;
  /** The next leader: a voter that has just passed the health check. */
  readonly next: ListedMember;
  /** Moves the leadership to a member, or rejects with an `EndpointProblem`. */
  readonly moveLeader: (to: ListedMember) => Promise<void>;
  /** Repeats the health check that preceded the handover. */
  readonly untilHealthy: (options: HealthOptions) => Promise<readonly MemberStatus[]>;
  readonly onLine: (line: string) => void;
}

/**
 * Moves the leadership, and checks that the others follow the new leader. Only this shows whether the followers can
 * reach each other: etcd needs minutes to notice dropped packets between them.
 *
 * @returns the problem if the leadership was not moved
 * @throws {ExternalError} if the others do not follow; it first tries to move the leadership back
 */
export async function handOver(handover: Handover): Promise<EndpointProblem | undefined> {
  const { leader, next, moveLeader, untilHealthy, onLine } = handover;
  const moved = await settle(moveLeader(next));
  if (!moved.ok) return moved.problem;
  onLine(`${leader.name}: moved the leadership to ${next.name}`);

  try {
    const problem = `not all members follow ${next.name}, so ${leader.name} is not changed`;
    await untilHealthy({ timeoutMs: HANDOVER_TIMEOUT_MS, problem });
    return undefined;
  } catch (error) {
    if ((await settle(moveLeader(leader))).ok) onLine(`${leader.name}: took the leadership back`);
    if (!(error instanceof ExternalError)) throw error;
    throw new ExternalError(error.message, {
      remedy: `check that ${next.name} and the other members can reach each other's peer ports, then run the same command again\n${RECONNECT_ADVICE}`,
      cause: error,
    });
  }
}

/**
 * Asks the leader among the client's members to hand over. The others reject this request.
 *
 * @throws {EndpointProblem}
 */
export async function moveLeader(client: ClusterClient, to: ListedMember): Promise<void> {
  await client.hedged((member) =>
    member.call((etcd, call) => etcd.maintenance.moveLeader({ targetID: decimal(to.id) }, call)),
  );
}
