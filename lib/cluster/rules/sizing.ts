import { DEFAULT_RELEASE } from "../etcd-release";
import { effectiveSettings } from "../settings";
import { formatSize } from "../units";
import { mistakeAt, type Rule } from "./rule";

/** Disk size on AWS. */
export const sizingRules: readonly Rule[] = [
  function* quotaWithinDataVolume({ aws, etcd }) {
    if (aws === undefined) return;
    const { size } = aws.dataVolume;
    const { quotaBackendBytes: quota = 0 } = effectiveSettings(etcd.settings, DEFAULT_RELEASE);
    // Defragmenting a member, or sending it a snapshot, creates a second copy. On a full disk, etcd crashes.
    if (2 * quota <= size) return;
    yield etcd.settings.quotaBackendBytes !== undefined
      ? mistakeAt(
          "etcd.settings.quotaBackendBytes",
          `must be at most half of the data volume (${formatSize(size)}), got ${formatSize(quota)}`,
          "lower it, or increase aws.dataVolume.size",
        )
      : mistakeAt(
          "aws.dataVolume.size",
          `must be at least twice the default quota of ${formatSize(quota)}, got ${formatSize(size)}`,
          "increase it, or lower etcd.settings.quotaBackendBytes",
        );
  },
];
