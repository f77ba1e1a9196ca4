import { settle } from "../../client";
import { getStatus, type MemberStatus } from "../../client/member-status";
import { pause } from "../../common/poll";
import {
  checkEach,
  passed,
  respondingMembers,
  skipped,
  type Check,
  type CheckContext,
  type CheckedMember,
  type Finding,
} from "../check";

/**
 * The lag, in Raft entries, at which a voting member fails the replication check (a normal lag is tens of entries). It
 * matches the gap at which etcd starts to reject requests: `maxGapBetweenApplyAndCommitIndex` in
 * https://github.com/etcd-io/etcd/blob/main/server/etcdserver/v3_server.go
 */
const failFromEntries = 5000n;
/**
 * The minimum time that a lagging member gets to catch up before it is reported. This is etcd's default election
 * timeout, within which a healthy follower receives the commit index in a heartbeat (sent every 100 ms):
 * https://etcd.io/docs/v3.5/tuning/#time-parameters
 */
const minWaitMs = 1000;
const pollIntervalMs = 100;

/**
 * Checks that every member applies the Raft entries that were committed when the check began. A small lag is normal
 * during writes, so a member gets `callTimeoutMs` (at least 1 s) to catch up.
 */
export const raftLag: Check = {
  id: "raft-lag",
  title: "replication lag",
  run: async (context) => {
    const statuses = respondingMembers(await context.facts).map(({ status }) => status);
    return checkEach(context, (member, status) => {
      const committed = statuses
        .filter(({ clusterId }) => clusterId === status.clusterId)
        .reduce((highest, { raftIndex }) => (raftIndex > highest ? raftIndex : highest), 0n);
      return waitForCatchUp(context, member, status, committed);
    });
  },
};

/**
 * Polls a member until it has applied the Raft index `committed`, or time runs out. Returns the check's result, e.g. a
 * warning that the member is still 20 entries behind.
 */
async function waitForCatchUp(
  { callTimeoutMs, signal }: CheckContext,
  { client }: CheckedMember,
  first: MemberStatus,
  committed: bigint,
): Promise<Finding> {
  const until = performance.now() + Math.max(callTimeoutMs, minWaitMs);
  let finding = checkLag(first, committed);
  // The first retry does not wait: most often, the member has only responded before the others.
  for (let delayMs = 0; ["warned", "failed"].includes(finding.outcome); delayMs = pollIntervalMs) {
    if (performance.now() > until || !(await pause(delayMs, signal))) break;
    const answer = await settle(getStatus(client));
    if (!answer.ok) break;
    finding = checkLag(answer.value, committed);
  }
  return finding;
}

export function checkLag(
  {
    isLearner,
    raftAppliedIndex,
    raftIndex,
  }: Pick<MemberStatus, "isLearner" | "raftAppliedIndex" | "raftIndex">,
  committed: bigint,
): Finding {
  if (raftAppliedIndex === undefined) return skipped("etcd reports the applied index only since 3.4");
  const behind = committed - raftAppliedIndex;
  if (behind <= 0n) return passed(`none, applied index ${raftAppliedIndex}`);

  const remedy =
    raftIndex >= committed
      ? "The member is slow to apply entries: check its CPU, memory and disk."
      : "The member is slow to receive or store entries: check its disk, and the network between the members. After a restart, wait until it has caught up.";
  return {
    outcome: behind >= failFromEntries && !isLearner ? "failed" : "warned",
    reason: `${behind} entries behind: applied index ${raftAppliedIndex}, but ${committed} is committed`,
    remedy,
  };
}
