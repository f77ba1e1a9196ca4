import { expect, test } from "vitest";
import type { ClusterState } from "../../lib/changes/cluster-state";
import { largestDatabaseBytes, timeLimitMs } from "../../lib/changes/time-limit";
import { timeoutOf } from "../../lib/operations/options";

test.each([
  [undefined, 20_000, 1],
  [undefined, 8e9, 17],
  [undefined, Infinity, 201],
  ["1m", 8e9, 1],
])("timeLimitMs: with --timeout %s and %d bytes, is %d min", (timeout, bytes, minutes) => {
  expect(timeLimitMs(timeoutOf({ timeout }, 60_000), bytes)).toBe(minutes * 60_000);
});

test.each([
  ["is 0 for a new cluster", { actual: [{ data: "none" }] }, 0],
  ["uses the files of stopped members", { actual: [{ data: "lost" }, { databaseBytes: 5 }] }, 5],
  ["ignores an invalid size", { actual: [{ databaseBytes: NaN }], statuses: [{ dbSizeBytes: 7 }] }, 7],
  ["is the quota if no size is known", { actual: [{ data: "kept" }] }, 8 * 2 ** 30],
])("largestDatabaseBytes: %s", (_, observed, bytes) => {
  const wanted = [{ settings: { "etcd.settings.quotaBackendBytes": "8GiB" } }];
  expect(largestDatabaseBytes({ wanted, ...observed } as unknown as ClusterState)).toBe(bytes);
});
