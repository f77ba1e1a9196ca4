import { formatTime } from "../../common/time";
import { checkEachByMetrics, passed, skipped, warned, type Check, type Finding } from "../check";
import type { Metrics } from "../probes/metrics";

/** etcd's recommended 99th percentiles: https://etcd.io/docs/v3.5/faq/#performance */
const writes = [
  // "failed to send out heartbeat on time": "p99 duration should be less than 10ms"
  { name: "WAL fsync", metric: "etcd_disk_wal_fsync_duration_seconds", limitMs: 10 },
  // "apply entries took too long": "p99 duration should be less than 25ms"
  { name: "backend commit", metric: "etcd_disk_backend_commit_duration_seconds", limitMs: 25 },
] as const;
type Write = (typeof writes)[number];

const QUANTILE = 0.99;
/** With fewer samples, the 99th percentile is the slowest one, which may be a single hiccup during the start. */
const MIN_OBSERVATIONS = 100;

/**
 * A slow disk is only a warning: if it affects the cluster, other checks time out. The histograms start with the
 * process, so a disk that became slow just now is not noticed. The alerts do that.
 */
export const diskLatency: Check = {
  id: "disk-latency",
  title: "disk latency",
  run: (context) => checkEachByMetrics(context, checkDisks),
};

function checkDisks(metrics: Metrics): Finding[] {
  const verdicts = writes.map((write) => checkDisk(write, metrics));
  const slow = verdicts.filter(({ outcome }) => outcome === "warned");
  if (slow.length > 0) return slow;
  const report = verdicts.some(({ outcome }) => outcome === "skipped") ? skipped : passed;
  return [report(verdicts.map(({ reason }) => reason).join(", "))];
}

export function checkDisk({ name, metric, limitMs }: Write, metrics: Metrics): Finding {
  const total = metrics.histogram(metric);
  if (total === undefined) return skipped(`${name} latency is not reported`);
  if (total.count < MIN_OBSERVATIONS) {
    return passed(`${name} not measured yet (${total.count} of ${MIN_OBSERVATIONS} samples)`);
  }

  const p99Ms = (total.quantile(QUANTILE) ?? 0) * 1000;
  const decimals = p99Ms < 10 ? 1 : 0;
  const reason = `${name} p99 ${p99Ms.toFixed(decimals)} ms (${total.count} samples since ${startOf(metrics)})`;
  if (p99Ms < limitMs) return passed(reason);
  return warned(
    `${reason}; recommended: below ${limitMs} ms`,
    "Use a dedicated, faster disk (SSD). If the disk is fast enough, etcd needs more CPU. Restarting the member resets the measurement.",
  );
}

/** `2026-11-24 01:49 UTC` */
function startOf(metrics: Metrics): string {
  const seconds = metrics.value("process_start_time_seconds");
  return seconds === undefined ? "the start" : formatTime(new Date(seconds * 1000));
}
