/** Refuses an empty cluster beside its backups. It would look healthy, and its own backups would replace them. */
import { ExternalError } from "../common/errors";
import { formatTime } from "../common/time";
import { backupName, type Backup, type BackupProblem, type BackupStore, type Restore } from "./backup";
import { repeatsFinished, restoreCommand } from "./restore-record";
import { isInFuture, oldestFirst } from "./select";

/**
 * Returns the line of advice that restores the latest backup, preferably a regular one; undefined if there is none.
 *
 * @param backups oldest first
 */
export function restoreLatestAdvice(
  backups: readonly Backup[],
  last: Restore | undefined,
): string | undefined {
  const latest =
    backups.findLast((backup) => backup.kind === "regular" && !isInFuture(backup)) ?? backups.at(-1);
  if (latest === undefined) return undefined;

  const command = restoreCommand(backupName(latest), { startOver: repeatsFinished(latest, last) });
  return `to restore the latest backup, of ${formatTime(latest.time)}, run \`${command}\``;
}

/** Returns what to report for a cluster without data; undefined if none of its backups has keys. */
export async function missingDataProblem(
  store: BackupStore,
  last: Restore | undefined,
): Promise<BackupProblem | undefined> {
  const withKeys = (await oldestFirst(store)).filter(({ keys }) => keys > 0);
  const remedy = restoreLatestAdvice(withKeys, last);
  if (remedy === undefined) return undefined;
  return { message: "no member has data, but this cluster has backups", remedy, isFailure: true };
}

/**
 * Checks that a cluster without data may be created empty.
 *
 * @throws {ExternalError} if one of its backups has keys
 */
export async function refuseEmptyCluster(store: BackupStore, last: Restore | undefined): Promise<void> {
  const problem = await missingDataProblem(store, last);
  if (problem === undefined) return;

  const startEmpty = `to start an empty cluster instead, first rename the folder ${store.location}, or change name in the definition`;
  throw new ExternalError(problem.message, { remedy: `${problem.remedy}\n${startEmpty}` });
}
