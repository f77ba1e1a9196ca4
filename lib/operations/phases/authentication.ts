import { permissionTable } from "../../access/permission-table";
import { listOf } from "../../backups/authentication";
import { votersOf } from "../../changes/cluster-state";
import type { Machines } from "../../changes/machines";
import { managedUsers } from "../../changes/member-users";
import { untilAccepted } from "../../changes/membership";
import { settle, type ClusterClient } from "../../client";
import { labelOf } from "../../cluster/traits";
import { withMembers } from "../../connection/connect";
import { applyQuestion } from "../../project/io";
import { NO_WORK } from "../../targets/target";
import { isRunByTerraform } from "../../terraform/deploy-variables";
import { applyAuth, listUsers, planAuth, usersWithPassword } from "../auth/authentication";
import { listPermissions } from "../auth/grant";
import { canEnableUnasked, enableIfUnused } from "../auth/unused-cluster";
import { verifyCluster } from "../verify";
import type { ChangeContext, Phase, PhaseWork, RunState } from "./phase";

const NEW_CLUSTER_NOTE = "enable authentication when the members have started";
const LATER_NOTE = "check authentication at the end, because the users cannot be read yet";

/** Leaves authentication to the check at the end of the command, which enables it if the cluster is unused. */
const PENDING: PhaseWork = { ...NO_WORK, run: ({ outcome }) => void (outcome.isAuthPending = true) };

/** Phase of `up` and `roll` that enables or disables etcd authentication, according to `auth` in the definition. */
export const authentication: Phase = async ({ scope, machines, clusterState }, context) => {
  const { cluster, io } = context;
  const isNew = clusterState.listed.length === 0;
  if (cluster.auth === undefined || scope === "removals") return NO_WORK;
  if (isNew && cluster.auth === false) return NO_WORK;
  if (isNew && cluster.auth === true) return enableInNewCluster(machines, context);
  if (scope === "infrastructure") return PENDING;

  const enable = withQuorum(machines, (client) => enableIfUnused(client, cluster, io));
  if (isNew) return { ...NO_WORK, notes: [NEW_CLUSTER_NOTE], run: enable };

  // The default changes no cluster in use. Under `cdktf deploy`, there is no terminal for the question.
  const mayAsk = cluster.auth !== "default" && !isRunByTerraform();
  const plan = async (client: ClusterClient): Promise<PhaseWork> => {
    if (await canEnableUnasked(client, cluster, io)) {
      return { ...NO_WORK, summary: ["enable authentication"], needsConsent: false, run: enable };
    }
    return mayAsk ? planWithQuestion(client, machines, context) : NO_WORK;
  };

  if (clusterState.hasQuorum) {
    const work = await settle(machines.etcd.withClient(votersOf(clusterState.listed), plan));
    if (work.ok) return work.value;
  }
  // Members that do not respond must not prevent the steps that repair them.
  return mayAsk ? planLater(machines, context) : { ...PENDING, notes: [LATER_NOTE] };
};

/** Plans to apply an explicit `auth` to a cluster that may be in use. */
async function planWithQuestion(
  planner: ClusterClient,
  machines: Machines,
  context: ChangeContext,
): Promise<PhaseWork> {
  const { summary, switches } = await planWithUsers(planner, context);
  const run = withQuorum(machines, async (client) => {
    if (summary.length > 0) await applyAsShown(summary, client, context);
  });
  // Turning it on or off needs consent on every target.
  return { ...NO_WORK, summary, run, ...(switches && { needsConsent: true }) };
}

/** Returns the deployment step that enables etcd authentication in a new cluster once its members have started. */
const enableInNewCluster = (machines: Machines | undefined, context: ChangeContext): PhaseWork => ({
  ...NO_WORK,
  // No confirmation is needed: there are no clients yet that could be locked out.
  notes: [NEW_CLUSTER_NOTE],
  run:
    machines === undefined
      ? (state) => enableAfterBoot(state, context)
      : withQuorum(machines, (client) => applyAsShown([], client, context)),
});

