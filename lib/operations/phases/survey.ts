import { possibleSteps } from "../../changes/apply";
import { compare } from "../../changes/compare";
import { isUndecided, repairOf } from "../../changes/corruption";
import type { EtcdApi } from "../../changes/etcd-api";
import { checkGuards } from "../../changes/guards";
import { isAway, type Corruption, type Situation } from "../../changes/situation";
import { quotedCommand } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import { selectMembers } from "../../project/options";
import type { Deployment } from "../../targets/target";
import type { ChangeOptions, CheckedSurvey } from "./phase";
import { withRestoreAdvice } from "./restore-advice";

/**
 * Observes the cluster, compares it with the definition, and refuses what would harm it. Changes nothing.
 *
 * @param certificates those that this run has issued, or in a dry run would have
 */
export async function surveyCluster(
  deployment: Deployment,
  options: ChangeOptions,
  certificates: readonly string[],
): Promise<CheckedSurvey> {
  const survey = await deployment.survey({
    ...options,
    plannedCertificates: options.dryRun ? certificates : [],
  });
  const { scope, machines } = survey;
  const restart = new Set(selectMembers({ members: survey.situation.wanted }, options.restart));
  const corruption = machines && (await findCorruption(survey.situation, machines.etcd));
  const situation = { ...survey.situation, restart, corruption };
  const steps = possibleSteps(situation, { ...options, onlyRemovals: scope === "removals" });
  // A dry run shows the outage, and members that cannot be reached are not restarted.
  const allowDowntime = options.allowDowntime || options.dryRun || scope === "infrastructure";
  await withRestoreAdvice(deployment, survey, options, () =>
    checkGuards({ situation, steps, allowDowntime }),
  );
  return { ...survey, situation, steps, preparation: await survey.prepare(steps, situation) };
}

/**
 * Compares the data of the running members. That is too expensive to repeat before each step.
 *
 * @throws {ExternalError} if a member has to start or leave, and no majority shows which data is correct
 */
async function findCorruption(situation: Situation, etcd: EtcdApi): Promise<Corruption | undefined> {
  const present = situation.listed.filter(
    ({ name, clientUrls }) =>
      clientUrls.length > 0 &&
      !(situation.actual.some((one) => one.name === name) && isAway(name, situation)),
  );
  if (!situation.hasQuorum || present.length === 0) return undefined;
  const comparison = await etcd.compareData(present);
  const step = compare(situation).find(({ kind }) => ["start", "replace", "add", "remove"].includes(kind));
  // With a copy of the leader's data, a member would form a majority against the sound one. One that leaves may be
  // the sound one.
  if (step !== undefined && isUndecided(comparison))
    throw new ExternalError(
      step.kind === "remove"
        ? `${step.member} is not removed, because the running members have different data, and it could have the sound copy`
        : `${step.member} is not started, because the running members have different data, and it could get a corrupt copy`,
      {
        remedy: `Run ${quotedCommand("backup take")}, which saves each version of the data. Then run ${quotedCommand("restore")} for the latest regular backup, or add --from NAME for one of these versions.`,
      },
    );
  return repairOf(comparison);
}
