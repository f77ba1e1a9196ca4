import type { BackupReport } from "../verification/options";
import { backupName, type BackupStore } from "./backup";
import { oldestFirst } from "./select";
import { checksumState, temporaryFile, withTemporaryFolder } from "./snapshot-file";

/** `verify` may run every minute. Larger backups are left to `backup drill`. */
const MAX_DOWNLOAD_BYTES = 32 * 2 ** 20;

/** What `verify` needs to know about a store. */
export async function reportBackups(
  store: BackupStore,
  isHourly: boolean,
  signal: AbortSignal,
): Promise<BackupReport> {
  const backup = (await oldestFirst(store)).findLast(({ kind }) => kind === "regular");
  const report = { location: store.location, isHourly, warnings: (await store.warnings?.()) ?? [] };
  if (backup === undefined) return report;
  const state =
    backup.sizeBytes > MAX_DOWNLOAD_BYTES
      ? "unchecked"
      : await withTemporaryFolder(async (folder) => {
          const file = temporaryFile({ folder });
          await store.download(backup, file);
          return checksumState(file, signal);
        });
  return { ...report, latest: { name: backupName(backup), time: new Date(backup.time), state } };
}
