import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";

/**
 * Waits until its standard input is closed, then stops all processes whose working directory is in the folder, and
 * deletes it. This is a separate process, because deployed members keep running even if the test's process is killed.
 */
const SCRIPT = `
cat >/dev/null
working_directories() {
  if [ -e /proc/self/cwd ]; then
    cd /proc && find [0-9]*/cwd -maxdepth 0 -printf 'p%h\\nn%l\\n'
  else
    lsof -d cwd -Fpn
  fi
}
workers() {
  working_directories | while read -r field; do
    case "$field" in
      p*) pid="\${field#p}" ;;
      "n$1" | "n$1"/*) echo "$pid" ;;
    esac
  done
}
attempt=0
while pids=$(workers "$1") && [ -n "$pids" ] && [ "$attempt" -lt 100 ]; do
  if [ "$attempt" -lt 50 ]; then kill -TERM $pids; kill -CONT $pids; else kill -KILL $pids; fi
  sleep 0.1
  attempt=$((attempt + 1))
done
rm -rf "$1"
`;

/** Stops the processes in a folder and deletes it, at the latest when this process exits. */
export class Reaper {
  private readonly child: ChildProcess;

  constructor(folder: string) {
    // In a new session, so that Ctrl-C does not affect it.
    this.child = spawn("/bin/sh", ["-c", SCRIPT, "sh", folder], {
      cwd: "/",
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    this.child.unref();
    (this.child.stdin as Socket).unref();
  }

  /** Resolves when the folder was deleted. */
  async reap(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    this.child.ref();
    const exit = once(this.child, "exit");
    this.child.stdin?.end();
    await exit;
  }
}
