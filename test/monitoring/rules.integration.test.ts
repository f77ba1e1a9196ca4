/** `promtool test rules` with one sample per minute. Each case lists all alerts that fire, so the others must not. */
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { cli, inEmptyFolder } from "../support/in-process";
import { promtool } from "../support/prometheus";
import { alertsIn } from "./support/rules";

/** The value in a minute; undefined if the series is absent. */
type Series = (minute: number) => number | undefined;
type Metrics = Record<string, Series>;

interface Case {
  readonly title: string;
  /** @default 3 */
  readonly members?: number;
  /** What differs from a healthy cluster. */
  readonly metrics: Metrics;
  /** The alerts that fire, by minute. In the minutes before the first entry, none does. */
  readonly firing: Readonly<Record<number, readonly string[]>>;
}

const DAY = 86_400;
const etcd = (name: string, member: number, more = ""): string =>
  `${name}{job="etcd-demo",cluster="demo",member="etcd-${member}"${more}}`;
const verify = (name: string, more = ""): string => `cdktf_etcd_verify_${name}{cluster="demo"${more}}`;
const ALARMS = verify("check_outcome", ',check="no-alarms"');
const BACKUP = verify("latest_backup_timestamp_seconds");
const LAST_RUN = verify("last_run_timestamp_seconds");
const range = (count: number): number[] => [...Array(count).keys()];
const merge = (parts: readonly Metrics[]): Metrics =>
  Object.fromEntries(parts.flatMap((part) => Object.entries(part)));
const without = (metrics: Metrics): Metrics =>
  merge(Object.keys(metrics).map((name) => ({ [name]: () => undefined })));

function certificate(renewal: number, expiry: number, untilMinute = Infinity): Metrics {
  const labels = ',purpose="server",owner="etcd-0"';
  return {
    [verify("certificate_renewal_timestamp_seconds", labels)]: (at) =>
      at < untilMinute ? renewal : undefined,
    [verify("certificate_expiry_timestamp_seconds", labels)]: (at) => (at < untilMinute ? expiry : undefined),
  };
}

/** A histogram with 1000 samples a minute. A share of them takes up to a second, and the stalls take two. */
function disk(name: string, slowShare: number, stalls: (minute: number) => number = () => 0): Metrics {
  const metric = `etcd_disk_${name}_duration_seconds`;
  const all: Series = (at) => at * 1000 + stalls(at);
  return {
    [etcd(`${metric}_bucket`, 1, ',le="0.128"')]: (at) => at * 1000 * (1 - slowShare),
    [etcd(`${metric}_bucket`, 1, ',le="1.024"')]: (at) => at * 1000,
    [etcd(`${metric}_bucket`, 1, ',le="2.048"')]: all,
    [etcd(`${metric}_bucket`, 1, ',le="+Inf"')]: all,
    [etcd(`${metric}_count`, 1)]: all,
  };
}

/** A member that is down from one minute until before another. */
function member(index: number, from = Infinity, until = Infinity, leader: Series = () => 0): Metrics {
  const isDown = (at: number): boolean => at >= from && at < until;
  const whileUp =
    (series: Series): Series =>
    (at) =>
      isDown(at) ? undefined : series(at);
  return {
    [etcd("up", index)]: (at) => Number(!isDown(at)),
    [etcd("etcd_server_has_leader", index)]: whileUp(() => 1),
    [etcd("etcd_server_is_leader", index)]: whileUp((at) => Number(leader(at) === index)),
    [etcd("process_start_time_seconds", index)]: whileUp((at) => (at < from ? 0 : until * 60)),
    [etcd("etcd_mvcc_db_total_size_in_bytes", index)]: whileUp(() => 74),
    [etcd("etcd_server_quota_backend_bytes", index)]: whileUp(() => 100),
  };
}

const VERIFY: Metrics = {
  [verify("healthy")]: () => 1,
  [LAST_RUN]: (at) => (at - (at % 5)) * 60,
  [ALARMS]: () => 0,
  [BACKUP]: (at) => (at - (at % 60)) * 60,
  ...certificate(335 * DAY, 365 * DAY),
};

