/** What the record of the last restore means for later commands. */
import { commandFor } from "../common/advice";
import { ExternalError } from "../common/errors";
import { backupName, isSameBackup, parseBackupName, type BackupFacts, type Restore } from "./backup";

/** Whether a restore is neither finished nor canceled. */
export const isPending = (
  record: Restore | undefined,
): record is Restore & { phase: "stopping" | "switching" } =>
  record !== undefined && record.phase !== "done" && record.isCanceled !== true;

/** Whether an unfinished restore may have replaced the data of only some members. */
export const hasMixedData = (record: Restore | undefined): boolean =>
  record?.phase === "switching" || (record?.phase === "stopping" && record.replacesUnfinished === true);

/** Whether a restore may have replaced the users, so that its undo has to bring back the earlier ones. */
export const hasReplacedUsers = (record: Restore): boolean =>
  (record.phase === "done" || hasMixedData(record)) && record.replacesUsers !== false;

/** Whether members may have users that an unfinished restore has brought. These do not count as the present ones. */
export const hasForeignUsers = (record: Restore | undefined): boolean =>
  hasMixedData(record) && record?.replacesUsers !== false;

/** Returns the name of the backup with the users from before an unfinished restore; undefined if none has them. */
export function earlierUsersIn(record: Restore | undefined): string | undefined {
  if (record === undefined || !hasMixedData(record)) return undefined;
  if (record.withoutUndo === true) return record.usersIn;
  // If the restore replaces an unfinished one, its own undo has the data of that restore.
  return record.usersIn ?? (record.replacesUnfinished === true ? record.firstUndo : record.undo);
}

/** Whether a restore of `backup` would continue the pending one, or begin it again. */
export const resumes = (backup: BackupFacts, last: Restore | undefined): boolean =>
  isPending(last) && isSameBackup(last.backup, backup);

/** Returns the name of the backup that the last finished restore used; undefined if none has finished. */
export const lastFinished = (last: Restore | undefined): string | undefined =>
  last?.phase === "done" ? backupName(last.backup) : last?.lastFinished;

/** Whether a restore of `backup` would repeat the last finished one, which needs `--start-over`. */
export function repeatsFinished(backup: BackupFacts, last: Restore | undefined): boolean {
  const finished = parseBackupName(lastFinished(last) ?? "");
  return finished !== undefined && isSameBackup(finished, backup) && !resumes(backup, last);
}

/** The flags of `restore` that decide what it does with a backup. */
interface RestoreFlags extends Pick<Restore, "withUsers" | "withoutUndo"> {
  readonly startOver?: boolean | undefined;
}

/**
 * Returns a `restore` command to suggest in a message.
 *
 * @param from the name of a backup, or shell-quoted paths
 * @param otherOptions more words of the command, shell-quoted
 */
export function restoreCommand(
  from: string,
  { withUsers, withoutUndo, startOver }: RestoreFlags = {},
  otherOptions: readonly string[] = [],
): string {
  const flags = { "--with-users": withUsers, "--without-undo": withoutUndo, "--start-over": startOver };
  const given = Object.entries(flags).flatMap(([flag, isSet]) => (isSet === true ? flag : []));
  return [commandFor("restore"), "--from", from, ...given, ...otherOptions].join(" ");
}

/** Returns the command that continues an interrupted restore. */
export const resumeCommand = (record: Restore, otherOptions?: readonly string[]): string =>
  restoreCommand(backupName(record.backup), record, otherOptions);

/**
 * Throws if an unfinished restore may have replaced the data of only some members.
 *
 * @throws {ExternalError} with the command that finishes the restore
 */
export function refuseDuringRestore(record: Restore | undefined): void {
  if (record === undefined || !hasMixedData(record)) return;
  throw new ExternalError("a restore of this cluster is not finished", {
    remedy: `to finish it, run \`${resumeCommand(record)}\``,
  });
}
