import { existsSync, readdirSync } from "node:fs";
import { lstat } from "node:fs/promises";
import { join, relative } from "node:path";
import { ExternalError } from "../../../common/errors";
import { humanizeBytes } from "../../../common/messages";
import { pollUntil } from "../../../common/poll";
import { hasWal, writeDataRelease, type MemberFolder } from "./member-folder";
import { isRunning, readRecord, removeRecord, type ProcessIdentity } from "./record";

/**
 * How long etcd gets to exit after SIGTERM before it is killed; the same as systemd's default. It is generous, because
 * etcd first finishes requests and hands over leadership, and SIGKILL can leave writes out of its database file.
 */
const TERM_TIMEOUT_MS = 90_000;
const KILL_TIMEOUT_MS = 5_000;
const POLL_MS = 25;

export interface StopResult {
  /** Text for the user with the path and size of the stopped member's data; undefined if it has no data directory. */
  readonly data: string | undefined;
  /** Text for the user about how the member was stopped, e.g. `process 812 stopped` or `not running`. */
  readonly message: string;
}

/**
 * Stops the etcd process of a local member. Its data and log are kept.
 *
 * @param timeoutMs how long to wait before SIGKILL. @default 90000
 * @throws ExternalError if the member's `process.json` is unreadable, or the process belongs to another user
 */
export async function stopMember(folder: MemberFolder, timeoutMs?: number): Promise<StopResult> {
  const state = readRecord(folder);
  // A run that was killed during the start has only recorded the process.
  if ("record" in state && hasWal(folder)) writeDataRelease(folder, state.record);
  if (state.kind === "unknown") {
    throw new ExternalError(`member "${folder.memberName}": ${state.problem}, so its process is unknown`, {
      remedy: `stop the etcd that uses ${folder.path} (see "ps -ef"), and delete ${folder.recordFile}`,
    });
  }
  if (state.kind === "none") return { message: "not running", data: await dataOf(folder) };

  const outcome = state.kind === "stale" ? "was not running" : await stopProcess(state.record, timeoutMs);
  removeRecord(folder);
  const how = outcome === "killed" ? "killed, because it did not exit after SIGTERM" : outcome;
  return { message: `process ${state.record.pid} ${how}`, data: await dataOf(folder) };
}

/** Stops a process with SIGTERM, and with SIGKILL if it has not exited after `timeoutMs`. */
export async function stopProcess(
  record: ProcessIdentity,
  timeoutMs: number = TERM_TIMEOUT_MS,
): Promise<"stopped" | "killed"> {
  const exitsWithin = (ms: number): Promise<boolean> =>
    pollUntil(() => !isRunning(record), { timeoutMs: ms, intervalMs: POLL_MS });

  signalProcess(record, "SIGTERM");
  // A paused process cannot handle the signal.
  signalProcess(record, "SIGCONT");
  if (await exitsWithin(timeoutMs)) return "stopped";

  signalProcess(record, "SIGKILL");
  if (await exitsWithin(KILL_TIMEOUT_MS)) return "killed";
  throw new ExternalError(`process ${record.pid} did not exit after SIGKILL`, {
    remedy: "it is probably waiting for a disk that does not respond; check the disk",
  });
}

function signalProcess(record: ProcessIdentity, signal: NodeJS.Signals): void {
  if (!isRunning(record)) return;
  try {
    process.kill(record.pid, signal);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? error.code : undefined;
    if (code === "ESRCH") return;
    if (code !== "EPERM") throw error;
    throw new ExternalError(`cannot stop process ${record.pid}, which belongs to another user`, {
      remedy: "run the command as the user who started the member",
    });
  }
}

async function dataOf(folder: MemberFolder): Promise<StopResult["data"]> {
  if (!existsSync(folder.dataDir)) return undefined;
  return `data kept in ${relative("", folder.dataDir)} (${humanizeBytes(await sizeOf(folder.dataDir))})`;
}

// Counts blocks instead of file sizes, because etcd preallocates its write-ahead log.
async function sizeOf(path: string): Promise<number> {
  const info = await lstat(path);
  if (!info.isDirectory()) return info.blocks * 512;
  let bytes = 0;
  for (const name of readdirSync(path)) bytes += await sizeOf(join(path, name));
  return bytes;
}