const CASES: readonly Case[] = [
  {
    title: "a healthy cluster",
    metrics: { ...disk("wal_fsync", 0.005), ...disk("backend_commit", 0.005) },
    firing: { 250: [] },
  },
  {
    title: "a roll of seven instances that take 9 minutes each, then a defragmentation",
    members: 7,
    metrics: {
      ...merge(
        range(7).map((index) =>
          member(index, 61 - 10 * index, 70 - 10 * index, (at) => Number(at >= 61 && at < 72)),
        ),
      ),
      [verify("healthy")]: (at) => Number(at > 75),
    },
    firing: { 100: [] },
  },
  { title: "a roll of the only instance", members: 1, metrics: member(0, 5, 14), firing: { 40: [] } },
  { title: "the only member is down", members: 1, metrics: member(0, 5), firing: { 15: ["EtcdNoQuorum"] } },
  {
    title: "a member is down for 25 minutes",
    metrics: { ...member(1, 5, 30), [verify("healthy")]: (at) => Number(at < 5 || at > 30) },
    firing: { 25: ["EtcdMemberDown"], 30: [] },
  },
  {
    title: "a member is cut off from the others",
    metrics: { [etcd("etcd_server_has_leader", 1)]: () => 0 },
    firing: { 20: ["EtcdMemberDown"] },
  },
  {
    title: "all members run, but have no leader",
    metrics: merge(range(3).map((index) => ({ [etcd("etcd_server_has_leader", index)]: () => 0 }))),
    firing: { 3: ["EtcdNoQuorum"] },
  },
  {
    title: "all members are down",
    metrics: merge(range(3).map((index) => member(index, 5))),
    firing: { 8: ["EtcdNoQuorum"] },
  },
  {
    title: "an election every two minutes",
    metrics: merge(
      range(3).map((index) => member(index, Infinity, Infinity, (at) => Math.floor(at / 2) % 3)),
    ),
    firing: { 13: ["EtcdFrequentElections"] },
  },
  {
    title: "three rolls in three minutes, as for new CAs",
    metrics: merge(
      range(3).map((index) => ({
        ...member(index, Infinity, Infinity, (at) => Math.min(at, 3) % 3),
        [etcd("process_start_time_seconds", index)]: (at) => Math.min(at, 3),
      })),
    ),
    firing: { 30: [] },
  },
  {
    title: "a member restarts every minute",
    metrics: { [etcd("process_start_time_seconds", 1)]: (at) => at * 60 },
    firing: { 5: ["EtcdFrequentRestarts"] },
  },
  {
    title: "a member restarts every 20 minutes",
    metrics: { [etcd("process_start_time_seconds", 1)]: (at) => at - (at % 20) },
    firing: { 140: ["EtcdFrequentRestarts"] },
  },
  {
    title: "a database at 75% of its quota",
    metrics: { [etcd("etcd_mvcc_db_total_size_in_bytes", 1)]: () => 75 },
    firing: { 10: ["EtcdDatabaseNearlyFull"] },
  },
  {
    title: "a member without a quota",
    metrics: { [etcd("etcd_server_quota_backend_bytes", 1)]: () => -1 },
    firing: { 20: [] },
  },
  {
    title: "an alarm, after a skipped check",
    metrics: { [ALARMS]: (at) => (at < 5 ? 3 : 2) },
    firing: { 5: ["EtcdAlarmActive"] },
  },
  { title: "a slow log", metrics: disk("wal_fsync", 0.1), firing: { 11: ["EtcdSlowDisk"] } },
  {
    title: "three stalls of the log in three minutes",
    metrics: disk("wal_fsync", 0, (at) => Math.min(at, 3)),
    firing: { 13: ["EtcdSlowDisk"], 35: [] },
  },
  {
    title: "two stalls of the log",
    metrics: disk("wal_fsync", 0, (at) => Math.min(at, 2)),
    firing: { 40: [] },
  },
  {
    title: "a slow log that also stalls",
    metrics: disk("wal_fsync", 0.1, (at) => at),
    firing: { 11: ["EtcdSlowDisk"], 20: ["EtcdSlowDisk"] },
  },
  { title: "slow commits", metrics: disk("backend_commit", 0.1), firing: { 11: ["EtcdSlowDisk"] } },
  {
    title: "a certificate for a year, two days after it was due",
    metrics: certificate(600 - 2 * DAY, 600 + 28 * DAY),
    firing: { 11: ["EtcdCertificateNotRenewed"] },
  },
  {
    title: "a certificate for 18 minutes, after whose expiry verify cannot connect",
    metrics: certificate(12 * 60, 18 * 60, 18),
    firing: { 16: ["EtcdCertificateNotRenewed"], 70: ["EtcdCertificateNotRenewed"] },
  },
  { title: "backups have stopped", metrics: { [BACKUP]: () => 0 }, firing: { 241: ["EtcdBackupTooOld"] } },
  { title: "no backup", metrics: { [BACKUP]: () => undefined }, firing: { 240: ["EtcdBackupMissing"] } },
  {
    title: "a check fails",
    metrics: { [verify("healthy")]: () => 0 },
    firing: { 20: ["EtcdChecksFailing"] },
  },
  { title: "the timer has stopped", metrics: { [LAST_RUN]: () => 0 }, firing: { 20: ["EtcdChecksStopped"] } },
  { title: "verify has never run", metrics: without(VERIFY), firing: { 5: ["EtcdChecksStopped"] } },
  { title: "no job for the members", members: 0, metrics: {}, firing: { 20: ["EtcdScrapeJobMissing"] } },
  {
    title: "a different cluster is broken",
    metrics: { 'up{job="etcd-other",cluster="other"}': () => 0, [ALARMS.replace("demo", "other")]: () => 2 },
    firing: { 30: [] },
  },
];

