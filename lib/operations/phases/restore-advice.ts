import { backupName } from "../../backups/backup";
import { formatTime, oldestFirst } from "../../backups/select";
import { LostDataError } from "../../changes/machines";
import { commandFor } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import { quoteForShell } from "../../common/messages";
import type { DefinitionOptions } from "../../project/definition-file";
import type { Deployment, Survey } from "../../targets/target";

/** If the cluster has lost its data, names what it can be restored from. */
export async function withRestoreAdvice<T>(
  deployment: Deployment,
  survey: Survey,
  { stack }: DefinitionOptions,
  work: () => Promise<T> | T,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof LostDataError)) throw error;
    const backups = await oldestFirst(deployment.backups()).catch(() => undefined);
    const latest = backups?.findLast(({ kind }) => kind === "regular") ?? backups?.at(-1);
    const [database] = survey.databases();
    const restore = (from: string): string => `\`${commandFor("restore")} --from ${quoteForShell(from)}\``;
    const sources = [
      ...(latest
        ? [`to restore the latest backup, of ${formatTime(latest.time)}, run ${restore(backupName(latest))}`]
        : []),
      ...(database ? [`to restore the database that a member has left, run ${restore(database)}`] : []),
    ];
    const withoutSource = [
      `no backup found; to restore a snapshot, run ${restore("FILE")}`,
      ...(stack === undefined
        ? [`to start an empty cluster instead, run \`${commandFor("down")} --delete-data\` first`]
        : []),
    ];
    const { actual, hasQuorum } = survey.clusterState;
    const newer =
      !hasQuorum && actual.some(({ isRunning, data }) => isRunning && data === "kept")
        ? `a member that still runs may have the newest data: first save it with \`${commandFor("backup take")} --without-quorum\`, which prints how to restore it`
        : [];
    const remedy = [error.remedy ?? [], newer, sources.length > 0 ? sources : withoutSource]
      .flat()
      .join("\n");
    throw new ExternalError(error.message, { remedy, cause: error });
  }
}
