import type { AwsCluster, EtcdConfig } from "../cluster";
import { DEFAULT_RELEASE } from "../etcd-release";
import { effectiveSettings } from "../settings";
import { formatSize } from "../units";
import { issueAt, type Rule } from "./rule";

const GIB = 2 ** 30;

/** Returns etcd's database quota, and the disk space in `bytes` that a member needs for a database of that size. */
export function neededDiskSpace({ settings, backup }: EtcdConfig): { quota: number; bytes: number } {
  const { quotaBackendBytes: quota = 0 } = effectiveSettings(settings, DEFAULT_RELEASE);
  // Defragmenting makes a second copy. With hourly backups, add a snapshot, its compressed copy and etcd's log.
  return { quota, bytes: Math.ceil(quota * (backup === undefined ? 2 : 4.5)) };
}

/** Returns a warning if the data volume is too small for hourly backups of a database at its quota. */
export function dataVolumeWarning({ aws, etcd }: AwsCluster): string | undefined {
  const { quota, bytes } = neededDiskSpace(etcd);
  const neededGiB = Math.ceil(bytes / GIB);
  if (aws.dataVolume.sizeGiB >= neededGiB) return undefined;

  return `hourly backups can run out of disk space before the database reaches its quota of ${formatSize(quota)}. Increase aws.dataVolume.size to ${neededGiB}GiB`;
}

/** Validation rules for the size of the data volume on AWS. */
export const sizingRules: readonly Rule[] = [
  function* quotaWithinDataVolume({ aws, etcd }) {
    if (aws === undefined) return;
    const { size } = aws.dataVolume;
    const { quotaBackendBytes: quota = 0 } = effectiveSettings(etcd.settings, DEFAULT_RELEASE);
    // Defragmenting a member, or sending it a snapshot, creates a second copy. On a full disk, etcd crashes.
    if (2 * quota <= size) return;
    yield etcd.settings.quotaBackendBytes !== undefined
      ? issueAt(
          "etcd.settings.quotaBackendBytes",
          `must be at most half of the data volume (${formatSize(size)}), got ${formatSize(quota)}`,
          "lower it, or increase aws.dataVolume.size",
        )
      : issueAt(
          "aws.dataVolume.size",
          `must be at least twice the default quota of ${formatSize(quota)}, got ${formatSize(size)}`,
          "increase it, or lower etcd.settings.quotaBackendBytes",
        );
  },
];
