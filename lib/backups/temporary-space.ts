/** Checks the room in the temporary folder, which holds the copies of a database. */
import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { ExternalError } from "../common/errors";
import { humanizeBytes } from "../common/messages";
import { UndoError } from "./undo-error";

/**
 * Extra disk space for testing a backup in a temporary etcd, on top of the database copies. It covers what etcd
 * preallocates: two write-ahead log files of 64 MB, and 16 MiB at the end of its database.
 */
export const OVERHEAD_BYTES = 150_000_000;

export const USE_OTHER_TMPDIR = "set TMPDIR to a folder with more space";

function freeBytes(): number {
  const { bavail, bsize } = statfsSync(tmpdir());
  return bavail * bsize;
}

/** Whether the temporary folder has room for one more file of this size, and for a temporary etcd. */
export const hasTemporarySpace = (sizeBytes: number): boolean => freeBytes() >= sizeBytes + OVERHEAD_BYTES;

/**
 * Checks that the temporary folder has room for a restore: 150 MB, plus twice the size of the current database or of
 * the backup, whichever is larger.
 *
 * @param databaseBytes size of the cluster's current database
 * @param backupBytes size of the unpacked backup, if it is already in the folder
 * @throws {ExternalError} if the temporary folder is too small
 */
export function requireTemporarySpace(databaseBytes: number, backupBytes = 0): void {
  // The backup's space counts as free, because the backup is deleted before the current database is compressed.
  const availableBytes = freeBytes() + backupBytes;
  // The factor of two covers a file and its gzipped copy, even if the data does not compress.
  const neededBytes = 2 * Math.max(databaseBytes, backupBytes) + OVERHEAD_BYTES;
  if (availableBytes >= neededBytes) return;

  const hasRoomForBackup = availableBytes >= 2 * backupBytes + OVERHEAD_BYTES;
  const Failure = hasRoomForBackup ? UndoError : ExternalError;
  throw new Failure(
    `the restore needs ${humanizeBytes(neededBytes)} in ${tmpdir()}, which has ${humanizeBytes(availableBytes)} free`,
    { remedy: USE_OTHER_TMPDIR },
  );
}