/**
 * Waits until the members that Terraform has just created elect a leader, then enables authentication. If the wait
 * times out, sets `outcome.isAuthPending` instead.
 */
async function enableAfterBoot({ outcome }: RunState, context: ChangeContext): Promise<void> {
  const { options, io } = context;
  const { outputs: deployed } = outcome;
  outcome.isAuthPending = true;
  if (deployed === undefined) return;

  const connection = { cluster: options.cluster, deployed, afterDeploy: true };
  const untilLeader = { ...connection, checks: ["one-leader"], waitMs: options.timeoutMs };
  const { report } = await verifyCluster(untilLeader, io);
  if (!report.endpoints.some(({ status }) => status?.isLeader)) return;

  await withMembers(connection, io.signal, (client) => applyAsShown([], client, context));
  outcome.isAuthPending = false;
}

/**
 * Returns a task that plans and applies the `auth` setting at the end of `up` or `roll`. Used when etcd's users cannot
 * be read up front, e.g. without a quorum.
 */
const planLater = (machines: Machines, context: ChangeContext): PhaseWork => ({
  ...NO_WORK,
  notes: [LATER_NOTE],
  run: withQuorum(machines, async (client) => {
    const { cluster, io } = context;
    await enableIfUnused(client, cluster, io);

    const plan = await untilAccepted({ purpose: "read the users" }, io.signal, () =>
      planWithUsers(client, context),
    );
    plan.summary.forEach((line) => io.onLine(line));
    if (plan.switches) await io.ask(applyQuestion(cluster));
    await applyAsShown(plan.summary, client, context);
  }),
});

async function planWithUsers(client: ClusterClient, context: ChangeContext) {
  const { summary, switches } = await planAuth(client, context.cluster, context.io);
  return { switches, summary: [...summary, ...(switches ? await otherUsers(client, context) : [])] };
}

/**
 * Returns lines that list the etcd users not managed by cdktf-etcd, for review before authentication is enabled. Empty
 * if authentication is already on, or stays off.
 */
async function otherUsers(client: ClusterClient, { cluster, io }: ChangeContext): Promise<string[]> {
  const { isAuthEnabled, users } = await listPermissions(client, undefined, io.signal);
  const others = users.filter(({ user }) => !managedUsers(cluster).includes(user));
  if (isAuthEnabled || cluster.auth !== true || others.length === 0) return [];

  const table = permissionTable(others).replace(/^/gm, "  ").split("\n");
  const names = others.map(({ user }) => user);
  const { member } = await client.hedged(listUsers, io);
  const withPassword = await usersWithPassword(member, names, io.signal, io.onLine);
  if (withPassword.length > 0) {
    table.push(`  any client could have set the password of ${listOf(withPassword)}`);
  }
  return ["these users keep their access; check them, because any client could have created them:", ...table];
}

/**
 * Enables or disables etcd authentication, as the cluster definition says. Before enabling it, asks for confirmation if
 * etcd has users or permissions that the operator has not been shown yet.
 *
 * @param shown the lines about users and permissions that were printed earlier
 */
async function applyAsShown(shown: string[], client: ClusterClient, context: ChangeContext): Promise<void> {
  const { cluster, io } = context;
  const now = await untilAccepted({ purpose: "read the users" }, io.signal, () =>
    otherUsers(client, context),
  );
  if (now.some((line) => !shown.includes(line))) {
    now.forEach((line) => io.onLine(line));
    await io.ask(`Enable authentication for ${labelOf(cluster)}?`);
  }
  await applyAuth(client, cluster, io);
}

function withQuorum({ etcd }: Machines, use: (client: ClusterClient) => Promise<void>): PhaseWork["run"] {
  return async ({ clusterState: { hasQuorum, listed }, outcome }) => {
    outcome.isAuthPending = !hasQuorum;
    if (hasQuorum) await etcd.withClient(votersOf(listed), use);
  };
}
