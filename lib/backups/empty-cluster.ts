/** An empty cluster must not start beside its backups: it would look healthy, and its own would replace them. */
import { commandFor } from "../common/advice";
import { ExternalError } from "../common/errors";
import { backupName, type Backup, type BackupProblem, type BackupStore } from "./backup";
import { formatTime, isInFuture, oldestFirst } from "./select";

/**
 * Returns the line of advice that restores the latest backup, preferably a regular one; undefined if there is none.
 *
 * @param backups oldest first
 */
export function restoreLatestAdvice(backups: readonly Backup[]): string | undefined {
  const latest =
    backups.findLast((backup) => backup.kind === "regular" && !isInFuture(backup)) ?? backups.at(-1);
  if (latest === undefined) return undefined;
  return `to restore the latest backup, of ${formatTime(latest.time)}, run \`${commandFor("restore")} --from ${backupName(latest)}\``;
}

/** Returns what to report for a cluster without data; undefined if none of its backups has keys. */
export async function missingDataProblem(store: BackupStore): Promise<BackupProblem | undefined> {
  const remedy = restoreLatestAdvice((await oldestFirst(store)).filter(({ keys }) => keys > 0));
  if (remedy === undefined) return undefined;
  return { message: "no member has data, but this cluster has backups", remedy, isFailure: true };
}

/**
 * Checks that a cluster without data may be created empty.
 *
 * @throws {ExternalError} if one of its backups has keys
 */
export async function refuseEmptyCluster(store: BackupStore): Promise<void> {
  const problem = await missingDataProblem(store);
  if (problem === undefined) return;

  const startEmpty = `to start an empty cluster instead, first rename the folder ${store.location}, or change name in the definition`;
  throw new ExternalError(problem.message, { remedy: `${problem.remedy}\n${startEmpty}` });
}
