import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir } from "node:fs/promises";
import { dirname } from "node:path";
import { firstLine } from "../../background-program";

/**
 * A lock between processes that is released even if its holder is killed: flock(1) holds it until the end of its
 * standard input.
 */
export async function withFileLock<T>(file: string, work: () => Promise<T>): Promise<T> {
  await mkdir(dirname(file), { recursive: true });
  const holder = spawn("flock", [file, "sh", "-c", "echo held; exec cat"], {
    // In a new session, so that Ctrl-C does not release the lock early.
    detached: true,
    stdio: ["pipe", "pipe", "pipe"],
  });
  await firstLine(holder);
  try {
    return await work();
  } finally {
    const exit = once(holder, "exit");
    holder.stdin.end();
    await exit;
  }
}
