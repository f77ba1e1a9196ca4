/** Limits of checks that use measurements. */
import { describe, expect, test } from "vitest";
import type { Finding } from "../../../lib/verification/check";
import { checkFragmentation, checkSize, freeSpaceRemedy } from "../../../lib/verification/checks/database";
import { checkDisks } from "../../../lib/verification/checks/disk-latency";
import { checkLag } from "../../../lib/verification/checks/raft-lag";
import { Metrics } from "../../../lib/verification/probes/metrics";
import { describeFindings } from "../support/facts";

test.each([
  [0, 2 ** 31, "passed", "0 B, 0% of the 2.1 GB quota"],
  [1_610_612_735, 2 ** 31, "passed", "1.6 GB, 74% of the 2.1 GB quota"],
  [1_610_612_736, 2 ** 31, "warned", "1.6 GB, 75% of the 2.1 GB quota"],
  [2_040_109_465, 2 ** 31, "warned", "2.0 GB, 94% of the 2.1 GB quota"],
  [2_040_109_466, 2 ** 31, "failed", "2.0 GB, 95% of the 2.1 GB quota"],
  [1e12, 0, "passed", "1.0 TB, no quota"],
  [1e12, undefined, "skipped", "1.0 TB, but the member does not report its quota"],
])("database-size: %d bytes with a quota of %d", (bytes, quota, outcome, reason) => {
  expect(checkSize(bytes, quota)).toMatchObject({ outcome, reason });
});

test.each([
  ["empty", 0, 0, "passed"],
  ["small", 104_857_599, 20_480, "passed"],
  ["mostly in use", 1_000_000_000, 550_000_001, "passed"],
  ["100 MiB, of which 45 % are free", 104_857_600, 57_671_680, "warned"],
])("fragmentation: a database that is %s", (_what, dbSizeBytes, dbSizeInUseBytes, outcome) => {
  expect(checkFragmentation({ dbSizeBytes, dbSizeInUseBytes }).outcome).toBe(outcome);
});

const GIB = 2 ** 30;
const FULL = {
  dbSizeBytes: 2 * GIB,
  dbSizeInUseBytes: 2 * GIB,
  quotaBytes: 2 * GIB,
  revision: 900n,
  compactRevision: undefined,
};
test.each([
  [
    "many old revisions",
    {},
    "Run `cdktf-etcd etcdctl compact 900 --physical --command-timeout=10m`, then `cdktf-etcd defrag`, then",
  ],
  ["compacted", { dbSizeInUseBytes: GIB, compactRevision: 900n }, "Run `cdktf-etcd defrag`, then"],
  ["defragmented", { dbSizeBytes: GIB }, "There is room again. Run `cdktf-etcd etcdctl alarm disarm`"],
  ["no quota", { quotaBytes: -1 }, "There is room again. Run `cdktf-etcd etcdctl alarm disarm`"],
  ["higher quota", { quotaBytes: 4 * GIB }, "There is room again. Run `cdktf-etcd etcdctl alarm disarm`"],
  ["only current keys", { compactRevision: 900n }, "The keys alone fill the database: raise"],
])("no-alarms: says what is left to do after NOSPACE: %s", (_, change, remedy) => {
  expect(freeSpaceRemedy({ ...FULL, ...change })).toContain(remedy);
});

describe("disk-latency", () => {
  type Counts = Readonly<Record<number, number>>;

  /** A histogram with `counts[i]` samples of up to 2^i ms, with etcd's buckets. */
  function histogram(name: string, counts: Counts): string[] {
    const metric = `etcd_disk_${name}_duration_seconds`;
    let count = 0;
    const buckets = Array.from({ length: 15 }, (_, index) => {
      count += counts[index] ?? 0;
      return `${metric}_bucket{le="${index === 14 ? "+Inf" : 0.001 * 2 ** index}"} ${count}`;
    });
    return [`# TYPE ${metric} histogram`, ...buckets, `${metric}_sum 1`, `${metric}_count ${count}`];
  }

  function check(syncs: Counts, commits: Counts): Finding[] {
    const start = ["# TYPE process_start_time_seconds gauge", "process_start_time_seconds 1.79548498937e+09"];
    const lines = [...start, ...histogram("wal_fsync", syncs), ...histogram("backend_commit", commits), ""];
    return checkDisks(new Metrics(lines.join("\n")));
  }

  const since = "samples since 2026-11-24 01:49:49 UTC";
  const [FAST, SLOW, FEW] = [{ 0: 900, 3: 100 }, { 0: 900, 5: 100 }, { 12: 99 }];

  test.each([
    ["fast", FAST, `passed: WAL fsync p99 7.6 ms (1000 ${since}, 0 above 1 s)`],
    ["slow", SLOW, `warned: WAL fsync p99 30 ms (1000 ${since}, 0 above 1 s); recommended: below 10 ms`],
    ["hardly used", FEW, "skipped: WAL fsync not measured yet (99 of 100 samples, 99 above 1 s)"],
    [
      "stalled for 1% of the writes",
      { 0: 990, 10: 4, 11: 5, 14: 1 },
      `passed: WAL fsync p99 1.0 ms (1000 ${since}, 6 above 1 s)`,
    ],
  ])("a disk that is %s", (_what, syncs, expected) => {
    expect(describeFindings(check(syncs, FAST))[0]).toContain(expected);
  });

  test("keeps the figures of the log if only the commits are slow", () => {
    expect(check(FAST, SLOW)).toMatchObject([
      { outcome: "passed", kind: "measurement" },
      { outcome: "warned" },
    ]);
  });

  test("is skipped without enough measurements", () => {
    expect(check(FAST, FEW)).toMatchObject([{ outcome: "skipped" }]);
    expect(checkDisks(new Metrics(""))).toMatchObject([{ outcome: "skipped" }]);
  });
});

describe("raft-lag", () => {
  const member = { isLearner: false, raftIndex: 90n, raftAppliedIndex: 90n };

  test.each([
    ["no entries", {}, 90n, "passed"],
    ["one entry", {}, 91n, "warned"],
    ["almost too many entries", {}, 5089n, "warned"],
    ["so many entries that etcd rejects requests", {}, 5090n, "failed"],
    ["as many entries, and is a learner", { isLearner: true }, 5090n, "warned"],
  ])("a member that lacks %s", (_what, change, committed, outcome) => {
    expect(checkLag({ ...member, ...change }, committed).outcome).toBe(outcome);
  });

  test("distinguishes missing log entries from entries that are not applied", () => {
    expect(checkLag(member, 91n).remedy).toContain("slow to receive or store");
    expect(checkLag({ ...member, raftIndex: 91n }, 91n).remedy).toContain("slow to apply");
  });
});
