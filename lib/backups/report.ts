import { readFile } from "node:fs/promises";
import type { BackupReport } from "../verification/options";
import { backupName, type BackupStore } from "./backup";
import { checksumState, GZIP_SIZE_BYTES, isEndOfSnapshot } from "./checksum";
import { futureWarnings, isInFuture, oldestFirst } from "./select";
import { temporaryFile, withTemporaryFolder } from "./snapshot-file";

/** Size limit up to which `cdktf-etcd verify` downloads a whole backup to test its checksum. */
const MAX_DOWNLOAD_BYTES = 2 ** 20;

/**
 * Builds the backup report for `verify`: the time and integrity of the latest regular backup, and any problems of the
 * backup store.
 */
export async function reportBackups(
  store: BackupStore,
  isHourly: boolean,
  signal: AbortSignal,
): Promise<BackupReport> {
  const regular = (await oldestFirst(store)).filter(({ kind }) => kind === "regular");
  const backup = regular.findLast((candidate) => !isInFuture(candidate));
  const problems = [...futureWarnings(regular), ...((await store.problems?.()) ?? [])];
  const report = { location: store.location, isHourly, problems };
  if (backup === undefined) return report;

  const state = await withTemporaryFolder(async (folder) => {
    const file = temporaryFile({ folder });
    // `verify` may run every minute, so it checks only the end of a large backup. `maintain` does the full test.
    const isLarge = backup.sizeBytes > MAX_DOWNLOAD_BYTES;
    await store.download(backup, file, isLarge ? backup.sizeBytes - GZIP_SIZE_BYTES : 0);
    if (!isLarge) return checksumState(file, signal);
    return isEndOfSnapshot(await readFile(file)) ? "unchecked" : "broken";
  });
  return { ...report, latest: { name: backupName(backup), time: new Date(backup.time), state } };
}
