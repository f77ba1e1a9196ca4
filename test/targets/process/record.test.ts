import { spawn } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { startTimeOf } from "../../../lib/common/process-identity";
import { memberFolder } from "../../../lib/targets/local/process/member-folder";
import {
  readRecord,
  readRecords,
  writeRecord,
  type ProcessRecord,
} from "../../../lib/targets/local/process/record";
import { temporaryFolder } from "../../support/temporary-folder";

let stateDir: string;
beforeEach(() => {
  stateDir = temporaryFolder("record");
});
afterEach(() => rmSync(stateDir, { recursive: true, force: true }));

const SELF: ProcessRecord = {
  member: "a",
  pid: process.pid,
  startTime: startTimeOf(process.pid)!,
  etcd: "/usr/bin/etcd",
  release: "3.5.16",
  trust: "t",
  startedAt: "2026-11-22T07:00:00.000Z",
  clientUrl: "http://127.0.0.1:20000",
  peerUrl: "http://127.0.0.1:20001",
  logOffset: 0,
};

function write(member: string, record: ProcessRecord): void {
  const folder = memberFolder(stateDir, member);
  mkdirSync(folder.path, { recursive: true });
  writeRecord(folder, record);
}

test("readRecord: knows whether the process runs, even if another one has its PID", () => {
  const folder = memberFolder(stateDir, "a");
  write("a", SELF);
  expect(readRecord(folder)).toEqual({ kind: "running", record: SELF });
  write("a", { ...SELF, startTime: "another" });
  expect(readRecord(folder).kind).toBe("stale");
  expect(readRecords(join(stateDir, "never"))).toEqual(new Map());
});

test.each(["", "\0", "null", "[]", '"text"', "{}", '{"pid": -1}', JSON.stringify({ ...SELF, pid: "1" })])(
  "readRecord: reports the invalid record %j",
  (text) => {
    const folder = memberFolder(stateDir, "a");
    mkdirSync(folder.path, { recursive: true });
    writeFileSync(folder.recordFile, text);
    expect(readRecord(folder)).toEqual({
      kind: "unknown",
      problem: `${folder.recordFile} is not a record of an etcd process`,
    });
  },
);

test("startTimeOf: ignores zombie processes", () => {
  const pid = spawn("true").pid!;
  // Without yielding, Node cannot reap the process.
  for (const until = Date.now() + 60_000; startTimeOf(pid) !== undefined && Date.now() < until;);
  expect(startTimeOf(pid)).toBeUndefined();
  expect(() => process.kill(pid, 0)).not.toThrow();
});
