import { ExternalError } from "../common/errors";

/**
 * Thrown if a restore cannot first back up the current data, e.g. for lack of disk space. The restore has not replaced
 * any data at that point.
 */
export class UndoError extends ExternalError {}

/**
 * Rethrows an error from a restore. If the pre-restore backup failed ({@link UndoError}), it adds the advice to skip
 * that backup with `--without-undo`.
 */
export function offerWithoutUndo(cause: unknown): never {
  if (!(cause instanceof UndoError)) throw cause;
  // This advice comes last, because a retry is safer.
  const offer = "to restore without a backup of the present data, add --without-undo";
  throw new ExternalError(cause.message, { remedy: [cause.remedy, offer].filter(Boolean).join("\n"), cause });
}
