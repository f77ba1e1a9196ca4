/**
 * Cleans up after this process, even if it gets SIGKILL. A watchdog is a shell that reads from a pipe, which the system
 * closes when this process dies. It has its own session, so that it survives a signal to our process group.
 */
import { spawn, type ChildProcess, type SpawnOptions } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { resolve } from "node:path";

/** Seconds to wait between SIGINT and SIGKILL when stopping an orphaned program. */
const GRACE_S = 3;

// A background subshell waits until the pipe from Node.js (descriptor 3) closes, and then sends SIGINT and SIGKILL. The
// subshell survives its own SIGINT, because background jobs ignore that signal.
const STOP_SCRIPT = `
(read -r _; kill -INT 0; sleep ${GRACE_S}; kill -KILL 0) <&3 >/dev/null 2>&1 &
exec "$@" 3<&-
`;

// The first attempt fails if an orphaned program creates a file at that moment.
const REMOVE_SCRIPT = `read -r _; rm -rf "$1" || { sleep ${GRACE_S + 1}; rm -rf "$1"; }`;

/**
 * Starts a program in a new process group, with a watchdog that stops the group if this process dies. The watchdog
 * outlives the program, so the caller must call {@link signalGroup} with SIGKILL when the program exits.
 */
export function spawnWithWatchdog(
  command: readonly string[],
  options: Pick<SpawnOptions, "cwd" | "env">,
): ChildProcess {
  return spawn("/bin/sh", ["-c", STOP_SCRIPT, "sh", ...command], {
    ...options,
    detached: true,
    // Standard input stays open, because the program may exit when it is closed.
    stdio: ["pipe", "pipe", "pipe", "pipe"],
  });
}

/** Sends a signal to a program of {@link spawnWithWatchdog}, its children and its watchdog. */
export function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, signal);
  } catch {
    // All processes of the group have exited.
  }
}

export interface WatchedFolder {
  readonly path: string;
  /** Removes the folder, and ends its watchdog. */
  readonly remove: () => void;
}

/**
 * Creates a private folder, with a watchdog that removes it if this process dies.
 *
 * @param prefix the folder's path, to which six random characters are appended
 */
export function createWatchedFolder(prefix: string): WatchedFolder {
  const path = mkdtempSync(prefix);
  const watchdog = spawn("/bin/sh", ["-c", REMOVE_SCRIPT, "sh", resolve(path)], {
    cwd: "/",
    env: { PATH: process.env["PATH"] },
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  // The folder also works without a watchdog, for example in a container without a shell.
  watchdog.on("error", () => undefined).unref();

  function remove(): void {
    rmSync(path, { recursive: true, force: true, maxRetries: 3 });
    if (watchdog.pid !== undefined) watchdog.kill("SIGKILL");
  }
  return { path, remove };
}
