/** A member that is being defragmented does not pass on its clients' renewals, so their leases can expire. */
import type { MemberClient } from "../client";
import type { MemberStatus } from "../client/member-status";
import { UsageError } from "../common/errors";
import { humanizeBytes } from "../common/messages";

/** The shortest safe TTL per GB in use: a pause of 10 s, doubled as a margin, within the last two thirds of the TTL. */
const SAFE_TTL_SECONDS_PER_GB = 30;
/** How many leases are read at once. */
const BATCH_SIZE = 200;
/** etcd sorts all leases for the list, and the requests of a batch wait for each other. */
const LONG_CALL = { callTimeoutMs: 60_000 };

/** The refusal to defragment, because a lease could expire. */
export class LeaseRiskError extends UsageError {}

/**
 * Checks that leases outlast the defragmentation of `members`, unless the alarm NOSPACE makes it urgent.
 *
 * @param voter the member to ask, preferably the leader
 * @throws {LeaseRiskError} if a lease is too short
 */
export async function requireLongLeases(
  voter: { readonly member: MemberClient; readonly status: MemberStatus },
  members: readonly MemberStatus[],
): Promise<void> {
  const bytes = Math.max(0, ...members.map((status) => status.dbSizeInUseBytes ?? status.dbSizeBytes));
  const safeSeconds = (SAFE_TTL_SECONDS_PER_GB * bytes) / 1e9;
  // No lease is shorter than a second.
  if (safeSeconds <= 1 || voter.status.alarms.some(({ type }) => type === "NOSPACE")) return;

  const { leases } = await voter.member.call((etcd, call) => etcd.leaseClient.leaseLeases(call), LONG_CALL);
  // The leader lists the leases that expire next first. A follower knows no expiry, so its order is random: `Leases` in
  // https://github.com/etcd-io/etcd/blob/release-3.6/server/lease/lessor.go
  const count = voter.status.isLeader ? BATCH_SIZE : leases.length;

  for (let start = 0; start < count; start += BATCH_SIZE) {
    const batch = leases.slice(start, start + BATCH_SIZE);
    const seconds = Math.min(...(await Promise.all(batch.map(({ ID }) => grantedSeconds(voter.member, ID)))));
    if (seconds < safeSeconds) {
      throw new LeaseRiskError(
        `a lease of ${seconds} s could expire while a member copies ${humanizeBytes(bytes)}, which would delete its keys`,
        {
          remedy:
            "stop the applications that hold such leases\nto accept the loss instead, run the same command with --allow-downtime",
        },
      );
    }
  }
}

/** Returns the TTL with which a lease was granted; `Infinity` if the lease has ended. */
async function grantedSeconds(member: MemberClient, ID: string): Promise<number> {
  const lease = await member.call((etcd, call) => etcd.leaseClient.leaseTimeToLive({ ID }, call), LONG_CALL);
  return lease.grantedTTL === "0" ? Infinity : Number(lease.grantedTTL);
}
