import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { readRelease } from "../../../binaries/etcd-source";
import { makePrivateFolder } from "../../../common/private-folder";
import { hasLog, memberFolder, writeDataRelease } from "./member-folder";
import { startTimeOf } from "./process-identity";
import { readRecord, readRecords, writeRecord } from "./record";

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
  const pids = process.platform === "linux" ? readdirSync("/proc").filter((name) => /^\d+$/.test(name)) : [];
  for (const pid of pids) {
    const variables = environmentOf(pid);
    const name = variables?.get("ETCD_NAME");
    if (variables === undefined || name === undefined) continue;
    const folder = memberFolder(stateDir, name);
    // A member of a project that was moved away from here runs in its new folder.
    if (linkOf(pid, "cwd") !== `${folder.path} (deleted)` || readRecord(folder).kind !== "none") continue;
    const etcd = linkOf(pid, "exe") ?? "";
    const { release } = existsSync(etcd) ? await readRelease(etcd) : {};
    const startTime = startTimeOf(Number(pid));
    if (release === undefined || startTime === undefined) continue;
    makePrivateFolder(folder.path);
    const record = {
      member: name,
      pid: Number(pid),
      startTime,
      etcd,
      release,
      trust: "",
      startedAt: new Date().toISOString(),
      clientUrl: variables.get("ETCD_ADVERTISE_CLIENT_URLS") ?? "",
      peerUrl: variables.get("ETCD_INITIAL_ADVERTISE_PEER_URLS") ?? "",
      logOffset: 0,
    };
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

/** @returns undefined for processes of other users, and for those that have ended */
function linkOf(pid: string, name: "cwd" | "exe"): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/${name}`);
  } catch {
    return undefined;
  }
}

/** @returns undefined for processes of other users, and for those that have ended */
function environmentOf(pid: string): Map<string, string> | undefined {
  try {
    const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
    return new Map(
      variables.map((text) => {
        const at = text.indexOf("=");
        return [text.slice(0, at), text.slice(at + 1)];
      }),
    );
  } catch {
    return undefined;
  }
}
