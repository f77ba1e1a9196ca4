import { possibleSteps } from "../../changes/apply";
import { inspectData, type DataFindings } from "../../changes/data-guard";
import { checkGuards } from "../../changes/guards";
import { selectMembers } from "../../project/options";
import type { Deployment } from "../../targets/target";
import type { ChangeOptions, CheckedSurvey } from "./phase";
import { withRestoreAdvice } from "./restore-advice";

/**
 * Observes the cluster, and returns its state with the member changes needed to match the definition. Throws if these
 * changes are unsafe. Changes nothing.
 *
 * @param certificates the certificates that this run has issued, or in a dry run would issue
 * @param known the result of an earlier check of the members' data for corruption, so that it is not repeated
 */
export async function surveyCluster(
  deployment: Deployment,
  options: ChangeOptions,
  certificates: readonly string[],
  known?: DataFindings,
): Promise<CheckedSurvey> {
  const survey = await deployment.survey({
    ...options,
    plannedCertificates: options.dryRun ? certificates : [],
  });
  const { scope, machines } = survey;

  const restart = new Set(selectMembers({ members: survey.clusterState.wanted }, options.restart));
  const findings =
    known ?? (machines && (await inspectData({ ...survey.clusterState, restart }, machines.etcd)));
  const clusterState = { ...survey.clusterState, restart, ...findings };
  const steps = possibleSteps(clusterState, { ...options, onlyRemovals: scope === "removals" });

  // A dry run shows the outage, and members that cannot be reached are not restarted.
  const allowDowntime = options.allowDowntime || options.dryRun || scope === "infrastructure";
  await withRestoreAdvice(deployment, survey, options, () =>
    checkGuards({ state: clusterState, steps, allowDowntime }),
  );
  return { ...survey, clusterState, steps, preparation: await survey.prepare(steps, clusterState) };
}
