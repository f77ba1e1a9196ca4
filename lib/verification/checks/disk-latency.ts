import { formatTime } from "../../common/time";
import {
  checkEachByMetrics,
  notApplicable,
  passed,
  skipped,
  warned,
  type Check,
  type Finding,
} from "../check";
import type { Metrics } from "../probes/metrics";

/**
 * The kinds of disk write that are checked, with etcd's recommended 99th percentiles:
 * https://etcd.io/docs/v3.5/faq/#performance
 */
const writes = [
  // "failed to send out heartbeat on time": "p99 duration should be less than 10ms"
  { name: "WAL fsync", metric: "etcd_disk_wal_fsync_duration_seconds", limitMs: 10 },
  // "apply entries took too long": "p99 duration should be less than 25ms"
  { name: "backend commit", metric: "etcd_disk_backend_commit_duration_seconds", limitMs: 25 },
] as const;
type Write = (typeof writes)[number];

const QUANTILE = 0.99;
/**
 * The minimum number of latency samples needed to judge a disk. With fewer, the 99th percentile is just the slowest
 * sample, which may be an outlier from startup.
 */
const MIN_OBSERVATIONS = 100;
/**
 * The duration above which a disk write counts as a stall: etcd's default election timeout. Stalls are counted
 * separately, because a few of them can cause elections without affecting the 99th percentile.
 */
const STALL_SECONDS = 1;

/** Warns if a member's p99 latency of WAL fsyncs or backend commits, measured since etcd started, is too high. */
export const diskLatency: Check = {
  id: "disk-latency",
  title: "disk latency",
  run: (context) => checkEachByMetrics(context, checkDisks),
};

export function checkDisks(metrics: Metrics): Finding[] {
  const verdicts = writes.map((write) => checkDisk(write, metrics));
  if (verdicts.some(({ outcome }) => outcome === "warned")) return verdicts;
  const verdict = verdicts.find(({ outcome }) => outcome === "skipped") ?? verdicts[0]!;
  return [{ ...verdict, reason: verdicts.map(({ reason }) => reason).join(", ") }];
}

function checkDisk({ name, metric, limitMs }: Write, metrics: Metrics): Finding {
  // The histogram covers etcd's whole uptime, so it can hide a recent slowdown. The Prometheus alerts detect that.
  const total = metrics.histogram(metric);
  if (total === undefined) return skipped(`${name} latency is not reported`);

  // Stalls do not change the outcome, because they may have happened months ago.
  const stalls = `${total.countAbove(STALL_SECONDS)} above ${STALL_SECONDS} s`;
  if (total.count < MIN_OBSERVATIONS) {
    const reason = `${name} not measured yet (${total.count} of ${MIN_OBSERVATIONS} samples, ${stalls})`;
    // This is normal after each deploy, so the verdict mentions it only if the user has asked for this check.
    return notApplicable(reason);
  }

  const p99Ms = (total.quantile(QUANTILE) ?? 0) * 1000;
  const decimals = p99Ms < 10 ? 1 : 0;
  const samples = `${total.count} samples since ${startOf(metrics)}, ${stalls}`;
  const reason = `${name} p99 ${p99Ms.toFixed(decimals)} ms (${samples})`;
  if (p99Ms < limitMs) return { ...passed(reason), kind: "measurement" };
  // This is only a warning, because a disk slow enough to harm the cluster makes other checks time out.
  return warned(
    `${reason}; recommended: below ${limitMs} ms`,
    "Use a dedicated, faster disk (SSD); for the target ssh, see docs/ssh.md#move-to-a-faster-disk. If the disk is fast enough, etcd needs more CPU. A restart resets the measurement. Stop only one member at a time.",
  );
}

/**
 * Formats the start time of a member's process for a message, e.g. `"2026-11-24 01:49 UTC"`. Falls back to the words
 * `"the start"` if the metrics lack that time.
 */
function startOf(metrics: Metrics): string {
  const seconds = metrics.value("process_start_time_seconds");
  return seconds === undefined ? "the start" : formatTime(new Date(seconds * 1000));
}
