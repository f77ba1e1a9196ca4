import { pause, settle } from "../../client";
import {
  checkEach,
  passed,
  skipped,
  type Check,
  type CheckContext,
  type CheckedMember,
  type Finding,
} from "../check";
import { getStatus, type MemberStatus } from "../probes/member-status";

/**
 * A member that is this far behind rejects requests: `maxGapBetweenApplyAndCommitIndex` in
 * https://github.com/etcd-io/etcd/blob/main/server/etcdserver/v3_server.go. A normal gap is tens of entries.
 */
const failFromEntries = 5000n;
/**
 * A follower receives the commit index with the next heartbeat, after at most 100 ms, and starts an election after 1 s
 * without one: https://etcd.io/docs/v3.5/tuning/#time-parameters
 */
const lateMs = 800;
const pollIntervalMs = 100;

/** An index that was committed at this time or before. */
interface Milestone {
  readonly clusterId: string;
  readonly index: bigint;
  /** By `performance.now()`. */
  readonly seenAt: number;
}

/**
 * While keys are written, the indexes of the members always differ slightly. Therefore this compares the applied index
 * of each member with an index that another member had committed earlier.
 */
export const raftLag: Check = {
  id: "raft-lag",
  title: "replication lag",
  usesSecondStatus: true,
  run: async (context) => {
    const until = performance.now() + Math.max(context.callTimeoutMs, 1000);
    const milestones: Milestone[] = [];
    return checkEach(context, (member, { clusterId, raftIndex }) => {
      milestones.push({ clusterId, index: raftIndex, seenAt: performance.now() });
      return follow(context, member, milestones, until);
    });
  },
};

/** Polls a member that lags behind until it has caught up or the time is up. */
async function follow(
  { signal }: CheckContext,
  { client, statusAgain }: CheckedMember,
  milestones: readonly Milestone[],
  until: number,
): Promise<Finding> {
  let askedAt = performance.now();
  let answer = await statusAgain();
  // The second status may have come when the time was up. Then one more request is allowed.
  for (let requests = 2; answer.ok; requests += 1) {
    const finding = checkLag(answer.value, milestones, askedAt);
    if (finding.outcome === "skipped") return finding;
    if (finding.outcome === "passed" && !isBehind(answer.value, milestones)) return finding;
    const isTooLate = requests > 2 && performance.now() > until;
    if (isTooLate || !(await pause(pollIntervalMs, signal))) return finding;
    askedAt = performance.now();
    answer = await settle(getStatus(client));
  }
  return skipped(`did not respond again: ${answer.problem.message}`);
}

const isBehind = (status: MemberStatus, milestones: readonly Milestone[]): boolean =>
  (status.raftAppliedIndex ?? 0n) < highest(status.clusterId, milestones);

const highest = (clusterId: string, milestones: readonly Milestone[]): bigint =>
  milestones
    .filter((milestone) => milestone.clusterId === clusterId)
    .reduce((index, milestone) => (milestone.index > index ? milestone.index : index), 0n);

/**
 * @param askedAt when the status was requested, in the time of `performance.now()`
 */
export function checkLag(
  {
    clusterId,
    isLearner,
    raftAppliedIndex,
    raftIndex,
  }: Pick<MemberStatus, "clusterId" | "isLearner" | "raftAppliedIndex" | "raftIndex">,
  milestones: readonly Milestone[],
  askedAt: number,
): Finding {
  if (raftAppliedIndex === undefined) return skipped("etcd reports the applied index only since 3.4");
  const old = milestones.filter(({ seenAt }) => askedAt - seenAt >= lateMs);
  const due = highest(clusterId, old);
  const behind = due - raftAppliedIndex;
  if (behind <= 0n) return passed(`none, applied index ${raftAppliedIndex}`);
  const since = Math.min(...old.filter(({ index }) => index === due).map(({ seenAt }) => seenAt));
  const seconds = ((askedAt - since) / 1000).toFixed(1);
  const remedy =
    raftIndex >= due
      ? "The member is slow to apply entries: check its CPU, memory and disk."
      : "The member is slow to receive or store entries: check its disk, and the network between the members. After a restart, wait until it has caught up.";
  return {
    outcome: behind >= failFromEntries && !isLearner ? "failed" : "warned",
    reason: `${behind} entries behind: applied index ${raftAppliedIndex}, but ${due} was committed ${seconds} s earlier`,
    remedy,
  };
}
