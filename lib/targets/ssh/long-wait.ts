import type { ChildProcessWithoutNullStreams as Child } from "node:child_process";

const REPORT_EVERY_MS = 60_000;

interface LongWaitOptions {
  /** Name of the machine in messages. */
  readonly label: string;
  /** Output by which the command announces a wait that does not depend on the machine, e.g. for a leader. */
  readonly idleMarker: string;
  readonly onLine?: ((line: string) => void) | undefined;
}

/**
 * Prints a line for each minute in which a remote command transfers nothing. There is no time limit instead, because a
 * process cannot be ended while its disk hangs.
 */
export function reportLongWait(child: Child, { label, idleMarker, onLine }: LongWaitOptions): void {
  let isIdle = false;
  const timer = setInterval(() => {
    if (!isIdle) onLine?.(`${label}: still waiting; if its disk hangs, see docs/recovery.md#a-hung-disk`);
  }, REPORT_EVERY_MS).unref();

  child.stdin.on("drain", () => timer.refresh());
  child.stdout.on("data", (part: Buffer | string) => {
    isIdle = part.includes(idleMarker);
    timer.refresh();
  });
  child.once("close", () => clearInterval(timer));
}
