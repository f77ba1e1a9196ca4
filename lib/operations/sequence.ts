/** The one sequence with which `up`, `roll` and `pki rotate-ca` change a cluster, on every target. */
import { refuseDuringRestore } from "../backups/restore-record";
import { checkChecksums } from "../binaries/release-tarball";
import { requireUnblocked } from "../changes/blocked";
import { inspectData, type DataFindings } from "../changes/data-guard";
import { requireReachable } from "../changes/unreachable";
import { refuseClientProblems } from "../users/wanted-clients";
import { applyQuestion } from "../project/io";
import { afterFirstDeploy, afterMove } from "./next-steps";
import { access } from "./phases/access";
import { backupFirst } from "./phases/backup-first";
import { cancelRestore } from "./phases/cancel-restore";
import { cleanUp } from "./phases/clean-up";
import { etcdVersion } from "./phases/etcd-version";
import { gateway } from "./phases/gateway";
import { infrastructure } from "./phases/infrastructure";
import { leavingMembers } from "./phases/leaving-members";
import { members } from "./phases/members";
import { newCluster } from "./phases/new-cluster";
import { openWatches } from "./phases/open-watches";
import type { ChangeContext, Outcome, Phase, PhaseWork, RunState } from "./phases/phase";
import { isEmpty, needsConsent, showPlan, type ChangePlan, type Changes } from "./phases/plan";
import { withRestoreAdvice } from "./phases/restore-advice";
import { surveyCluster } from "./phases/survey";
import { issueCertificates } from "./track-changes";

/** The phases of `up` and `roll`, in the order in which they run. Reordering them can lose data or the quorum. */
const PHASES: readonly Phase[] = [
  backupFirst, // before a change of the minor version, or if members run with deleted files
  leavingMembers, // on AWS, they leave etcd before Terraform destroys their instances
  infrastructure, // Terraform applies its plan; over SSH, the machines get etcd and certificates
  etcdVersion, // enables or cancels a downgrade
  members, // all other steps: start, join, restart and leave, one member at a time
  cleanUp, // former members, and files that need no restart
  gateway, // only reviews what the restarts do to the HTTP gateway
  access, // after all repairs: it needs a quorum, and the certificates that the members now have
  openWatches, // restarts the members whose watches have outlived their access
];

export interface ChangeResult extends Changes, Outcome {
  /** The to-do list to print for the user after the first deploy, or after member addresses have changed. */
  readonly nextSteps: readonly string[];
}

/**
 * Makes the cluster match its definition: plans the changes, prints them, asks for confirmation if needed, and applies
 * them. It can be run again after an interruption. The caller must hold the cluster's lock, and verify the cluster
 * afterwards.
 *
 * @throws {UsageError} if the change would harm the cluster, or the user declines
 * @throws {ExternalError} if a step fails, or member data that the cluster needs is lost
 * @throws {ExternalError} if a member is unreachable or blocked. Changes that are safe without it are applied first.
 */
export async function change(context: ChangeContext): Promise<ChangeResult> {
  const { deployment, cluster, options, io, onChange } = context;
  // An interrupted restore can be canceled if it has replaced no data. This has its own question and dry run.
  const recordCancellation = await cancelRestore(context);

  let plan = await planChange(context);
  showPlan(plan, options, io);
  if (options.dryRun) {
    requireUnblocked(plan.survey.clusterState);
    requireReachable(plan.survey.clusterState, options.allowDowntime);
    refuseClientProblems(plan.phases.flatMap(({ clientProblems = [] }) => clientProblems));
    return { ...plan.changes, nextSteps: [] };
  }

  if (needsConsent(plan, cluster)) await io.ask(applyQuestion(cluster));
  // Checking a large database pauses client requests, so it is only done after the user has confirmed the plan.
  plan = await withComparedData(plan, context);

  // From here on, an error no longer ends with "nothing was changed".
  onChange("cluster");
  const { clusterState, outcome } = await withRestoreAdvice(deployment, plan.survey, options, () =>
    runPhases(plan),
  );
  if (clusterState.hasQuorum) await recordCancellation?.();
  requireUnblocked(clusterState);
  requireReachable(clusterState, options.allowDowntime);

  const before = deployment.savedMembers ?? plan.survey.clusterState.listed;
  const nextSteps =
    before.length === 0 ? afterFirstDeploy(cluster) : afterMove(cluster, before, outcome.outputs);
  return { ...plan.changes, ...outcome, nextSteps };
}

/**
 * Observes the cluster, and returns the plan for `up` or `roll`. Does not change the cluster, but issues missing or
 * invalid certificates in `pki/` unless this is a dry run.
 */
export async function planChange(context: ChangeContext, known?: DataFindings): Promise<ChangePlan> {
  const { deployment, cluster, options, io, onChange } = context;
  refuseDuringRestore(await deployment.readRestore());
  await checkChecksums(cluster.etcd);
  await deployment.preflight();
  const creation = await newCluster(context);
  const certificates = await issueCertificates(cluster, options, io, onChange);
  const survey = await surveyCluster(deployment, options, certificates, known);

  const phases: PhaseWork[] = [creation];
  for (const phase of PHASES) phases.push(await phase(survey, context, phases));
  const work = phases.flatMap(({ summary }) => summary);
  const resources = phases.flatMap((phase) => phase.resources);
  return { survey, phases, changes: { steps: survey.steps, work, certificates, resources } };
}

/**
 * Checks the members' data for corruption before `plan` is applied, and returns the plan to apply. If data is corrupt,
 * this is a new plan that includes the repair; the user sees it and may be asked to confirm it.
 */
async function withComparedData(plan: ChangePlan, context: ChangeContext): Promise<ChangePlan> {
  const { cluster, options, io } = context;
  const { machines, clusterState, steps } = plan.survey;
  // If `compared` is set, the data was already checked during planning.
  if (machines === undefined || steps.length === 0 || clusterState.compared !== undefined) return plan;

  const findings = await inspectData(clusterState, machines.etcd, { evenIfLarge: true });
  if (findings.corruption === undefined) {
    return { ...plan, survey: { ...plan.survey, clusterState: { ...clusterState, ...findings } } };
  }

  io.onLine("found corrupt data, so the plan has changed");
  const repair = await planChange(context, findings);
  showPlan(repair, options, io);
  if (needsConsent(repair, cluster)) await io.ask(applyQuestion(cluster));
  return { ...repair, changes: { ...repair.changes, certificates: plan.changes.certificates } };
}

async function runPhases({ phases, survey, changes }: ChangePlan): Promise<RunState> {
  const state: RunState = {
    hasChanges: !isEmpty(changes),
    clusterState: survey.clusterState,
    outcome: {},
  };
  for (const phase of phases) await phase.run(state);
  return state;
}
