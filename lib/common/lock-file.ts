import { linkSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { ExternalError, tryOrUndefined } from "./errors";
import { startTimeOf } from "./process-identity";

const ATTEMPTS = 4;

/**
 * Tries to take an inter-process lock by creating `lockFile`; deleting the file releases it. A stale lock, whose
 * process no longer runs, is taken over.
 *
 * @returns the ID of the process that holds the lock; undefined if this call has taken it
 */
export function tryLock(lockFile: string): number | undefined {
  const ownFile = `${lockFile}.${process.pid}`;
  try {
    writeFileSync(ownFile, `${process.pid} ${startTimeOf(process.pid)}\n`);
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
      try {
        // link(2) fails if the file exists. Unlike with open(2) and O_EXCL, the lock file is never empty.
        linkSync(ownFile, lockFile);
        return undefined;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      }
      const holder = readHolder(lockFile);
      const [, pid, startTime] = /^(\d+) (\S.*)$/m.exec(holder ?? "") ?? [];
      if (pid !== undefined && startTimeOf(Number(pid)) === startTime) return Number(pid);
      // Meanwhile, the holder may have finished, and a third process may have taken the lock.
      if (holder !== undefined && readHolder(lockFile) === holder) rmSync(lockFile, { force: true });
    }
    throw new ExternalError(`cannot lock ${lockFile}`, { remedy: "if no other command runs, delete it" });
  } finally {
    rmSync(ownFile, { force: true });
  }
}

const readHolder = (lockFile: string): string | undefined =>
  tryOrUndefined(() => readFileSync(lockFile, "utf8"));