/** A missing sample is marked as stale, as by a scrape. */
const valuesOf = (series: Series, minutes: number): string =>
  range(minutes + 1)
    .map((at) => series(at) ?? "stale")
    .join(" ");

test.each(CASES.map((each) => [each.title, each] as const))(
  "alert rules: %s",
  async (_, { members = 3, metrics, firing }) => {
    const folder = inEmptyFolder();
    const definition = {
      name: "demo",
      target: "aws",
      members: members || 3,
      etcd: { metricsPort: 2381 },
      aws: { region: "eu-central-1" },
    };
    writeFileSync("cluster.yaml", stringify(definition));
    expect(await cli("monitoring", "--to", ".")).toMatchObject({ code: 0 });
    const minutes = Object.keys(firing).map(Number);
    const all = { ...merge(range(members).map((index) => member(index))), ...VERIFY, ...metrics };
    const expected = [...range(Math.min(...minutes)), ...minutes];
    const unitTest = {
      interval: "1m",
      input_series: Object.entries(all).map(([series, values]) => ({
        series,
        values: valuesOf(values, Math.max(...minutes)),
      })),
      promql_expr_test: expected.map((minute) => ({
        expr: 'count by (alertname, cluster) (ALERTS{alertstate="firing"})',
        eval_time: `${minute}m`,
        exp_samples: (firing[minute] ?? []).map((name) => ({
          labels: `{alertname="${name}",cluster="demo"}`,
          value: 1,
        })),
      })),
    };
    writeFileSync("test.yml", stringify({ rule_files: ["demo.rules.yml"], tests: [unitTest] }));
    const { code, output } = await promtool(["test", "rules", "test.yml"], folder);
    expect(code, output).toBe(0);
  },
);

test("alert rules: each has a case in which it fires", () => {
  const fired = new Set(CASES.flatMap(({ firing }) => Object.values(firing).flat()));
  expect(fired).toEqual(new Set(alertsIn("templates/monitoring/rules.yml").map(({ alert }) => alert)));
});
