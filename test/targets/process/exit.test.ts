import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { DamagedDataError } from "../../../lib/changes/machines";
import { exitError } from "../../../lib/targets/local/process/exit";
import { memberFolder, type MemberFolder } from "../../../lib/targets/local/process/member-folder";
import { temporaryFolder } from "../../support/temporary-folder";

const json = (level: string, msg: string, error?: string): string => JSON.stringify({ level, msg, error });

function folderWithLog(log: string): MemberFolder {
  const stateDir = temporaryFolder("exit");
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const folder = memberFolder(stateDir, "a");
  mkdirSync(folder.path, { recursive: true });
  writeFileSync(folder.logFile, `${log}\n`);
  return folder;
}

function recordData(folder: MemberFolder, release: string): void {
  mkdirSync(folder.dataDir);
  writeFileSync(join(folder.dataDir, "member"), "");
  writeFileSync(folder.dataReleaseFile, `${release}\n/usr/bin/etcd\n`);
}

test.each([
  // What etcd 3.5 to 3.7 print for a write-ahead log or database that was overwritten, truncated or deleted.
  ["data is probably damaged", "panic: cannot use none as id"],
  ["data is probably damaged", "panic: runtime error: invalid memory address or nil pointer dereference"],
  ["data is probably damaged", json("fatal", "discovery failed", "walpb: crc mismatch")],
  [
    "data is probably damaged",
    "unexpected fault address 0x7f\nfatal error: fault\n[signal SIGBUS: bus error]",
  ],
  ["data is probably damaged", json("panic", "failed to open database", "invalid database")],
  ["correct this setting", json("warn", "failed to verify flags", "--election-timeout[0ms] is too short")],
  ["free some disk space", json("panic", "failed to write", "no space left on device")],
  ["stop the program that uses the port", json("fatal", "listen failed", "bind: address already in use")],
])("exitError: advises: %s: %s", (advice, log) => {
  const folder = folderWithLog(log);
  expect(exitError(folder, { how: "with code 2", release: "3.6.17", logOffset: 0 }).remedy).toContain(advice);

  // The same message after an upgrade is probably not caused by damage.
  recordData(folder, "3.5.33");
  expect(exitError(folder, { how: "with code 2", release: "3.6.17", logOffset: 0 }).remedy).toContain(
    advice.includes("damaged") ? "set etcd.release to 3.5.33 and run `cdktf-etcd up`" : advice,
  );
});

test("exitError: names the release that can read log entries from etcd 3.5", () => {
  const folder = folderWithLog(
    "panic: unmarshal should never fail (proto: cannot parse invalid wire-format data)",
  );
  const errorOf = (release: string) => exitError(folder, { how: "with code 2", release, logOffset: 0 });
  const wayForward = "set etcd.release to 3.7.5";

  // A new copy of the data would have the same entries.
  expect(errorOf("3.7.3")).not.toBeInstanceOf(DamagedDataError);
  expect(errorOf("3.7.3").remedy).toContain(wayForward);
  expect(errorOf("3.7.4")).toBeInstanceOf(DamagedDataError);

  recordData(folder, "3.6.17");
  expect(errorOf("3.7.3").remedy).toContain("set etcd.release to 3.6.17");
  expect(errorOf("3.7.3").remedy).toContain(wayForward);
  expect(errorOf("3.7.4").remedy).not.toContain(wayForward);
});
