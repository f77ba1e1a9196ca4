import { existsSync } from "node:fs";
import { join } from "node:path";
import { readRelease } from "../../../binaries/etcd-source";
import { makePrivateFolder } from "../../../common/private-folder";
import { hasLog, memberFolder, writeDataRelease } from "./member-folder";
import { numbersInProc, procLink, readProc, startTimeOf } from "../../../common/process-identity";
import { readRecord, readRecords, recordOf, writeRecord } from "./record";

/**
 * Members keep running for up to 30 s when their files are deleted: then etcd looks for old files, and ends because the
 * folders are missing (`purgeFile` in https://github.com/etcd-io/etcd/blob/release-3.6/server/etcdserver/server.go).
 * This creates the folders again. On Linux, which shows the folder and the environment of processes, it also records
 * processes whose records were deleted.
 *
 * @returns names of these members
 */
export async function recordLostProcesses(stateDir: string): Promise<string[]> {
  const found: string[] = [];
  for (const pid of process.platform === "linux" ? numbersInProc() : []) {
    const variables = environmentOf(pid);
    const name = variables.get("ETCD_NAME");
    if (name === undefined) continue;
    const folder = memberFolder(stateDir, name);
    // A member of a project that was moved away from here runs in its new folder.
    if (procLink(`${pid}/cwd`) !== `${folder.path} (deleted)` || readRecord(folder).kind !== "none") continue;
    const etcd = procLink(`${pid}/exe`) ?? "";
    const { release } = existsSync(etcd) ? await readRelease(etcd) : {};
    const startTime = startTimeOf(Number(pid));
    if (release === undefined || startTime === undefined) continue;
    makePrivateFolder(folder.path);
    const known = { member: name, pid: Number(pid), startTime, etcd, release, trust: "", logOffset: 0 };
    const record = recordOf(known, variables);
    writeRecord(folder, record);
    // When the process has ended, this shows that the member had data.
    writeDataRelease(folder, record);
    found.push(name);
  }
  for (const [name, { kind }] of readRecords(stateDir)) {
    const folder = memberFolder(stateDir, name);
    if (kind !== "running" || hasLog(folder)) continue;
    for (const part of ["wal", "snap"]) makePrivateFolder(join(folder.dataDir, "member", part));
  }
  return found;
}

/** Empty for processes of other users, and for those that have ended. */
function environmentOf(pid: string): Map<string, string> {
  const variables = readProc(`${pid}/environ`)?.split("\0") ?? [];
  return new Map(
    variables.map((text) => {
      const at = text.indexOf("=");
      return [text.slice(0, at), text.slice(at + 1)];
    }),
  );
}
