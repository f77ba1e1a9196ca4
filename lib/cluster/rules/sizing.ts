import type { ParsedDefinition } from "../definition";
import { BYTES_PER_GIB, DATA_VOLUME, GP3 } from "../definition-aws";
import { DEFAULT_RELEASE } from "../etcd-release";
import { effectiveSettings } from "../settings";
import { formatSize } from "../units";
import { mistakeAt, type Rule } from "./rule";

const QUOTA = "etcd.settings.quotaBackendBytes";

/** Disk size on AWS. */
export const sizingRules: readonly Rule[] = [
  {
    id: "quota-within-data-volume",
    needs: [QUOTA, "aws.dataVolume.size"],
    *check(definition) {
      if (definition.aws === undefined) return;
      const size = definition.aws.dataVolume?.size ?? DATA_VOLUME.sizeBytes;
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
  {
    id: "gp3-limits",
    needs: ["aws.dataVolume.size", "aws.dataVolume.iops", "aws.dataVolume.throughputMiBps"],
    *check({ aws }) {
      const { sizeBytes, iops: baseline, throughputMiBps: base } = DATA_VOLUME;
      const { size = sizeBytes, iops = baseline, throughputMiBps = base } = aws?.dataVolume ?? {};
      if (size % BYTES_PER_GIB !== 0 || size < BYTES_PER_GIB || size > GP3.maxSizeBytes)
        yield mistakeAt(
          "aws.dataVolume.size",
          `must be a whole number of GiB from 1GiB to ${formatSize(GP3.maxSizeBytes)}, got ${formatSize(size)}`,
        );
      // The baseline is available for any size.
      const maxIops = Math.max(baseline, Math.floor((GP3.maxIopsPerGiB * size) / BYTES_PER_GIB));
      if (iops > maxIops)
        yield mistakeAt(
          "aws.dataVolume.iops",
          `must be at most ${maxIops} for a ${formatSize(size)} volume (${GP3.maxIopsPerGiB} IOPS per GiB), got ${iops}`,
        );
      const maxThroughput = Math.floor(GP3.maxMiBpsPerIops * iops);
      if (throughputMiBps > maxThroughput)
        yield mistakeAt(
          "aws.dataVolume.throughputMiBps",
          `must be at most ${maxThroughput} with ${iops} IOPS (${GP3.maxMiBpsPerIops} MiB/s per IOPS), got ${throughputMiBps}`,
        );
    },
  },
];

function quotaOf({ etcd }: ParsedDefinition): { readonly quota: number; readonly isGiven: boolean } {
  const { quotaBackendBytes: quota = 0 } = effectiveSettings(etcd?.settings ?? {}, DEFAULT_RELEASE);
  return { quota, isGiven: etcd?.settings?.quotaBackendBytes !== undefined };
}
