import { expect, test } from "vitest";
import type { Keys, Reading } from "./read-program";
import { checkWrites } from "./write-check";

const acknowledged = [1, 2, 3].map((id) => ({
  key: `/load/${id}`,
  value: `value ${id}`,
  revision: 100 + id,
  endpoint: "http://etcd-0:2379",
  sentMs: 0,
  atMs: 1000,
}));

const kept: Keys = Object.fromEntries(
  acknowledged.map(({ key, value, revision }) => [key, { value, revision }]),
);
const { "/load/2": _lost, ...withoutSecond } = kept;

function reading(agreed: Keys, own = agreed): Reading {
  return { agreed, members: [{ endpoint: "http://etcd-1:2379", keys: own }] };
}

test("checkWrites: accepts a cluster with all acknowledged writes, and others whose outcome is unknown", () => {
  const keys = { ...kept, "/load/4": { value: "value 4", revision: 104 } };
  expect(checkWrites(acknowledged, reading(keys))).toEqual({ lost: [], problems: [] });
});

test.each([
  ["missing", withoutSecond, "missing"],
  ["overwritten", { ...kept, "/load/2": { value: "other", revision: 102 } }, '"other" (revision 102)'],
  // This happens after a restore, or in a new cluster with new writes.
  [
    "at another revision",
    { ...kept, "/load/2": { value: "value 2", revision: 7 } },
    '"value 2" (revision 7)',
  ],
])("checkWrites: reports an acknowledged write that is %s", (_how, keys, found) => {
  const { lost, problems } = checkWrites(acknowledged, reading(keys));
  expect(lost).toEqual([acknowledged[1]]);
  expect(problems).toEqual([
    `lost write: /load/2 is ${found}, but http://etcd-0:2379 acknowledged "value 2" (revision 102) at 1970-01-01T00:00:01.000Z`,
  ]);
});

test("checkWrites: reports a member with missing data", () => {
  const { lost, problems } = checkWrites(acknowledged, reading(kept, withoutSecond));
  expect(lost).toEqual([]);
  expect(problems).toEqual(["lost write: http://etcd-1:2379 has other data for /load/2 than the cluster"]);
});

test("checkWrites: reports an unreadable member, and a load without acknowledged writes", () => {
  const members = [{ endpoint: "http://etcd-1:2379", failure: "connection refused" }];
  expect(checkWrites([], { agreed: {}, members }).problems).toEqual([
    "no write was acknowledged",
    "http://etcd-1:2379 could not be read: connection refused",
  ]);
});
