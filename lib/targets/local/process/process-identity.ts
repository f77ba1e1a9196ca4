import { spawnSync } from "node:child_process";
import { readFileSync, readlinkSync } from "node:fs";

/**
 * Returns the start time of a process, which identifies it together with its PID, because the system reuses PIDs.
 * Undefined if the process does not run or is a zombie.
 */
export function startTimeOf(pid: number): string | undefined {
  return process.platform === "linux" ? startTimeFromProc(pid) : startTimeFromPs(pid);
}

function startTimeFromProc(pid: number): string | undefined {
  const stat = readOrUndefined(`/proc/${pid}/stat`);
  if (stat === undefined) return undefined;
  // proc_pid_stat(5): the command in field 2 can contain spaces and parentheses, so fields are counted from the last
  // ")".
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const state = fields[0];
  // The state is that of the main thread. Ports and files stay open until the other threads (field 20) have exited.
  if ((state === "Z" || state === "X") && Number(fields[17]) <= 1) return undefined;
  // Field 22 is in ticks since boot, so the boot ID makes it unique.
  const boot = readOrUndefined("/proc/sys/kernel/random/boot_id")?.trim() ?? "";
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

/** The command line of a process; undefined if this user has no permission to see it. */
export function commandOf(pid: number): string | undefined {
  const line = readOrUndefined(`/proc/${pid}/cmdline`)?.replaceAll("\0", " ").trim();
  if (line) return line.length > 120 ? `${line.slice(0, 117)}...` : line;
  try {
    return readlinkSync(`/proc/${pid}/exe`);
  } catch {
    return undefined;
  }
}

function readOrUndefined(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return undefined;
  }
}
