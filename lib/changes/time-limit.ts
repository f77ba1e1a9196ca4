/** How long to wait for members, on every target. */
import { parseSize } from "../cluster/units";
import type { ClusterState } from "./cluster-state";

export interface TimeLimit {
  /** How long to wait for a member: `--timeout`, or the default for an empty database. */
  readonly timeoutMs: number;
  /** Whether `timeoutMs` is from `--timeout`, so that it does not grow with the database. @default false */
  readonly isTimeoutGiven?: boolean | undefined;
}

/**
 * Extra waiting time for large databases: 2 minutes per GB. A new member needs 64 s to receive a GB at 15 MiB/s. On two
 * cores, we measured 6 s for etcd 3.6 to open it, and 39 s to hash it outside of the page cache, as the initial
 * corruption check does after a reboot.
 */
const MS_PER_100_MB = 12_000;
/** Upper bound for the database size. Members report their own sizes, and must not make a run wait forever. */
const MAX_BYTES = 100e9;

/** Advice for errors that occur when the limit of {@link timeLimitMs} is exceeded. */
export const WAIT_LONGER = "to wait longer, use --timeout; its default grows with the database";

export function timeLimitMs({ timeoutMs, isTimeoutGiven = false }: TimeLimit, databaseBytes: number): number {
  if (isTimeoutGiven) return timeoutMs;

  return timeoutMs + Math.floor(Math.min(databaseBytes, MAX_BYTES) / 100e6) * MS_PER_100_MB;
}

/**
 * Returns the size of the largest database, or the quota if there is data of unknown size. It sets the time limit for
 * every member, because a member that is new or far behind receives a copy.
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

/** The quota of the definition, in bytes. */
export function quotaIn({ wanted }: ClusterState): number {
  const parsed = parseSize(wanted[0]?.settings[QUOTA] ?? "0");
  return (parsed.ok ? parsed.value : Infinity) || DEFAULT_QUOTA_BYTES;
}
