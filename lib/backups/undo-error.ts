import { ExternalError } from "../common/errors";

/** The undo cannot be saved or has no room, and the restore has not replaced any data yet. */
export class UndoError extends ExternalError {}

/** Throws the error again. For an {@link UndoError}, it names `--without-undo` last, because a retry is safer. */
export function offerWithoutUndo(cause: unknown): never {
  if (!(cause instanceof UndoError)) throw cause;
  const offer = "to restore without a backup of the present data, add --without-undo";
  throw new ExternalError(cause.message, { remedy: [cause.remedy, offer].filter(Boolean).join("\n"), cause });
}
