import { describeChange, describeProblem } from "../../access/client-words";
import { endsReading } from "../../access/compare-clients";
import { votersOf } from "../../changes/cluster-state";
import { settle } from "../../client";
import { ensureClientCertificates } from "../../project/certificates";
import { NO_WORK } from "../../targets/target";
import { isRunByTerraform } from "../../terraform/deploy-variables";
import {
  applyClients,
  planClients,
  planFirstClients,
  reviewChanges,
  type ClientsPlan,
  type Review,
} from "../../users/clients";
import { PasswordFinder } from "../../users/passwords";
import { createsCluster } from "./authentication";
import type { ChangeContext, CheckedSurvey, Phase, PhaseWork, RunState } from "./phase";
import { asksFor } from "./plan";

const LATER_NOTE = "compare the clients at the end, because the users cannot be read yet";

/** Phase of `up` and of the plain `roll` that makes etcd's users match `clients` in the definition. */
export const clients: Phase = async (survey, context, earlier) => {
  const { cluster, options, io } = context;
  if (cluster.clients === undefined || options.appliesClients !== true || survey.scope === "removals") {
    return NO_WORK;
  }

  const isNew = createsCluster(survey, context);
  const passwords = new PasswordFinder(io);
  const plan = isNew ? planFirstClients(cluster) : await tryToPlan(survey, passwords, context);
  const names = plan?.needCertificates ?? [];
  // Like those of its members, the certificates of a new cluster exist before it starts.
  if (isNew || options.dryRun) await ensureClientCertificates(cluster, { dryRun: options.dryRun, names }, io);
  const lines = plan?.changes.map(describeChange) ?? [];

  const isApproved = isRunByTerraform();
  const asks = !isApproved && plan?.changes.some(plan.asksBefore) === true;
  // A repair that needs no consent must not wait for the answer, so the question then comes after it.
  const asksLater = asks && survey.steps.length > 0 && !earlier.some((work) => asksFor(work, cluster));
  const reviewer = isApproved ? { signal: io.signal, onLine: io.onLine } : io;
  const review = reviewChanges(cluster, reviewer, asksLater ? [] : lines);

  const run = async (state: RunState): Promise<void> => {
    state.outcome.appliesClients = true;
    state.outcome.knownUsers = plan?.found;
    state.outcome.clientProblems = plan?.problems;
    if (!isNew && plan?.changes.length === 0) await ensureClientCertificates(cluster, { names }, io);
    else await apply(survey, state, { isNew, passwords, review }, context);
  };
  return { ...describe(plan, isNew), needsConsent: asks && !asksLater, run };
};

function describe(plan: ClientsPlan | undefined, isNew: boolean): PhaseWork {
  if (plan === undefined) return { ...NO_WORK, notes: [LATER_NOTE] };

  const { changes, problems } = plan;
  const notes = problems.map((problem) => `${describeProblem(problem)}; it gets no new access`);
  const lines = changes.map(describeChange);
  // Like the members of a new cluster, its clients are not a change to agree to.
  if (isNew) return { ...NO_WORK, notes: [...lines, ...notes], clientProblems: problems };
  return {
    ...NO_WORK,
    summary: lines,
    notes,
    clientProblems: problems,
    endsReading: changes.some(endsReading),
  };
}

/** Returns undefined if the users cannot be read, which must not prevent the steps that repair the members. */
async function tryToPlan(
  { machines, clusterState }: CheckedSurvey,
  passwords: PasswordFinder,
  { cluster, io }: ChangeContext,
): Promise<ClientsPlan | undefined> {
  if (machines === undefined || !clusterState.hasQuorum) return undefined;

  const request = { isNew: false, isPreview: true, passwords };
  const plan = await settle(
    machines.etcd.withClient(votersOf(clusterState.listed), (client) =>
      planClients(client, cluster, request, io),
    ),
  );
  return plan.ok ? plan.value : undefined;
}

async function apply(
  { machines }: CheckedSurvey,
  state: RunState,
  { isNew, passwords, review }: { isNew: boolean; passwords: PasswordFinder; review: Review },
  { cluster, io }: ChangeContext,
): Promise<void> {
  const { hasQuorum, listed } = state.clusterState;
  // The next phase then sets `pendingAuth`, so that the step before the check applies the clients.
  if (machines === undefined || !hasQuorum) return;

  const reviewAndNote: Review = async (plan) => {
    await review(plan);
    state.hasEndedReading ||= plan.found.isAuthEnabled && plan.changes.some(endsReading);
  };
  state.outcome.clientProblems = await machines.etcd.withClient(votersOf(listed), (client) =>
    applyClients(client, cluster, { isNew, passwords, review: reviewAndNote }, io),
  );
}
