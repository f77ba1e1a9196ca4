/** Keeps a repeated command, such as the retry of a script, from discarding the writes since a restore. */
import { quotedCommand } from "../common/advice";
import { UsageError } from "../common/errors";
import { DAY_MS, formatTime } from "../common/time";
import { backupName, isSameBackup, parseBackupName, type BackupFacts, type Restore } from "./backup";
import {
  hasMixedData,
  isPending,
  lastFinished,
  repeatsFinished,
  restoreCommand,
  resumeCommand,
  resumes,
} from "./restore-record";
import { timeOfRevision } from "./revision";
import { hasUnsaved, undoAdvice, type UndoContext } from "./undo";

/** A reason to refuse a restore, with the lines of advice that get past it. */
export interface Mistake {
  readonly message: string;
  readonly choices: readonly string[];
}

/**
 * Returns a mistake if `restore` without `--from` or `--at` may be a repetition of the last restore. It would then
 * choose a different backup, such as the one that the last restore took at its end.
 */
export function findRepetition(
  latest: BackupFacts,
  last: Restore,
  context: UndoContext,
): Mistake | undefined {
  const { time = timeOfRevision(last.revision) } = last;
  if (Date.now() - Date.parse(time) >= DAY_MS) return undefined;

  const choiceOf = (backup: BackupFacts): string => {
    const flags = { ...context, startOver: repeatsFinished(backup, last) };
    return restoreCommand(backupName(backup), flags, context.otherOptions);
  };
  const choices: string[] = [];
  if (!resumes(latest, last)) {
    choices.push(`to restore the latest backup, of ${formatTime(latest.time)}, run: ${choiceOf(latest)}`);
  }
  if (!isPending(last) && !isSameBackup(last.backup, latest)) {
    choices.push(`to restore the same backup as the last time, run: ${choiceOf(last.backup)}`);
  }
  const state = isPending(last) ? " and was interrupted" : "";
  return {
    message: `the last restore was less than 24 hours ago${state}, so this one needs --from or --at`,
    choices,
  };
}

/** Returns a mistake if the user has probably chosen the wrong backup, e.g. one that is already restored. */
export function findWrongBackup(facts: BackupFacts, last: Restore): Mistake | undefined {
  if (resumes(facts, last)) return undefined;

  const choices = ["to restore this backup anyway, add --start-over"];
  // A backup that was taken automatically, so that `last` can be undone, may be missing the latest writes.
  const incomplete = incompleteUndos(last).find((undo) => isSameBackup(undo, facts));
  if (incomplete !== undefined) {
    return { message: `${backupName(incomplete)} lacks the last writes before the restore`, choices };
  }

  // Members that have died since still have their later writes on their disks.
  if (repeatsFinished(facts, last)) return { message: `${lastFinished(last)} is already restored`, choices };
  return undefined;
}

/** Returns the error for a mistake. Its advice starts with what loses no write. */
export function mistakeError({ message, choices }: Mistake, last: Restore, context: UndoContext): UsageError {
  const lines: string[] = [];
  if (!hasMixedData(last)) {
    lines.push(`to keep the present data, run ${quotedCommand("up")}, which starts any stopped members`);
  }
  if (isPending(last)) {
    lines.push(
      `the last restore is not finished; to finish it, run: ${resumeCommand(last, context.otherOptions)}`,
    );
  }
  if (last.phase === "done") {
    lines.push(
      `the last restore has finished; to back up the present data, run ${quotedCommand("backup take")}`,
    );
  }
  if (last.phase === "done" || hasMixedData(last)) {
    lines.push(...undoAdvice(last, context, "the last restore"));
  }

  return new UsageError(message, { remedy: [...lines, ...choices, "this run changed no member"].join("\n") });
}

/** Returns the incomplete safety backups of the restore `last`: copies of the old data that lack its final writes. */
function incompleteUndos(last: Restore): BackupFacts[] {
  // An interrupted restore may have printed such a backup's name, so a user might mistake it for a complete copy.
  const names = [last.liveUndo, last.undo].filter((name) => name !== last.undo || hasUnsaved(last));
  return names.flatMap((name) => parseBackupName(name ?? "") ?? []);
}
