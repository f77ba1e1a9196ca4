/** A member that is being defragmented does not pass on its clients' renewals, so their leases can expire. */
import { settle, type MemberClient } from "../client";
import type { MemberStatus } from "../client/member-status";
import { UsageError } from "../common/errors";
import { humanizeBytes } from "../common/messages";
import { humanizeDuration } from "../common/time";
import { defaultCallTimeoutMs, type ClusterConnection } from "../verification/options";
import { memberMetrics } from "../verification/probes/metrics";

/** The shortest safe TTL, as a multiple of a pause: doubled as a margin, it must fit into two thirds of the TTL. */
const SAFE_TTL_FACTOR = 3;
/** The pause to expect for each GB in use, until one has been measured. */
const EXPECTED_SECONDS_PER_GB = 10;
const PAUSE_METRIC = "etcd_disk_backend_defrag_duration_seconds";
/** How many leases are read at once. */
const BATCH_SIZE = 200;
/** etcd sorts all leases for the list, and the requests of a batch wait for each other. */
const LONG_CALL = { callTimeoutMs: 60_000 };

/** The refusal to defragment, because a lease could expire. */
export class LeaseRiskError extends UsageError {
  constructor(message: string) {
    super(message, {
      remedy:
        "stop the applications that hold such leases\nto accept the loss instead, run the same command with --allow-downtime",
    });
  }
}

/** How long a member did not respond, because it was defragmented. */
export interface Pause {
  readonly name: string;
  readonly durationMs: number;
}

/**
 * Checks that a lease of `ttlSeconds` outlasts the expected pause of each of `members`.
 *
 * @throws {LeaseRiskError} if it is too short
 */
export function requireSmallDatabases(members: readonly MemberStatus[], ttlSeconds: number): void {
  const bytes = Math.max(0, ...members.map((status) => status.dbSizeInUseBytes ?? status.dbSizeBytes));
  if (outlasts(ttlSeconds, (EXPECTED_SECONDS_PER_GB * bytes) / 1e9)) return;

  throw new LeaseRiskError(
    `a lease of ${ttlSeconds} s could expire while a member copies ${humanizeBytes(bytes)}, which would delete its keys`,
  );
}

/**
 * Checks that a lease of `ttlSeconds` outlasts a pause of the member `next` that is as long as the last one.
 *
 * @throws {LeaseRiskError} if it is too short
 */
export function requireShortPause({ name, durationMs }: Pause, next: string, ttlSeconds: number): void {
  if (outlasts(ttlSeconds, durationMs / 1000)) return;

  throw new LeaseRiskError(
    `stopped before ${next}: ${name} paused for ${humanizeDuration(durationMs)}, so a lease of ${ttlSeconds} s could expire, which would delete its keys`,
  );
}

/**
 * Returns the longest of the members' average pauses since their start, so that a repeated command does not get past
 * {@link requireShortPause} one member at a time. Undefined if no member's metrics show a defragmentation. A member
 * that serves no metrics counts as never defragmented, because a refusal would be permanent for it.
 */
export async function earlierPause(
  members: readonly { readonly member: MemberClient; readonly name: string }[],
  { tls }: ClusterConnection,
): Promise<Pause | undefined> {
  const pauses = members.map(async ({ member, name }): Promise<Pause[]> => {
    const metrics = await settle(
      memberMetrics(member.endpoint, { tls, callTimeoutMs: defaultCallTimeoutMs }),
    );
    const seconds = metrics.ok ? metrics.value.average(PAUSE_METRIC) : undefined;
    return seconds === undefined ? [] : [{ name, durationMs: 1000 * seconds }];
  });
  return (await Promise.all(pauses)).flat().toSorted((a, b) => b.durationMs - a.durationMs)[0];
}

const outlasts = (ttlSeconds: number, pauseSeconds: number): boolean =>
  ttlSeconds >= SAFE_TTL_FACTOR * pauseSeconds;

/**
 * Returns the TTL of the shortest lease; `Infinity` without leases.
 *
 * @param voter the member to ask, preferably the leader
 */
export async function shortestLeaseSeconds(voter: {
  readonly member: MemberClient;
  readonly status: MemberStatus;
}): Promise<number> {
  const { leases } = await voter.member.call((etcd, call) => etcd.leaseClient.leaseLeases(call), LONG_CALL);
  // The leader lists the leases that expire next first. A follower knows no expiry, so its order is random: `Leases` in
  // https://github.com/etcd-io/etcd/blob/release-3.6/server/lease/lessor.go
  const count = voter.status.isLeader ? BATCH_SIZE : leases.length;

  let shortest = Infinity;
  for (let start = 0; start < count; start += BATCH_SIZE) {
    const batch = leases.slice(start, start + BATCH_SIZE);
    const seconds = await Promise.all(batch.map(({ ID }) => grantedSeconds(voter.member, ID)));
    shortest = Math.min(shortest, ...seconds);
  }
  return shortest;
}

/** Returns the TTL with which a lease was granted; `Infinity` if the lease has ended. */
async function grantedSeconds(member: MemberClient, ID: string): Promise<number> {
  const lease = await member.call((etcd, call) => etcd.leaseClient.leaseTimeToLive({ ID }, call), LONG_CALL);
  return lease.grantedTTL === "0" ? Infinity : Number(lease.grantedTTL);
}
