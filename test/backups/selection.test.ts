import { mkdirSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { restoredRevision } from "../../lib/backups/revision";
import { parseBackupTime, parseTime, selectBackup } from "../../lib/backups/select";
import { LocalBackupStore } from "../../lib/targets/local/backups";
import { checkLatestBackup } from "../../lib/verification/checks/backups";
import { inEmptyFolder } from "../support/in-process";

const NOW = new Date("2026-12-25T12:00Z");
const HOUR_MS = 3_600_000;

test.each([
  ["11:05", "2026-12-25T11:05Z"],
  ["14:05", "2026-12-24T14:05Z"],
  ["12:30+01:00", "2026-12-25T11:30Z"],
  ["2026-12-01 14:05:07 UTC", "2026-12-01T14:05:07Z"],
])("--at: %s means %s", (text, time) => {
  expect(parseTime(text, NOW)).toEqual(new Date(time));
});

test.each(["", "yesterday", "25:00", "2026-02-30T10:00", "2026-13-01T10:00"])(
  "--at: rejects '%s'",
  (text) => {
    expect(() => parseTime(text, NOW)).toThrow("--at must be a time");
  },
);

function useZone(zone: string): void {
  vi.stubEnv("TZ", zone);
  onTestFinished(() => void vi.unstubAllEnvs());
}

test.each([
  ["Europe/Berlin", "12:30", "2026-12-25T11:30Z", "2026-12-24T12:30Z"],
  ["Europe/Berlin", "2026-07-01 12:30", "2026-07-01T10:30Z", "2026-07-01T12:30Z"],
  ["America/St_Johns", "08:00:10", "2026-12-25T11:30:10Z", "2026-12-25T08:00:10Z"],
  ["Europe/London", "11:30", "2026-12-25T11:30Z", "2026-12-25T11:30Z"],
])("--at: in %s, refuses %s, and offers both readings", async (zone, text, ...readings) => {
  useZone(zone);
  const { remedy } = (await Promise.resolve()
    .then(() => parseBackupTime(text, NOW))
    .catch((error: unknown) => error)) as { remedy: string };

  const offers = [...remedy.matchAll(/--at '?([^',]+)'?, which is (.*)/g)];
  const expected = readings.map((time) => new Date(time));
  expect(offers.map(([, value]) => parseBackupTime(value!, NOW))).toEqual(expected);
  expect(offers.map(([, , shown]) => parseBackupTime(shown!, NOW))).toEqual(expected);
});

test("--at: needs no zone on a machine that uses UTC", () => {
  useZone("UTC");
  expect(parseBackupTime("11:05", NOW)).toEqual(new Date("2026-12-25T11:05Z"));
});

test("backups: only complete, regular backups are selected by time", async () => {
  const store = new LocalBackupStore(`${inEmptyFolder()}/demo`);
  mkdirSync(store.location);
  const name = (hour: number): string => `20241225T${hour}0500Z_r${hour}_k1_v3.6.14_my_etcd.0.db.gz`;
  for (const file of [
    name(10),
    name(11),
    `before-restore_${name(12)}`,
    `no-quorum_${name(13)}`,
    `${name(14)}.part`,
    name(15).replace("2024", "2099"),
  ])
    writeFileSync(`${store.location}/${file}`, "");
  expect(await selectBackup(store, {})).toMatchObject({ revision: 11, member: "my_etcd.0" });
  expect(await selectBackup(store, { at: parseTime("2024-12-25T11:04") })).toMatchObject({ revision: 10 });
  await expect(selectBackup(store, { at: parseTime("2024-12-25T10:04") })).rejects.toThrow("or earlier");
});

test("restore: raises the revision even if the clock went back, or the last revision is unknown", () => {
  const first = restoredRevision(5, NOW.getTime());
  expect(restoredRevision(first, 0)).toBeGreaterThan(first);
  expect(restoredRevision(5, NOW.getTime() + HOUR_MS)).toBeGreaterThan(first + 1e8);
});

test.each([
  { age: undefined, uptime: 1, isHourly: true, outcome: "skipped" },
  { age: undefined, uptime: 3, isHourly: true, outcome: "failed" },
  { age: 1, uptime: 9, isHourly: true, outcome: "passed" },
  { age: 3, uptime: 9, isHourly: true, outcome: "warned" },
  { age: 24, uptime: 1, isHourly: true, outcome: "failed" },
  { age: 24, uptime: 99, isHourly: false, outcome: "passed" },
])(
  "verify: backup age $age h, uptime $uptime h, hourly $isHourly: $outcome",
  ({ age, uptime, isHourly, outcome }) => {
    const latest = age !== undefined && {
      latest: { name: "backup", time: new Date(Date.now() - age * HOUR_MS), state: "whole" as const },
    };
    expect(
      checkLatestBackup({ location: "folder", isHourly, problems: [], ...latest }, uptime * HOUR_MS).outcome,
    ).toBe(outcome);
  },
);
