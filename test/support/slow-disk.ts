/** Delays the syncs of a running etcd. This needs the right to trace it, which root has. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { onTestFinished, vi } from "vitest";
import { tryOrUndefined } from "../../lib/common/errors";
import { endGroup, startCaptured } from "./captured-program";
import { debianTool } from "./debian-tools";
import { HANG_MS, SOON } from "./timeouts";

/**
 * Delays each sync until the test ends.
 *
 * @param files the files whose syncs are delayed. @default - all
 * @returns a function that ends the delays earlier
 */
export async function slowDisk(
  pid: number,
  delayMs: number,
  files: readonly string[] = [],
): Promise<() => Promise<void>> {
  const { command, env } = await debianTool("strace");
  const delay = ["-e", "trace=fsync,fdatasync", "-e", `inject=fsync,fdatasync:delay_enter=${delayMs}ms`];
  const paths = files.flatMap((file) => ["-P", file]);
  const words = [...command, "-f", "-qq", "-o", "/dev/null", ...paths, ...delay, "-p", String(pid)];
  const strace = startCaptured(words, { cwd: "/", env }, HANG_MS);
  const end = async (): Promise<void> => {
    // After SIGTERM, strace would wait forever to detach from an etcd that was killed.
    endGroup(strace.child, "SIGKILL");
    await strace.result;
  };
  onTestFinished(end);

  await vi.waitFor(() => {
    if (!isTraced(pid)) throw new Error(`strace has not attached to ${pid}: ${strace.output()}`);
  }, SOON);
  return end;
}

/** Blocks the next sync of the write-ahead log. The member still returns its status. */
export function hangDisk(pid: number): Promise<() => Promise<void>> {
  const files = readdirSync(`/proc/${pid}/fd`).map((fd) =>
    tryOrUndefined(() => readlinkSync(`/proc/${pid}/fd/${fd}`)),
  );
  const logs = files.flatMap((file) => (file?.endsWith(".wal") === true ? file : []));
  return slowDisk(pid, HANG_MS, logs);
}

const isTraced = (pid: number): boolean =>
  readdirSync(`/proc/${pid}/task`).every(
    (task) => !/^TracerPid:\s*0$/m.test(readFileSync(`/proc/${pid}/task/${task}/status`, "utf8")),
  );
