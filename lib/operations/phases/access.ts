import { describeProblem } from "../../access/client-words";
import { votersOf } from "../../changes/cluster-state";
import { settle } from "../../client";
import { hasOwnCertificates, managesAccess } from "../../cluster/cluster";
import { ensureClientCertificates } from "../../project/certificates";
import { operatorTls } from "../../project/trust";
import { NO_WORK } from "../../targets/target";
import { isRunByTerraform } from "../../terraform/deploy-variables";
import { applyAccess, linesOf, planAccess, type AccessPlan, type AccessRequest } from "../../users/access";
import { planFirstClients, type ClientsPlan } from "../../users/clients";
import { refuseUnfitFiles, refuseUnfitOperator } from "../../users/own-certificates";
import { PasswordFinder } from "../../users/passwords";
import type { ChangeContext, CheckedSurvey, Phase, PhaseWork, RunState } from "./phase";
import { asksFor } from "./plan";

const NEW_CLUSTER_NOTE = "enable authentication when the members have started";
const LATER_NOTE = "compare the users at the end, because they cannot be read yet";

/** Phase of `up` and of the plain `roll` that applies the keys `clients` and `auth`. */
export const access: Phase = async (survey, context, earlier) => {
  const { cluster, deployment, options, io } = context;
  if (survey.scope === "removals") return NO_WORK;

  const request: AccessRequest = {
    occasion: isRunByTerraform() ? "deploy" : "change",
    isNew: survey.clusterState.listed.length === 0 || deployment.isUnfinished === true,
    passwords: new PasswordFinder(io),
    readTlsFiles: deployment.readTlsFiles,
  };
  // No command may leave a cluster open that it has created.
  if (request.isNew && managesAccess(cluster)) return forNewCluster(survey, request, context);

  const hasNoKey = cluster.auth === undefined && cluster.clients === undefined;
  if (options.appliesAccess !== true || hasNoKey || survey.clusterState.listed.length === 0) return NO_WORK;
  return forExistingCluster(survey, { ...request, isNew: false }, context, earlier);
};

async function forNewCluster(
  survey: CheckedSurvey,
  request: AccessRequest,
  context: ChangeContext,
): Promise<PhaseWork> {
  const { cluster, options, io } = context;
  const enablesAuth = cluster.auth === true;
  // On AWS, the resources can be deployed without the operator's files.
  if (hasOwnCertificates(cluster) && operatorTls(cluster) !== undefined) {
    refuseUnfitOperator(cluster, false);
    if (enablesAuth) await refuseUnfitFiles(cluster, request.readTlsFiles);
  }

  const clients = planFirstClients(cluster);
  // Like those of its members, the certificates of a new cluster exist before it starts.
  await ensureClientCertificates(cluster, { dryRun: options.dryRun, names: clients.needCertificates }, io);

  // Like its members, its clients are not a change to agree to.
  const agreed = linesOf({ clients, auth: undefined });
  return {
    ...NO_WORK,
    notes: [...agreed, ...problemLines(clients), ...(enablesAuth ? [NEW_CLUSTER_NOTE] : [])],
    clientProblems: clients.problems,
    endsWatchesAfter: enablesAuth ? "enabling authentication" : undefined,
    run: (state) => apply(survey, state, { ...request, agreed }, context),
  };
}

async function forExistingCluster(
  survey: CheckedSurvey,
  request: AccessRequest,
  context: ChangeContext,
  earlier: readonly PhaseWork[],
): Promise<PhaseWork> {
  const { cluster, options, io } = context;
  const plan = await tryToPlan(survey, request, context);
  if (plan === undefined) {
    const notes = survey.machines === undefined ? [] : [LATER_NOTE];
    return { ...NO_WORK, notes, run: (state) => apply(survey, state, request, context) };
  }

  const { clients, auth, needConsent, endsWatchesAfter } = plan;
  const names = clients?.needCertificates ?? [];
  if (options.dryRun) await ensureClientCertificates(cluster, { dryRun: true, names }, io);

  const summary = linesOf(plan);
  const hasConcerns = (auth?.concerns.length ?? 0) > 0;
  const asks = request.occasion === "change" && (hasConcerns || needConsent.length > 0);
  // A repair that needs no consent must not wait for an answer about clients, so that question comes after it.
  const asksLater =
    asks && !hasConcerns && survey.steps.length > 0 && !earlier.some((work) => asksFor(work, cluster));

  const run = async (state: RunState): Promise<void> => {
    if (summary.length > 0) {
      return apply(survey, state, { ...request, agreed: asksLater ? [] : summary }, context);
    }
    await ensureClientCertificates(cluster, { names }, io);
    state.outcome.access = { clients };
  };
  return {
    ...NO_WORK,
    summary,
    notes: problemLines(clients),
    needsConsent: asks && !asksLater,
    clientProblems: clients?.problems ?? [],
    endsWatchesAfter,
    run,
  };
}

const problemLines = (clients: ClientsPlan | undefined): string[] =>
  (clients?.problems ?? []).map((problem) => `${describeProblem(problem)}; it gets no new access`);

/** Returns undefined if the users cannot be read, which must not prevent the steps that repair the members. */
async function tryToPlan(
  { machines, clusterState }: CheckedSurvey,
  request: AccessRequest,
  { cluster, io }: ChangeContext,
): Promise<AccessPlan | undefined> {
  if (machines === undefined || !clusterState.hasQuorum) return undefined;

  const plan = await settle(
    machines.etcd.withClient(votersOf(clusterState.listed), (client) =>
      planAccess(client, cluster, request, io),
    ),
  );
  return plan.ok ? plan.value : undefined;
}

async function apply(
  { machines }: CheckedSurvey,
  state: RunState,
  request: Parameters<typeof applyAccess>[2],
  { cluster, io }: ChangeContext,
): Promise<void> {
  const { hasQuorum, listed } = state.clusterState;
  if (machines === undefined || !hasQuorum) {
    state.outcome.access = { pending: request };
    return;
  }

  const { clients, endsWatchesAfter } = await machines.etcd.withClient(votersOf(listed), (client) =>
    applyAccess(client, cluster, request, io),
  );
  state.hasEndedReading = endsWatchesAfter !== undefined;
  state.outcome.access = { clients };
}
