/** Keeps "run the same command again" from discarding the writes since a finished restore. */
import { quotedCommand } from "../common/advice";
import { CdktfEtcdError, UsageError } from "../common/errors";
import { backupName, isSameBackup, parseBackupName, type BackupFacts, type Restore } from "./backup";
import { AccessDeniedError } from "./take";
import { hasUnsaved, undoAdvice, type UndoContext } from "./undo";

/**
 * Returns why the user has probably chosen the wrong backup to restore, e.g. "NAME is already restored". Returns
 * undefined if the choice looks right.
 *
 * @param last the previous restore
 */
export async function findMistake(
  facts: BackupFacts,
  last: Restore,
  context: UndoContext,
): Promise<string | undefined> {
  // A backup that was taken automatically, so that `last` can be undone, may be missing the latest writes.
  const incomplete = incompleteUndos(last).find((undo) => isSameBackup(undo, facts));
  if (incomplete !== undefined) return `${backupName(incomplete)} lacks the last writes before the restore`;

  if (last.phase !== "done" || !isSameBackup(last.backup, facts)) return undefined;
  // Restoring the same backup again is a mistake if the cluster is up, and a needed recovery otherwise.
  return (await isServing(last, context)) ? `${backupName(last.backup)} is already restored` : undefined;
}

export function mistakeError(mistake: string, last: Restore, context: UndoContext): UsageError {
  const next =
    last.phase === "done"
      ? `if the last restore was interrupted, back up its data with ${quotedCommand("backup take")}`
      : `the last restore is not finished; to finish it, run ${quotedCommand(`restore --from ${backupName(last.backup)}`)}`;
  const anyway = "this run changed no member; to restore this backup anyway, add --start-over";
  return new UsageError(mistake, {
    remedy: [...undoAdvice(last, context, "the last restore"), next, anyway].join("\n"),
  });
}

/** Returns the incomplete safety backups of the restore `last`: copies of the old data that lack its final writes. */
function incompleteUndos(last: Restore): BackupFacts[] {
  // An interrupted restore may have printed such a backup's name, so a user might mistake it for a complete copy.
  const names = [last.liveUndo, last.undo].filter((name) => name !== last.undo || hasUnsaved(last));
  return names.flatMap((name) => parseBackupName(name ?? "") ?? []);
}

/** Whether a restored cluster is up: a member has a quorum and the restored revision, or replies "access denied". */
async function isServing({ revision }: Restore, { withClient, io }: UndoContext): Promise<boolean> {
  try {
    const members = await withClient((client) => io.sourceMembers(client));
    return members.some((member) => member.hasQuorum && member.revision >= revision);
  } catch (error) {
    if (!(error instanceof CdktfEtcdError) || error instanceof UsageError) throw error;
    // The backup may have different users. A member checks them only after it has joined a quorum.
    return error instanceof AccessDeniedError;
  }
}
