import type { ParsedDefinition } from "../definition";
import { DEFAULT_RELEASE } from "../etcd-release";
import { effectiveSettings } from "../settings";
import { formatSize } from "../units";
import { mistakeAt, type Rule } from "./rule";

const QUOTA = "etcd.settings.quotaBackendBytes";

/** Disk size on AWS. */
export const sizingRules: readonly Rule[] = [
  {
    id: "quota-within-data-volume",
    *check(definition) {
      if (definition.aws === undefined) return;
      const { size } = definition.aws.dataVolume;
      const { quota, isGiven } = quotaOf(definition);
      // Defragmenting a member, or sending it a snapshot, creates a second copy. On a full disk, etcd crashes.
      if (2 * quota <= size) return;
      yield isGiven
        ? mistakeAt(
            QUOTA,
            `must be at most half of the data volume (${formatSize(size)}), got ${formatSize(quota)}`,
            "lower it, or increase aws.dataVolume.size",
          )
        : mistakeAt(
            "aws.dataVolume.size",
            `must be at least twice the default quota of ${formatSize(quota)}, got ${formatSize(size)}`,
            "increase it, or lower etcd.settings.quotaBackendBytes",
          );
    },
  },
];

function quotaOf({ etcd }: ParsedDefinition): { readonly quota: number; readonly isGiven: boolean } {
  const { quotaBackendBytes: quota = 0 } = effectiveSettings(etcd.settings, DEFAULT_RELEASE);
  return { quota, isGiven: etcd.settings.quotaBackendBytes !== undefined };
}
