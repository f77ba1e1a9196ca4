import { ExternalError } from "../common/errors";

/** A failure to save the undo backup, or to find room for it, before the restore has replaced any data. */
export class UndoError extends ExternalError {}

/** Rethrows an error. For an {@link UndoError}, it suggests `--without-undo`, but last, because a retry is safer. */
export function offerWithoutUndo(cause: unknown): never {
  if (!(cause instanceof UndoError)) throw cause;
  const offer = "to restore without a backup of the present data, add --without-undo";
  throw new ExternalError(cause.message, { remedy: [cause.remedy, offer].filter(Boolean).join("\n"), cause });
}
