/** Keeps a restore of a prefix from filling the database, which would stop the writes of all applications. */
import { settle, type ClusterClient } from "../client";
import { getStatus, type MemberStatus } from "../client/member-status";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { humanizeBytes } from "../common/messages";
import type { HttpOptions } from "../verification/probes/member-http";
import { memberMetrics } from "../verification/probes/metrics";
import type { Session } from "./prefix-session";
import type { StoredKey } from "./stored-keys";

/** The share of its quota up to which the database may be filled. */
const MAX_SHARE = 0.9;
/** How much is written between two checks of a large database. */
const MAX_UNCHECKED_BYTES = 2 ** 20;

/** The size of a page of bbolt on most machines. */
const PAGE_BYTES = 4096;
/** How far etcd fills a page before it starts the next one: `FillPercent` in its server/storage/backend/batch_tx.go. */
const FILLED_BYTES = 0.9 * PAGE_BYTES;
/** What a record needs besides its key and value: bbolt's header, the revision, and the other fields of `KeyValue`. */
const RECORD_OVERHEAD_BYTES = 56;
/** The pages above the leaves of bbolt's tree add about 1%. */
const BRANCH_FACTOR = 1.01;

/** The fullest database and the smallest quota among the members that respond. */
export interface Space {
  readonly status: MemberStatus;
  readonly quotaBytes: number;
}

/**
 * Reads how full the database is.
 *
 * @param definedQuotaBytes the quota of the definition, which only counts if no member reports its own
 * @throws {ExternalError} if an alarm is active
 */
export async function readSpace(
  client: ClusterClient,
  http: HttpOptions,
  definedQuotaBytes: number,
): Promise<Space> {
  const members = await Promise.all(
    client.all.map((member) =>
      Promise.all([settle(getStatus(member)), settle(memberMetrics(member.endpoint, http))]),
    ),
  );
  const statuses = members.flatMap(([status]) => (status.ok ? status.value : []));
  statuses.forEach(refuseAlarm);

  const [fullest] = statuses.toSorted((a, b) => usedBytes(b) - usedBytes(a));
  const quotas = members.flatMap(([, metrics]) =>
    metrics.ok ? (metrics.value.value("etcd_server_quota_backend_bytes") ?? []) : [],
  );
  return {
    status: fullest ?? (await client.hedged(getStatus)).value,
    quotaBytes: quotas.length === 0 ? definedQuotaBytes : Math.min(...quotas),
  };
}

function refuseAlarm({ alarms: [alarm] }: MemberStatus): void {
  if (alarm === undefined) return;
  throw new ExternalError(`the alarm ${alarm.type} is active, so the cluster accepts no writes`, {
    remedy: `for the repair, run ${quotedCommand("verify")}`,
  });
}

/** Returns the size of a database without its free pages, which etcd fills before the file grows. */
const usedBytes = ({ dbSizeBytes, dbSizeInUseBytes }: MemberStatus): number =>
  dbSizeInUseBytes ?? dbSizeBytes;

/**
 * Estimates how much of the database these keys take when they are written. A replaced value stays in the history, so
 * it frees nothing.
 *
 * A leaf has at least two records, and takes whole pages. So values of just over 2 kB need twice their size:
 * `splitIndex` in https://github.com/etcd-io/bbolt/blob/main/node.go
 */
export function estimateBytes(keys: readonly StoredKey[]): number {
  let pages = 0;
  let leaf = { records: 0, bytes: 0 };

  for (const { key, valueBytes } of keys) {
    const recordBytes = key.length + valueBytes + RECORD_OVERHEAD_BYTES;
    if (leaf.records >= 2 && leaf.bytes + recordBytes > FILLED_BYTES) {
      pages += Math.ceil(leaf.bytes / PAGE_BYTES);
      leaf = { records: 0, bytes: 0 };
    }
    leaf.records += 1;
    leaf.bytes += recordBytes;
  }

  pages += Math.ceil(leaf.bytes / PAGE_BYTES);
  return Math.ceil(pages * PAGE_BYTES * BRANCH_FACTOR);
}

/** @throws {ExternalError} if `addedBytes` would fill the database beyond 90% of its quota */
export function requireRoom({ status, quotaBytes }: Space, addedBytes: number): void {
  const neededBytes = usedBytes(status) + addedBytes;
  if (neededBytes <= MAX_SHARE * quotaBytes) return;

  // With this quota, `verify` has no reason to warn afterwards.
  const wantedMiB = Math.ceil((1.5 * neededBytes) / 2 ** 20);
  const compact = quotedCommand(`etcdctl compact ${status.revision} --physical --command-timeout=10m`);
  throw new ExternalError(
    `the keys need about ${humanizeBytes(addedBytes)}, which would fill the database to ${describeExcess(neededBytes, quotaBytes)}`,
    {
      remedy: [
        `set etcd.settings.quotaBackendBytes to ${wantedMiB}MiB or more, and run ${quotedCommand("up")}`,
        `or discard the history, which still has deleted and replaced values: run ${compact}`,
      ].join("\n"),
    },
  );
}

/** Checks the database again between writes, because applications fill it too. */
export class SpaceGuard {
  /** The size of each member's database file at its first check, by member ID. */
  private readonly firstFileBytes = new Map<string, number>();
  private uncheckedBytes = Infinity;

  constructor(
    private readonly session: Session,
    private readonly quotaBytes: number,
  ) {}

  /**
   * Call this before each write.
   *
   * @throws {ExternalError} if these keys no longer fit
   */
  async admit(keys: readonly StoredKey[]): Promise<void> {
    const { session, quotaBytes, firstFileBytes } = this;
    const addedBytes = estimateBytes(keys);
    this.uncheckedBytes += addedBytes;
    if (this.uncheckedBytes < Math.min(quotaBytes / 100, MAX_UNCHECKED_BYTES)) return;
    this.uncheckedBytes = 0;

    const status = await session.send(getStatus);
    refuseAlarm(status);
    requireRoom({ status, quotaBytes }, addedBytes);

    // The quota applies to the file, which can grow although it has free pages: a large value needs adjacent ones.
    const { memberId, dbSizeBytes } = status;
    const firstBytes = firstFileBytes.get(memberId) ?? dbSizeBytes;
    firstFileBytes.set(memberId, firstBytes);
    if (dbSizeBytes <= Math.max(firstBytes, MAX_SHARE * quotaBytes)) return;
    throw new ExternalError(`the database file has grown to ${describeExcess(dbSizeBytes, quotaBytes)}`, {
      remedy: `run ${quotedCommand("defrag")}`,
    });
  }
}

const describeExcess = (bytes: number, quotaBytes: number): string =>
  `${humanizeBytes(bytes)}, over ${100 * MAX_SHARE}% of its quota of ${humanizeBytes(quotaBytes)}`;
