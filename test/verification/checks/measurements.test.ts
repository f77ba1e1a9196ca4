/** Limits of checks that use measurements. */
import { describe, expect, test } from "vitest";
import { checkFragmentation, checkSize, freeSpaceRemedy } from "../../../lib/verification/checks/database";
import { checkDisk } from "../../../lib/verification/checks/disk-latency";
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
  const fsync = { name: "WAL fsync", metric: "etcd_disk_wal_fsync_duration_seconds", limitMs: 10 } as const;
  /** A histogram with `counts[i]` syncs of up to 2^i ms, with etcd's buckets. */
  const metrics = (counts: Readonly<Record<number, number>>): Metrics => {
    let count = 0;
    const buckets = Array.from({ length: 14 }, (_, index) => {
      count += counts[index] ?? 0;
      return `${fsync.metric}_bucket{le="${0.001 * 2 ** index}"} ${count}`;
    });
    const total = [
      `${fsync.metric}_bucket{le="+Inf"} ${count}`,
      `${fsync.metric}_sum 1`,
      `${fsync.metric}_count ${count}`,
    ];
    const start = ["# TYPE process_start_time_seconds gauge", "process_start_time_seconds 1.79548498937e+09"];
    return new Metrics([...start, `# TYPE ${fsync.metric} histogram`, ...buckets, ...total, ""].join("\n"));
  };
  const since = "samples since 2026-11-24 01:49 UTC)";

  test.each([
    ["fast", { 0: 900, 3: 100 }, `passed: WAL fsync p99 7.6 ms (1000 ${since}`],
    ["slow", { 0: 900, 5: 100 }, `warned: WAL fsync p99 30 ms (1000 ${since}; recommended: below 10 ms`],
    ["hardly used", { 12: 99 }, "passed: WAL fsync not measured yet (99 of 100 samples)"],
    ["slow for 1% of the writes", { 0: 99, 12: 1 }, `passed: WAL fsync p99 1.0 ms (100 ${since}`],
  ])("a disk that is %s", (_what, counts, expected) => {
    expect(describeFindings([checkDisk(fsync, metrics(counts))])).toEqual([expected]);
  });

  test("is skipped without measurements", () => {
    expect(checkDisk(fsync, new Metrics("")).outcome).toBe("skipped");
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
