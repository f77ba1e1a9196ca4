import { votersOf, type ClusterState } from "../../changes/cluster-state";
import type { Machines } from "../../changes/machines";
import { settle, type ClusterClient } from "../../client";
import { applyQuestion } from "../../project/io";
import { NO_WORK } from "../../targets/target";
import { isRunByTerraform } from "../../terraform/deploy-variables";
import {
  applyAuth,
  enableUnasked,
  planAuth,
  type AuthPlan,
  type AuthRequest,
} from "../../users/authentication";
import { PasswordFinder } from "../../users/passwords";
import type { ChangeContext, CheckedSurvey, Phase, PhaseWork } from "./phase";

const NEW_CLUSTER_NOTE = "enable authentication when the members have started";
const DEPLOY_NOTE = "enable authentication at the end, if it is off";
const LATER_NOTE = "check authentication at the end, because the users cannot be read yet";

/** What the previous phase does about `clients`. */
type AppliedClients = Pick<AuthRequest, "appliesClients" | "clientProblems">;
type Request = AppliedClients & { readonly passwords: PasswordFinder };

/** Phase of `up` and `roll` that enables or disables etcd authentication, according to `auth` in the definition. */
export const authentication: Phase = async (survey, context, earlier) => {
  const { scope, machines, clusterState } = survey;
  const { cluster, options, io } = context;
  if (cluster.auth === undefined || scope === "removals") return NO_WORK;
  if (!cluster.auth && clusterState.listed.length === 0) return NO_WORK;

  const isNew = cluster.auth && createsCluster(survey, context);
  const notes = isNew ? [NEW_CLUSTER_NOTE] : [];
  if (scope === "infrastructure") {
    return { ...NO_WORK, notes, run: ({ outcome }) => void (outcome.pendingAuth = { isNew }) };
  }

  const withQuorum =
    (apply: (client: ClusterClient, clients: AppliedClients) => Promise<boolean>): PhaseWork["run"] =>
    async (state) => {
      const { hasQuorum, listed } = state.clusterState;
      const { appliesClients, clientProblems } = state.outcome;
      const use = (client: ClusterClient) => apply(client, { appliesClients, clientProblems });
      if (hasQuorum) state.hasSwitchedAuth = await machines.etcd.withClient(votersOf(listed), use);
      else state.outcome.pendingAuth = { isNew };
    };

  // Under `cdktf deploy`, there is no terminal for a question. Turning authentication off always needs one.
  if (isNew || isRunByTerraform()) {
    if (!cluster.auth) return NO_WORK;
    const run = withQuorum((client, clients) => enableUnasked(client, cluster, { isNew, ...clients }, io));
    return { ...NO_WORK, notes: isNew ? notes : [DEPLOY_NOTE], enablesAuth: isNew, run };
  }

  const passwords = new PasswordFinder(io);
  const planned = {
    appliesClients: options.appliesClients,
    clientProblems: earlier.flatMap(({ clientProblems = [] }) => clientProblems),
    passwords,
  };
  const plan = clusterState.hasQuorum ? await tryToPlan(machines, clusterState, planned, context) : undefined;
  // Members that do not respond must not prevent the steps that repair them.
  if (plan === undefined) {
    return {
      ...NO_WORK,
      notes: [LATER_NOTE],
      run: withQuorum((client, clients) => applyAsShown([], client, { ...clients, passwords }, context)),
    };
  }

  const summary = [...plan.summary, ...plan.concerns];
  return {
    ...NO_WORK,
    summary,
    needsConsent: plan.concerns.length > 0,
    enablesAuth: plan.switches && cluster.auth,
    run: withQuorum(
      async (client, clients) =>
        summary.length > 0 && applyAsShown(summary, client, { ...clients, passwords }, context),
    ),
  };
};

/** Whether this run creates the cluster, or finishes a run that was to create it. */
export const createsCluster = ({ clusterState }: CheckedSurvey, { deployment }: ChangeContext): boolean =>
  clusterState.listed.length === 0 || deployment.isUnfinished === true;

async function tryToPlan(
  { etcd }: Machines,
  { listed }: ClusterState,
  request: Request,
  { cluster, io }: ChangeContext,
): Promise<AuthPlan | undefined> {
  const plan = await settle(
    etcd.withClient(votersOf(listed), (client) =>
      planAuth(client, cluster, { ...request, isNew: false }, io),
    ),
  );
  return plan.ok ? plan.value : undefined;
}

/**
 * Applies `auth` to an existing cluster. Asks first if that raises concerns that the user has not seen.
 *
 * @param agreed the lines of the plan
 */
function applyAsShown(
  agreed: readonly string[],
  client: ClusterClient,
  request: Request,
  { cluster, io }: ChangeContext,
): Promise<boolean> {
  let shown = agreed;
  const review = async ({ summary, concerns }: AuthPlan): Promise<void> => {
    if (concerns.every((line) => shown.includes(line))) return;
    [...summary, ...concerns].forEach((line) => io.onLine(line));
    await io.ask(applyQuestion(cluster));
    shown = concerns;
  };
  return applyAuth(client, cluster, { ...request, isNew: false, review }, io);
}
