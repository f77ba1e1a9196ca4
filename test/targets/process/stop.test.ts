import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { afterEach, beforeEach, expect, test } from "vitest";
import { startTimeOf } from "../../../lib/common/process-identity";
import { memberFolder } from "../../../lib/targets/local/process/member-folder";
import { isRunning, readRecord, writeRecord } from "../../../lib/targets/local/process/record";
import { stopMember } from "../../../lib/targets/local/process/stop";
import { localMembers, type LocalMembers } from "../support/local-members";

let members: LocalMembers;
beforeEach(async () => {
  members = await localMembers();
});
afterEach(() => members.stopAll());

test("stopMember: stops the process and keeps the data", async () => {
  const { folder } = await members.optionsFor("a");
  const record = await members.start(await members.optionsFor("a"));
  const result = await stopMember(folder);

  expect(result.message).toBe(`process ${record.pid} stopped`);
  expect(result.data).toMatch(/^data kept in .*\/members\/a\/data \(\d+ MB\)$/);
  expect(isRunning(record)).toBe(false);
  expect(existsSync(folder.logFile)).toBe(true);
  expect(readRecord(folder)).toEqual({ kind: "none" });
});

test.runIf(process.platform === "linux")("isRunning: is true until the last thread has exited", async () => {
  // The order in which threads exit varies.
  for (const name of ["a", "b", "c", "d", "e"]) {
    const record = await members.start(await members.optionsFor(name));
    process.kill(record.pid, "SIGKILL");
    // Without yielding, Node cannot reap the process, so its threads stay visible.
    for (const until = Date.now() + 60_000; isRunning(record) && Date.now() < until;);
    expect(readdirSync(`/proc/${record.pid}/task`)).toHaveLength(1);
    expect(isRunning(record)).toBe(false);
  }
});

test("stopMember: stops a paused process without SIGKILL", async () => {
  const record = await members.start(await members.optionsFor("a"));
  process.kill(record.pid, "SIGSTOP");
  const result = await stopMember(memberFolder(members.stateDir, "a"));
  expect(result.message).toBe(`process ${record.pid} stopped`);
});

test("stopMember: kills a process that does not exit after SIGTERM", async () => {
  const folder = memberFolder(members.stateDir, "a");
  const etcd = await members.start(await members.optionsFor("a"));
  await stopMember(folder);
  const hanging = spawn("sh", ["-c", "trap '' TERM; echo; read line"]);
  await once(hanging.stdout, "data");
  const record = { ...etcd, pid: hanging.pid!, startTime: startTimeOf(hanging.pid!)! };
  writeRecord(folder, record);
  const result = await stopMember(folder, 500);
  expect(result.message).toBe(`process ${record.pid} killed, because it did not exit after SIGTERM`);
  expect(isRunning(record)).toBe(false);
});

test("stopMember: deletes the record of a process that has exited", async () => {
  const record = await members.start(await members.optionsFor("a"));
  process.kill(record.pid, "SIGKILL");
  const folder = memberFolder(members.stateDir, "a");
  while (isRunning(record)) await new Promise((resolve) => setTimeout(resolve, 10));
  const result = await stopMember(folder);
  expect(result.message).toBe(`process ${record.pid} was not running`);
  expect(existsSync(folder.recordFile)).toBe(false);
  expect(existsSync(folder.dataDir)).toBe(true);
});

test("stopMember: does not stop another process with the recorded PID", async () => {
  const record = await members.start(await members.optionsFor("a"));
  const folder = memberFolder(members.stateDir, "a");
  await stopMember(folder);
  const other = spawn("sleep", ["60"]);
  try {
    // On macOS, start times are in whole seconds, so both processes could have the same one.
    writeRecord(folder, { ...record, pid: other.pid!, startTime: "earlier" });
    expect((await stopMember(folder)).message).toBe(`process ${other.pid!} was not running`);
    expect(startTimeOf(other.pid!)).toBeDefined();
  } finally {
    other.kill("SIGKILL");
  }
});

test("stopMember: fails if the record is invalid", async () => {
  const record = await members.start(await members.optionsFor("a"));
  const folder = memberFolder(members.stateDir, "a");
  writeFileSync(folder.recordFile, '{"pid": "one"}');
  await expect(stopMember(folder)).rejects.toThrow(
    `member "a": ${folder.recordFile} is not a record of an etcd process, so its process is unknown`,
  );
  expect(isRunning(record)).toBe(true);
  writeRecord(folder, record);
});
