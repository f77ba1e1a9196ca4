import { addToRunContext } from "../common/advice";
import { CdktfEtcdError, ExternalError } from "../common/errors";
import type { Progress } from "../common/print";
import { explainFileError } from "./snapshot-file";
import { UndoError } from "./undo-error";

/** Runs `step`. If it is interrupted or fails with a user-facing error, adds `advice` to the suggested fix. */
export async function withAdvice<T>(
  advice: string,
  { signal }: Progress,
  step: () => Promise<T>,
): Promise<T> {
  // A second Ctrl-C exits without an error, and prints only this.
  addToRunContext({ afterInterruption: advice });
  try {
    return await step();
  } catch (cause) {
    addToRunContext({ afterInterruption: undefined });
    const error = signal.aborted
      ? new ExternalError("interrupted")
      : explainFileError("cannot restore", cause);
    if (!(error instanceof CdktfEtcdError)) throw error;
    const Failure = cause instanceof UndoError && !signal.aborted ? UndoError : ExternalError;
    throw new Failure(error.message, {
      remedy: [error.remedy, advice].filter(Boolean).join("\n"),
      cause,
    });
  }
}
