import {
  allMetrics,
  checkEach,
  checkEachByMetrics,
  failed,
  passed,
  permanentFailure,
  respondingMembers,
  skipIfFull,
  skipped,
  warned,
  type Check,
  type CheckContext,
  type Finding,
} from "../check";
import { humanizeBytes } from "../printers/text";
import type { MemberStatus } from "../probes/member-status";
import { ageMs, processAgeMs, type Metrics } from "../probes/metrics";

/**
 * OpenShift's limit for a warning: etcdDatabaseQuotaLowSpace in
 * https://github.com/openshift/cluster-etcd-operator/blob/master/jsonnet/custom.libsonnet
 */
const warnAt = 0.75;
/**
 * etcd's limit for a critical alert: etcdBackendQuotaLowSpace in
 * https://github.com/etcd-io/etcd/blob/main/contrib/mixin/mixin.libsonnet
 */
const failAbove = 0.95;
/** "8GiB is a suggested maximum size": https://etcd.io/docs/v3.5/dev-guide/limit/#storage-size-limit */
const quotaRemedy =
  "Compact the history and run `cdktf-etcd defrag`, delete keys, or raise --quota-backend-bytes (recommended maximum: 8 GiB). At the quota, etcd refuses writes.";

export const databaseSize: Check = {
  id: "database-size",
  title: "database size",
  run: (context) =>
    checkEachByMetrics(context, ({ memberStatus, measured }) => {
      const quotaBytes = measured.value("etcd_server_quota_backend_bytes");
      return skipIfFull(memberStatus) ?? checkSize(memberStatus.dbSizeBytes, quotaBytes);
    }),
};

/** etcd compares the allocated size with the quota, including free pages: `Available` in its storage/quota.go. */
export function checkSize(dbSizeBytes: number, quotaBytes: number | undefined): Finding {
  const size = humanizeBytes(dbSizeBytes);
  if (quotaBytes === undefined) return skipped(`${size}, but the member does not report its quota`);
  if (quotaBytes <= 0) return passed(`${size}, no quota`);
  const share = dbSizeBytes / quotaBytes;
  const reason = `${size}, ${Math.floor(share * 100)}% of the ${humanizeBytes(quotaBytes)} quota`;
  if (share > failAbove) return failed(reason, quotaRemedy);
  if (share >= warnAt) return warned(reason, quotaRemedy);
  return passed(reason);
}

/** The fullest database of a cluster. */
export interface FullDatabase {
  readonly dbSizeBytes: number;
  readonly dbSizeInUseBytes: number;
  /** `undefined` if unknown. */
  readonly quotaBytes: number | undefined;
  readonly revision: bigint;
  /** `undefined` if unknown, or if nothing has been compacted. */
  readonly compactRevision: bigint | undefined;
}

/**
 * What is left to do after the alarm NOSPACE: https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota. The quota
 * applies to the allocated size, which only shrinks when a member is defragmented.
 */
export function freeSpaceRemedy(database: FullDatabase): string {
  const { dbSizeBytes, dbSizeInUseBytes, quotaBytes, revision, compactRevision } = database;
  const hasRoom = (sizeBytes: number): boolean =>
    quotaBytes !== undefined && (quotaBytes <= 0 || sizeBytes <= failAbove * quotaBytes);
  const disarm = "`etcdctl alarm disarm`. Until then, etcd refuses writes.";
  const defragment = `\`cdktf-etcd defrag\`, then ${disarm}`;
  if (hasRoom(dbSizeBytes)) return `There is room again. Run ${disarm}`;
  if (compactRevision !== revision)
    return `Run \`etcdctl compact --physical ${revision}\`, then ${defragment}`;
  return hasRoom(dbSizeInUseBytes)
    ? `Run ${defragment}`
    : "All keys are needed. Delete some, or raise --quota-backend-bytes, then run this check again for the next step.";
}

/**
 * OpenShift's limits for automatic defragmentation: `maxFragmentedPercentage` and `minDefragBytes` (in MiB) in
 * https://github.com/openshift/cluster-etcd-operator/blob/master/pkg/operator/defragcontroller/defragcontroller.go
 */
const warnAtFreePercent = 45;
const smallestDbSizeBytes = 100 * 2 ** 20;

export const fragmentation: Check = {
  id: "fragmentation",
  title: "database fragmentation",
  run: (context) =>
    checkEach(context, (_, status) =>
      // https://etcd.io/docs/v3.5/learning/design-learner/
      status.isLearner ? skipped("a learner cannot be defragmented") : checkFragmentation(status),
    ),
};

