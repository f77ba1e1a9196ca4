import type { MemberStatus } from "../../client/member-status";
import { hasDefinition, quotedCommand } from "../../common/advice";
import { humanizeBytes } from "../../common/messages";
import {
  checkEach,
  checkEachByMetrics,
  failed,
  passed,
  respondingMembers,
  skipIfFull,
  skipped,
  warned,
  type Check,
  type Finding,
} from "../check";

/**
 * The fraction of the storage quota at which the database size causes a warning. This is OpenShift's limit:
 * etcdDatabaseQuotaLowSpace in https://github.com/openshift/cluster-etcd-operator/blob/master/jsonnet/custom.libsonnet
 */
const warnAt = 0.75;
/**
 * The fraction of the storage quota above which the database size check fails. This is etcd's limit for a critical
 * alert: etcdBackendQuotaLowSpace in https://github.com/etcd-io/etcd/blob/main/contrib/mixin/mixin.libsonnet
 */
const failAbove = 0.95;

/**
 * Returns the advice to raise the database quota, up to etcd's suggested maximum of 8 GiB:
 * https://etcd.io/docs/v3.5/dev-guide/limit/#storage-size-limit
 */
const raiseQuotaRemedy = (): string =>
  hasDefinition()
    ? `raise etcd.settings.quotaBackendBytes (recommended maximum: 8GiB; on AWS, a compressed backup must fit in 5 GiB) and run ${quotedCommand("up")}`
    : "raise etcd's --quota-backend-bytes (recommended maximum: 8 GiB)";

/**
 * Returns the `etcdctl compact` command for a revision, in backticks for use in a message. It sets a timeout, because
 * compacting a long history takes more than etcdctl's default of 5 s.
 */
const compactCommand = (revision: bigint): string =>
  quotedCommand(`etcdctl compact ${revision} --physical --command-timeout=10m`);

/** The advice for a refusal of `defrag`. It is always shown, because the checks read no leases. */
const IF_LEASES_ARE_SHORT = "If short leases could expire meanwhile, defrag requires --allow-downtime.";

export const databaseSize: Check = {
  id: "database-size",
  title: "database size",
  run: async (context) => {
    // All members get the same advice, because the history is compacted once for the cluster.
    const revision = latestRevision(respondingMembers(await context.facts));
    const remedy = `Run ${compactCommand(revision)}, then ${quotedCommand("defrag")}. ${IF_LEASES_ARE_SHORT} If the file stays too large, ${raiseQuotaRemedy()}. At the quota, etcd refuses writes.`;
    return checkEachByMetrics(context, (metrics, status) => {
      const quotaBytes = metrics.value("etcd_server_quota_backend_bytes");
      return skipIfFull(status) ?? checkSize(status.dbSizeBytes, quotaBytes, remedy);
    });
  },
};

export const latestRevision = (members: readonly { readonly status: MemberStatus }[]): bigint =>
  members.reduce((latest, { status: { revision } }) => (revision > latest ? revision : latest), 0n);

/** Checks a database's file size against its quota: warns from 75%, and fails above 95%. */
export function checkSize(dbSizeBytes: number, quotaBytes: number | undefined, remedy?: string): Finding {
  const size = humanizeBytes(dbSizeBytes);
  if (quotaBytes === undefined) return skipped(`${size}, but the member does not report its quota`);
  if (quotaBytes <= 0) return passed(`${size}, no quota`);

  // Free pages count towards the quota: `Available` in etcd's storage/quota.go.
  const share = dbSizeBytes / quotaBytes;
  const reason = `${size}, ${Math.floor(share * 100)}% of the ${humanizeBytes(quotaBytes)} quota`;
  if (share > failAbove) return failed(reason, remedy);
  if (share >= warnAt) return warned(reason, remedy);
  return passed(reason);
}

/**
 * The size, quota and revisions of a database that has run out of space (NOSPACE), used to choose the recovery advice.
 * If members differ, it holds the largest sizes, the smallest quota and the latest revisions.
 */
export interface FullDatabase {
  readonly dbSizeBytes: number;
  readonly dbSizeInUseBytes: number;
  /** The smallest quota of any member; `undefined` if unknown. */
  readonly quotaBytes: number | undefined;
  readonly revision: bigint;
  /** The revision of the last compaction, from the members' metrics; `undefined` if no member reports it. */
  readonly compactRevision: bigint | undefined;
}

/**
 * Returns advice for recovering from a NOSPACE alarm: compact, defragment and disarm, omitting steps that are no longer
 * needed. Compacting alone is not enough, because the quota applies to the file size, which only defragmenting reduces:
 * https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota
 */
export function freeSpaceRemedy(database: FullDatabase): string {
  const { dbSizeBytes, dbSizeInUseBytes, quotaBytes, revision, compactRevision } = database;
  const hasRoom = (sizeBytes: number): boolean =>
    quotaBytes !== undefined && (quotaBytes <= 0 || sizeBytes <= failAbove * quotaBytes);
  const disarm = `${quotedCommand("etcdctl alarm disarm")}. Until then, etcd refuses writes.`;
  const defragment = `${quotedCommand("defrag")}, then ${disarm}`;

  if (hasRoom(dbSizeBytes)) return `There is room again. Run ${disarm}`;
  if (compactRevision !== revision) return `Run ${compactCommand(revision)}, then ${defragment}`;
  return hasRoom(dbSizeInUseBytes)
    ? `Run ${defragment}`
    : `The keys alone fill the database: ${raiseQuotaRemedy()}, or delete keys that you do not need. This check then still fails, and names the next step.`;
}

/**
 * The percentage of unused space in a database file at which fragmentation causes a warning. Files smaller than
 * `smallestDbSizeBytes` are exempt. Both values are OpenShift's limits for automatic defragmentation:
 * `maxFragmentedPercentage` and `minDefragBytes` (in MiB) in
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
    `Run ${quotedCommand("defrag")}. A member does not respond while it is being defragmented. ${IF_LEASES_ARE_SHORT}`,
  );
}
