/** How a leader hands over before it is changed. */
import { settle, type ClusterClient, type EndpointProblem } from "../client";
import type { ListedMember, MemberStatus } from "../client/member-status";
import { ExternalError } from "../common/errors";
import type { HealthOptions } from "./health";
import { decimal } from "./membership";

// Just long enough for a few retries, because a member that cannot reach the new leader serves no clients meanwhile.
/** How long to wait for the members to follow the new leader after a leadership transfer. */
const HANDOVER_TIMEOUT_MS = 15_000;
/**
 * Advice for when members cannot reach the new leader after a leadership transfer. The 2 minutes are Linux's longest
 * TCP retransmission timeout (`TCP_RTO_MAX`).
 */
const RECONNECT_ADVICE = "after you repair the network, the members can take 2 minutes to reconnect";

export interface Handover {
  readonly leader: ListedMember;
  /** The voter that is to become the leader. */
  readonly next: ListedMember;
  /** Moves the leadership to a member, or rejects with an `EndpointProblem`. */
  readonly moveLeader: (to: ListedMember) => Promise<void>;
  /** Waits until the members are healthy, and returns their statuses. Called after the leadership has moved. */
  readonly untilHealthy: (options: HealthOptions) => Promise<readonly MemberStatus[]>;
  readonly onLine: (line: string) => void;
}

/**
 * Transfers the leadership to `handover.next`, and waits until all members follow the new leader. If they do not, tries
 * to give the leadership back to the old leader, and throws.
 *
 * @returns undefined on success, or the error if the transfer request itself failed
 * @throws {ExternalError} if the members do not follow the new leader in time
 */
export async function handOver(handover: Handover): Promise<EndpointProblem | undefined> {
  const { leader, next, moveLeader, untilHealthy, onLine } = handover;
  const moved = await settle(moveLeader(next));
  if (!moved.ok) return moved.problem;
  onLine(`${leader.name}: moved the leadership to ${next.name}`);

  try {
    const problem = `not all members follow ${next.name}, so ${leader.name} is not changed`;
    // This can reveal a broken link between two former followers, which etcd itself needs minutes to notice.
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
 * Transfers the leadership to `to`. The client's endpoints must include the current leader, because followers reject
 * this request.
 *
 * @throws {EndpointProblem}
 */
export async function moveLeader(client: ClusterClient, to: ListedMember): Promise<void> {
  await client.hedged((member) =>
    member.call((etcd, call) => etcd.maintenance.moveLeader({ targetID: decimal(to.id) }, call)),
  );
}