export function checkFragmentation({
  dbSizeBytes,
  dbSizeInUseBytes,
}: Pick<MemberStatus, "dbSizeBytes" | "dbSizeInUseBytes">): Finding {
  if (dbSizeInUseBytes === undefined) return skipped("etcd reports the size in use only since 3.4");
  const freePercent =
    dbSizeBytes === 0 ? 0 : Math.floor((100 * (dbSizeBytes - dbSizeInUseBytes)) / dbSizeBytes);
  const reason = `${freePercent}% of ${humanizeBytes(dbSizeBytes)} is free`;
  if (freePercent < warnAtFreePercent || dbSizeBytes < smallestDbSizeBytes) return passed(reason);
  return warned(
    reason,
    "Run `cdktf-etcd defrag` for this cluster. A member does not respond while it is being defragmented.",
  );
}

const hourMs = 3_600_000;
/**
 * Kubernetes compacts every 5 minutes. etcd's automatic compaction runs at least every hour, but the first time only
 * after the retention, which is 10 hours in the longest example:
 * https://etcd.io/docs/v3.5/op-guide/maintenance/#auto-compaction
 */
const longestPauseMs = 24 * hourMs;
/** A hundred times the retention in etcd's example of `--auto-compaction-mode=revision` (same page). */
const burdenRevisions = 100_000n;
const lastRevision = 2n ** 63n - 1n;
/**
 * Enough for a thousand restores with `--bump-revision 1000000000` (https://etcd.io/docs/v3.5/op-guide/recovery/), or
 * for a year with 30,000 writes per second.
 */
const reservedRevisions = 10n ** 12n;

const runOutRemedy =
  "Copy the keys to a new cluster, for example with `etcdctl make-mirror`. Revisions cannot be reset.";

export const compaction: Check = {
  id: "compaction",
  title: "compaction and remaining revisions",
  run: async (context) => {
    const members = respondingMembers(await context.facts);
    if (members.length === 0) return [skipped("no member responds")];
    const revision = members
      .map(({ status }) => status.revision)
      .reduce((highest, value) => (value > highest ? value : highest));
    return [checkRoom(revision) ?? (await checkCompaction(context))];
  },
};

async function checkCompaction(context: CheckContext): Promise<Finding> {
  const histories = (await allMetrics(context)).flatMap((metrics) => historyOf(metrics) ?? []);
  // All members compact at the same time. The one that has run longest has the longest record.
  const [oldest] = histories.sort((one, other) => other.processAgeMs - one.processAgeMs);
  return oldest === undefined ? skipped("no member reports the metrics") : checkHistory(oldest);
}

/** @returns undefined if there are enough revisions left */
export function checkRoom(revision: bigint): Finding | undefined {
  const left = lastRevision - revision;
  if (left >= reservedRevisions) return undefined;
  const reason = `at revision ${revision}, only ${left} below the maximum`;
  return permanentFailure(reason, runOutRemedy);
}

/** The revisions that a member keeps. */
export interface History {
  readonly revision: bigint;
  /** `undefined` if nothing has ever been compacted. */
  readonly compactRevision: bigint | undefined;
  readonly processAgeMs: number;
  /** Minimum time since the last compaction; `undefined` if unknown, because etcd 3.4 does not report it. */
  readonly uncompactedForMs: number | undefined;
}

/** @returns undefined if the member does not report it */
function historyOf(metrics: Metrics): History | undefined {
  const sinceStartMs = processAgeMs(metrics);
  const revision = metrics.value("etcd_debugging_mvcc_current_revision");
  const compactRevision = metrics.value("etcd_debugging_mvcc_compact_revision");
  if (sinceStartMs === undefined || revision === undefined || compactRevision === undefined) return undefined;
  const compactions = metrics.histogram("etcd_debugging_mvcc_db_compaction_total_duration_milliseconds");
  // 0 if there was no compaction since the start.
  const lastAtSeconds = metrics.value("etcd_debugging_mvcc_db_compaction_last") || undefined;
  return {
    revision: BigInt(Math.round(revision)),
    compactRevision: compactRevision > 0 ? BigInt(Math.round(compactRevision)) : undefined,
    processAgeMs: sinceStartMs,
    uncompactedForMs: compactions?.count === 0 ? sinceStartMs : ageMs(metrics, lastAtSeconds),
  };
}

/**
 * Warns if the history is long and has not been compacted for a day, so that common retention settings do not cause
 * warnings.
 */
export function checkHistory({ revision, compactRevision, uncompactedForMs }: History): Finding {
  const kept = revision - (compactRevision ?? 0n);
  const compacted =
    compactRevision === undefined ? "never compacted" : `compacted up to revision ${compactRevision}`;
  if (kept < burdenRevisions || uncompactedForMs === undefined || uncompactedForMs < longestPauseMs) {
    return passed(`at revision ${revision}, ${compacted}`);
  }
  const hours = Math.floor(uncompactedForMs / hourMs);
  const since = compactRevision === undefined ? "" : ` since revision ${compactRevision}`;
  return warned(
    `no compaction for ${hours} h, ${kept} revisions in the history${since}`,
    `Run \`etcdctl compact ${revision}\`, and enable automatic compaction: --auto-compaction-mode and --auto-compaction-retention.`,
  );
}
