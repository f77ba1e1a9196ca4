import { rmSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { tryLock } from "../../common/lock-file";
import { makePrivateFolder } from "../../common/private-folder";
import { lockedBy } from "../lock";

export const LOCK_FILE = "lock";

/**
 * Runs `work` while holding a local cluster's lock file, so that no two commands change the cluster at once. A lock
 * that a killed command has left behind is ignored.
 *
 * @throws ExternalError if another process holds the lock
 */
export async function withClusterLock<T>(stateDir: string, work: () => Promise<T>): Promise<T> {
  makePrivateFolder(resolve(stateDir));
  const lockFile = join(resolve(stateDir), LOCK_FILE);
  const holder = tryLock(lockFile);
  if (holder !== undefined) throw lockedBy(`process ${holder}`);
  try {
    return await work();
  } finally {
    rmSync(lockFile, { force: true });
    // The command has not created a cluster.
    await rmdir(stateDir).catch(() => undefined);
  }
}
