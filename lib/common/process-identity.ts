import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { spawnSync } from "node:child_process";
import { tryOrUndefined } from "./errors";

/**
 * Returns a process's start time as an opaque string, to tell it apart from a later process that reuses its PID.
 * Undefined if the process is not running or is a zombie.
 */
export function startTimeOf(pid: number): string | undefined {
  return process.platform === "linux" ? startTimeFromProc(pid) : startTimeFromPs(pid);
}

function startTimeFromProc(pid: number): string | undefined {
  const stat = readProc(`${pid}/stat`);
  if (stat === undefined) return undefined;
  // proc_pid_stat(5): the command in field 2 can contain spaces and parentheses, so fields are counted from the last
  // ")".
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const state = fields[0];
  // The state is that of the main thread. Ports and files stay open until the other threads (field 20) have exited.
  if ((state === "Z" || state === "X") && Number(fields[17]) <= 1) return undefined;
  // Field 22 is in ticks since boot, so the boot ID makes it unique.
  const boot = readProc("sys/kernel/random/boot_id")?.trim() ?? "";
  return `${boot}/${fields[19]}`;
}

function startTimeFromPs(pid: number): string | undefined {
  // Each column has its own -o, because ps(1) on BSD and macOS uses everything after "=" as a title.
  const result = spawnSync("ps", ["-o", "stat=", "-o", "lstart=", "-p", String(pid)], {
    encoding: "utf8",
    // ps prints local time, and other shells may have another time zone.
    env: { ...process.env, LC_ALL: "C", TZ: "UTC" },
  });
  const match = /^\s*(\S+)\s+(.+?)\s*$/.exec(result.stdout);
  return match === null || match[1]!.startsWith("Z") ? undefined : match[2];
}

/** Reads a file in /proc; undefined if that fails, e.g. because the process has exited or the system is not Linux. */
const readProc = (path: string): string | undefined =>
  tryOrUndefined(() => readFileSync(`/proc/${path}`, "utf8"));

/**
 * Returns the etcd processes whose working directory is under `parent`. It scans /proc, so it needs no saved PIDs, but
 * works only on Linux.
 */
export function memberProcesses(parent: string): { pid: number; startTime: string }[] {
  return (tryOrUndefined(() => readdirSync("/proc")) ?? []).map(Number).flatMap((pid) => {
    const link = tryOrUndefined(() => readlinkSync(`/proc/${pid}/cwd`));
    if (!link?.startsWith(`${parent}/`)) return [];
    // The user's shell may work in such a folder, too.
    const isEtcd = readProc(`${pid}/environ`)?.includes(`ETCD_DATA_DIR=${parent}/`) === true;
    const startTime = startTimeOf(pid);
    return isEtcd && startTime !== undefined ? { pid, startTime } : [];
  });
}
