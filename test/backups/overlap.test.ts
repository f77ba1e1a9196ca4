import { once } from "node:events";
import { expect, test, vi } from "vitest";
import type { BackupFacts } from "../../lib/backups/backup";
import { overlap } from "../../lib/backups/overlap";
import { LocalBackupStore } from "../../lib/targets/local/backups";
import { inEmptyFolder } from "../support/in-process";

const LARGE_BYTES = 10_000_000;
const FACTS: BackupFacts = {
  kind: "regular",
  time: "2026-12-25T14:05:00Z",
  member: "etcd-0",
  revision: 1,
  keys: 1,
  release: "3.7.3",
};

function newContext() {
  inEmptyFolder();
  return { store: new LocalBackupStore(".cdktf-etcd/demo"), signal: new AbortController().signal };
}

test.for([
  ["a large database", LARGE_BYTES, ["second", "first"]],
  ["a small database", 1, ["first", "second"]],
  ["no room for the copies", Number.MAX_SAFE_INTEGER, ["first", "second"]],
] as const)("overlap: orders the steps with %s", async ([, databaseBytes, expected]) => {
  const order: string[] = [];
  const first = () => Promise.resolve().then(() => order.push("first"));
  await overlap(databaseBytes, newContext(), first, () => Promise.resolve(order.push("second")));
  expect(order).toEqual(expected);
});

test("overlap: stores the backup of the second step after the first has succeeded", async () => {
  const context = newContext();
  const add = vi.spyOn(context.store, "add");
  const [earlyCalls] = await overlap(
    LARGE_BYTES,
    context,
    () => Promise.resolve().then(() => add.mock.calls.length),
    ({ store }) => store.add(__filename, FACTS),
  );
  expect(earlyCalls).toBe(0);
  expect(await context.store.list()).toMatchObject([FACTS]);
});

test("overlap: interrupts the second step if the first fails, and stores nothing", async () => {
  const context = newContext();
  const running = overlap(
    LARGE_BYTES,
    context,
    () => Promise.reject(new Error("disk full")),
    ({ store, signal }) => once(signal, "abort").then(() => store.add(__filename, FACTS)),
  );
  await expect(running).rejects.toThrow("disk full");
  expect(await context.store.list()).toEqual([]);
});
