import { linkSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { ExternalError } from "../../common/errors";
import { makePrivateFolder } from "../../common/private-folder";
import { lockedBy } from "../lock";
import { startTimeOf } from "./process/process-identity";

export const LOCK_FILE = "lock";

/**
 * Prevents two commands from changing the same local cluster. If a command was killed, its lock is ignored.
 *
 * @throws ExternalError if another process holds the lock
 */
export async function withClusterLock<T>(stateDir: string, work: () => Promise<T>): Promise<T> {
  makePrivateFolder(resolve(stateDir));
  const lockFile = join(resolve(stateDir), LOCK_FILE);
  takeLock(lockFile);
  try {
    return await work();
  } finally {
    rmSync(lockFile, { force: true });
    // The command has not created a cluster.
    await rmdir(stateDir).catch(() => undefined);
  }
}

function takeLock(lockFile: string): void {
  const ownFile = `${lockFile}.${process.pid}`;
  try {
    writeFileSync(ownFile, `${process.pid} ${startTimeOf(process.pid)}\n`);
    for (let attempt = 0; ; attempt += 1) {
      try {
        // link(2) fails if the file exists. Unlike with open(2) and O_EXCL, the lock file is never empty.
        linkSync(ownFile, lockFile);
        return;
      } catch (error) {
        if (!(error instanceof Error && "code" in error && error.code === "EEXIST")) throw error;
        const holder = readHolder(lockFile);
        if (holder !== undefined && startTimeOf(holder.pid) === holder.startTime)
          throw lockedBy(`process ${holder.pid}`);
        if (attempt === 3) throw new ExternalError(`cannot lock ${lockFile}`);
        rmSync(lockFile, { force: true });
      }
    }
  } finally {
    rmSync(ownFile, { force: true });
  }
}

function readHolder(lockFile: string): { pid: number; startTime: string } | undefined {
  try {
    const match = /^(\d+) (\S.*)$/m.exec(readFileSync(lockFile, "utf8"));
    return match === null ? undefined : { pid: Number(match[1]), startTime: match[2]! };
  } catch {
    return undefined;
  }
}
