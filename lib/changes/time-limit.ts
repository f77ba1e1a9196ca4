/** How long to wait for members, on every target. */
import { parseSize } from "../cluster/units";
import type { ClusterState } from "./cluster-state";

export interface TimeLimit {
  /** How long to wait for a member: the value of `--timeout`, or a default that is extended for large databases. */
  readonly timeoutMs: number;
  /**
   * Whether the user set `timeoutMs` with `--timeout`. If so, it is not extended for large databases. @default false
   */
  readonly isTimeoutGiven?: boolean | undefined;
}

/**
 * Extra waiting time for large databases: 2 minutes per GB. A new member needs 64 s to receive a GB at 15 MiB/s. On two
 * cores, we measured 6 s for etcd 3.6 to open it, and 39 s to hash it outside of the page cache, as the initial
 * corruption check does after a reboot.
 */
const MS_PER_100_MB = 12_000;
/** Largest database size for which the timeout is extended, so that a wrongly reported size cannot make it endless. */
const MAX_BYTES = 100e9;

/** Advice for errors that occur when the limit of {@link timeLimitMs} is exceeded. */
export const WAIT_LONGER = "to wait longer, use --timeout; its default grows with the database";

export function timeLimitMs({ timeoutMs, isTimeoutGiven = false }: TimeLimit, databaseBytes: number): number {
  if (isTimeoutGiven) return timeoutMs;

  return timeoutMs + Math.floor(Math.min(databaseBytes, MAX_BYTES) / 100e6) * MS_PER_100_MB;
}

/**
 * Returns the size of the largest database among the members, or the backend quota if they have data but no size is
 * known. Every member's timeout is based on this size, because a new or lagging member receives a full copy.
 */
export function largestDatabaseBytes(state: ClusterState): number {
  const { actual, statuses = [] } = state;
  const files = actual.map(({ databaseBytes = 0 }) => databaseBytes);
  const sizes = [...files, ...statuses.map(({ dbSizeBytes }) => dbSizeBytes)].filter((bytes) => bytes > 0);
  if (sizes.length > 0) return Math.max(...sizes);

  // On AWS, the sizes are unknown while the members have no leader.
  return actual.some(({ data }) => data === "kept") ? quotaIn(state) : 0;
}

export const QUOTA = "etcd.settings.quotaBackendBytes";
/**
 * etcd's default quota: `DefaultQuotaBytes` in
 * https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/quota.go.
 */
const DEFAULT_QUOTA_BYTES = 2 * 2 ** 30;

/** Returns the backend quota that the definition sets, in bytes, or etcd's default if it sets none. */
export function quotaIn({ wanted }: ClusterState): number {
  const parsed = parseSize(wanted[0]?.settings[QUOTA] ?? "0");
  return (parsed.ok ? parsed.value : Infinity) || DEFAULT_QUOTA_BYTES;
}
