import { formatTime } from "../../certificates/facts";
import { pause, settle } from "../../client";
import {
  checkEachByMetrics,
  passed,
  skipped,
  warned,
  type Check,
  type CheckContext,
  type Finding,
  type Measured,
} from "../check";
import { memberMetrics, type Histogram, type Metrics } from "../probes/metrics";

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
/** How long to measure a disk that has been slow. Under load, a healthy disk syncs hundreds of times in this time. */
const WINDOW_MS = 1000;
const MIN_WINDOW_MS = 300;
/** Minimum time for requesting the metrics again. */
const SCRAPE_MS = 800;

/**
 * A slow disk is only a warning: if it affects the cluster, other checks time out. The histograms start with the
 * process. If they show a slow disk, a second measurement checks whether it is still slow, which needs a busy member. A
 * disk that became slow just now is not noticed; monitoring with the alerts of etcd's mixin
 * (contrib/mixin/mixin.libsonnet) does that.
 */
export const diskLatency: Check = {
  id: "disk-latency",
  title: "disk latency",
  run: (context) => checkEachByMetrics(context, (member) => check(context, member)),
};

async function check(context: CheckContext, member: Measured): Promise<Finding[]> {
  const { measured } = member;
  const everSlow = writes.some((write) => isSlow(write, measured.histogram(write.metric)));
  const later = everSlow ? await measureAgain(context, member) : undefined;
  const verdicts = writes.map((write) => checkDisk(write, measured, later));
  const slow = verdicts.filter(({ outcome }) => outcome === "warned");
  if (slow.length > 0) return slow;
  const report = verdicts.some(({ outcome }) => outcome === "skipped") ? skipped : passed;
  return [report(verdicts.map(({ reason }) => reason).join(", "))];
}

async function measureAgain(context: CheckContext, { endpoint }: Measured): Promise<Metrics | undefined> {
  const windowMs = Math.min(WINDOW_MS, context.budgetMs() - SCRAPE_MS);
  if (windowMs < MIN_WINDOW_MS || !(await pause(windowMs, context.signal))) return undefined;
  const answer = await settle(memberMetrics(endpoint, context.tls, context.budgetMs()));
  return answer.ok ? answer.value : undefined;
}

const isSlow = ({ limitMs }: Write, histogram: Histogram | undefined): boolean =>
  histogram !== undefined &&
  histogram.count >= MIN_OBSERVATIONS &&
  (histogram.quantile(QUANTILE) ?? 0) * 1000 >= limitMs;

/** @param later the second measurement, if there is one */
export function checkDisk(write: Write, first: Metrics, later: Metrics | undefined): Finding {
  const { name, metric, limitMs } = write;
  const total = first.histogram(metric);
  if (total === undefined) return skipped(`${name} latency is not reported`);
  if (total.count < MIN_OBSERVATIONS) {
    return passed(`${name} not measured yet (${total.count} of ${MIN_OBSERVATIONS} samples)`);
  }
  const sinceStart = `${p99(total)} (${total.count} samples since ${startOf(first)})`;
  if (!isSlow(write, total)) return passed(`${name} p99 ${sinceStart}`);

  const recent = later?.histogram(metric)?.since(total);
  const isBusy = recent !== undefined && recent.count >= MIN_OBSERVATIONS;
  const now = isBusy ? `${p99(recent)} (last ${recent.count} samples), ` : "";
  if (isBusy && !isSlow(write, recent)) return passed(`${name} p99 ${now}${sinceStart}`);
  return warned(
    `${name} p99 ${now}${sinceStart}; recommended: below ${limitMs} ms`,
    "Use a dedicated, faster disk (SSD), and test it with `fio --fdatasync=1`. If the disk is fast enough, etcd needs more CPU. Restarting the member resets the measurement.",
  );
}

const p99 = (histogram: Histogram): string => {
  const ms = (histogram.quantile(QUANTILE) ?? 0) * 1000;
  return `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
};

/** `2026-11-24 01:49 UTC` */
function startOf(metrics: Metrics): string {
  const seconds = metrics.value("process_start_time_seconds");
  return seconds === undefined ? "the start" : formatTime(new Date(seconds * 1000));
}
