import { restoreLatestAdvice } from "../../backups/empty-cluster";
import { oldestFirst } from "../../backups/select";
import { LostDataError } from "../../changes/machines";
import { hasNeverRun, remainingData } from "../../changes/remaining-data";
import { commandFor } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import { quoteForShell } from "../../common/messages";
import type { DefinitionOptions } from "../../project/definition-file";
import type { Deployment, Survey } from "../../targets/target";

/** Runs `work`. If it throws because the cluster has lost its data, rethrows with instructions for a restore. */
export async function withRestoreAdvice<T>(
  deployment: Deployment,
  survey: Survey,
  options: DefinitionOptions,
  work: () => Promise<T> | T,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof LostDataError) || hasNeverRun(survey.clusterState)) throw error;

    const backups = await oldestFirst(deployment.backups()).catch(() => []);
    const last = await deployment.readRestore().catch(() => undefined);
    const advice = restoreAdvice(restoreLatestAdvice(backups, last), survey, options);
    if (error.remedy !== undefined) advice.unshift(error.remedy);
    throw new ExternalError(error.message, { remedy: advice.join("\n"), cause: error });
  }
}

function restoreAdvice(latest: string | undefined, survey: Survey, { stack }: DefinitionOptions): string[] {
  const [database] = survey.databases();
  const { actual, hasQuorum } = survey.clusterState;
  const restore = (from: string): string => `\`${commandFor("restore")} --from ${quoteForShell(from)}\``;

  const remaining = remainingData(survey.clusterState);
  const lines = [...remaining];
  if (!hasQuorum && actual.some(({ isRunning, data }) => isRunning && data === "kept")) {
    lines.push(
      `a member that still runs may have the newest data: first save it with \`${commandFor("backup take")} --without-quorum\`, which prints how to restore it`,
    );
  }

  if (latest) lines.push(latest);
  if (database) lines.push(`to restore the database that a member has left, run ${restore(database)}`);
  if (latest || database) return lines;

  lines.push(`no backup found; to restore a snapshot, run ${restore("FILE")}`);
  if (stack === undefined && remaining.length === 0) {
    lines.push(`to start an empty cluster instead, run \`${commandFor("down")} --delete-data\` first`);
  }
  return lines;
}
