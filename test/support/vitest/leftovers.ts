import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { runProgram } from "../../../lib/common/run-program";
import { MOUNT_CONTROL_GROUPS } from "../lab/hypervisor/machine-host";

/** Environment variable that identifies the processes of this test run. */
const MARK = "CDKTF_ETCD_TEST_RUN";
/** Programs that may run without this variable and without a parent process. */
const OURS = new Set(["systemd-nspawn", "dnsmasq", "etcd", "terraform", "unshare", "nsenter"]);
/** How long processes, mounts and devices can take to disappear after the last test. */
const TIMEOUT_MS = 30_000;

interface FoundProcess {
  readonly parent: string;
  /** The command line; empty if the process has exited. */
  readonly words: string;
  readonly environment: string;
}

/**
 * Lists processes, mounts, loop devices and control groups that may belong to a test. Namespaces are included, because
 * they exist only as long as a process or a mount.
 */
async function present(mark: string): Promise<Set<string>> {
  const found = new Set<string>();
  const all = processes();
  for (const [pid, { words, environment, parent }] of all) {
    // Child processes of the main process are vitest's workers.
    if (words === "" || parent === String(process.pid)) continue;
    const isOfSomeRun = environment.includes("VITEST=");
    const isOurs = OURS.has(basename(words.split(" ")[0] ?? "")) && !isOfSomeRun;
    if (isOurs || isMarked(pid, all, mark)) found.add(`process ${pid}: ${words}`);
  }
  const mounts = readFileSync("/proc/self/mounts", "utf8").split("\n");
  for (const mount of mounts.filter((line) => line.includes("cdktf-etcd") || line.startsWith("nsfs ")))
    found.add(`mount ${mount}`);
  const loops = await runProgram("losetup", ["--list", "--noheadings", "--output", "NAME,BACK-FILE"]);
  for (const loop of loops.stdout.split("\n")) if (loop !== "") found.add(`loop device ${loop}`);
  const list = `${MOUNT_CONTROL_GROUPS} find /sys/fs/cgroup -name 'cdktf-etcd-*' -type d`;
  const groups = await runProgram("unshare", ["--mount", "--propagation", "private", "sh", "-euc", list]);
  for (const group of groups.stdout.split("\n")) if (group !== "") found.add(`control group ${group}`);
  return found;
}

/** Whether the process or one of its parents has the environment variable. */
function isMarked(pid: string, all: ReadonlyMap<string, FoundProcess>, mark: string): boolean {
  for (let found = all.get(pid); found !== undefined; found = all.get(found.parent))
    if (found.environment.includes(`${MARK}=${mark}`)) return true;
  return false;
}

function processes(): Map<string, FoundProcess> {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return new Map(
    pids.map((pid) => {
      // The process name before it can contain spaces and parentheses: proc_pid_stat(5).
      const [, parent = ""] = /^.*\) \S (\d+) /s.exec(readProcess(pid, "stat")) ?? [];
      return [pid, { parent, words: readProcess(pid, "cmdline"), environment: readProcess(pid, "environ") }];
    }),
  );
}

/** Reads a file in /proc, with spaces instead of NUL. Returns an empty string if the process has exited. */
function readProcess(pid: string, file: "cmdline" | "environ" | "stat"): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8").replaceAll("\0", " ").trim();
  } catch {
    return "";
  }
}

/**
 * Call this before the first test, and the returned function after the last one.
 *
 * @throws Error that lists everything that the tests have left behind
 */
export async function watchForLeftovers(): Promise<() => Promise<void>> {
  const mark = randomUUID();
  process.env[MARK] = mark;
  const before = await present(mark);
  return async () => {
    const until = Date.now() + TIMEOUT_MS;
    let left: string[];
    do {
      left = [...(await present(mark))].filter((item) => !before.has(item));
      if (left.length === 0) return;
      await sleep(500);
    } while (Date.now() < until);
    // vitest prints errors at the end of a run, but does not fail.
    process.exitCode = 1;
    throw new Error(`the tests left behind:\n${left.join("\n")}`);
  };
}
