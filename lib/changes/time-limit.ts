/** How long to wait for members, on every target. */
import { parseSize } from "../cluster/units";
import type { ClusterState } from "./cluster-state";

export interface TimeLimit {
  /** How long to wait for a member: `--timeout` or its default, before any extra time for a large database. */
  readonly timeoutMs: number;
  /** Whether the user passed `--timeout`. If so, `timeoutMs` is not extended for large databases. @default false */
  readonly isTimeoutGiven?: boolean | undefined;
}

/**
 * Extra time to wait for a member, per 100 MB of database (2 minutes per GB). For each GB, this covers receiving it
 * (64 s at 15 MiB/s), opening it (6 s), and hashing it in etcd's initial corruption check (39 s). The last two were
 * measured with etcd 3.6 on two cores, the hash with a cold page cache.
 */
const MS_PER_100_MB = 12_000;
/** Cap on the database size from which timeouts are calculated, in case a member reports a wrong, huge size. */
const MAX_BYTES = 100e9;

/** Advice that is added to the error when waiting for a member times out. */
export const WAIT_LONGER = "to wait longer, use --timeout; its default grows with the database";

export function timeLimitMs({ timeoutMs, isTimeoutGiven = false }: TimeLimit, databaseBytes: number): number {
  if (isTimeoutGiven) return timeoutMs;

  return timeoutMs + Math.floor(Math.min(databaseBytes, MAX_BYTES) / 100e6) * MS_PER_100_MB;
}

/**
 * Returns the size of the largest database among the members. If members have data but none reports a size, returns
 * etcd's storage quota as an estimate.
 *
 * Used to scale timeouts, because a new or lagging member must receive a full copy of the database.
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
 * etcd's default database size quota: `DefaultQuotaBytes` in
 * https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/quota.go.
 */
const DEFAULT_QUOTA_BYTES = 2 * 2 ** 30;

/** Returns the backend quota that the definition sets, in bytes, or etcd's default if it sets none. */
export function quotaIn({ wanted }: ClusterState): number {
  const parsed = parseSize(wanted[0]?.settings[QUOTA] ?? "0");
  return (parsed.ok ? parsed.value : Infinity) || DEFAULT_QUOTA_BYTES;
}
