import { ExternalError } from "../common/errors";

/** Thrown if a restore cannot back up the current data, or has no room to. No data has been replaced yet. */
export class UndoError extends ExternalError {}

/**
 * Rethrows an error. If the pre-restore backup failed ({@link UndoError}), it adds the advice to skip that backup with
 * `--without-undo`. This advice comes last, because a retry is safer.
 */
export function offerWithoutUndo(cause: unknown): never {
  if (!(cause instanceof UndoError)) throw cause;
  const offer = "to restore without a backup of the present data, add --without-undo";
  throw new ExternalError(cause.message, { remedy: [cause.remedy, offer].filter(Boolean).join("\n"), cause });
}
