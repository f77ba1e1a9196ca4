/** What Terraform's plan and the members say about a cluster, in the stack of `cluster.yaml` or in the user's own. */
import { describeStep } from "../../changes/compare";
import { managesAccess, type AwsCluster } from "../../cluster/cluster";
import type { ClusterOutputs } from "../../cluster/outputs";
import { pkiLayout } from "../../cluster/pki-layout";
import { ExternalError, UsageError } from "../../common/errors";
import { notDeployedError, readRemains } from "../../project/not-deployed";
import { selectMembers } from "../../project/options";
import { refuseOutdatedFolder } from "../../project/outdated-pki";
import { outputsFrom } from "../../project/outputs-file";
import { AUTH_PENDING_VARIABLE } from "../../terraform/deploy-variables";
import type { Outputs } from "../../terraform/state";
import type { Plan } from "../../terraform/terraform";
import { memberUsers } from "../../users/administrators";
import { NO_WORK, type Survey, type SurveyRequest } from "../target";
import { AwsAccess } from "./access";
import { accessAdvice, ALLOW_REMOVALS, checkFeasible, prepareChange, type ChangeKind } from "./change";
import { AwsMachines } from "./machines";
import { planOwnChanges } from "./own-changes";
import { plannedMembers, refuseExchange, type PlannedMembers, type PlannedOutput } from "./planned-members";
import { stateOf, type Stack } from "./run-terraform";
import type { AwsSession } from "./session";

/** Reads the cluster's outputs from Terraform's state; undefined if the cluster is not deployed. */
export async function readOutputs(stack: Stack): Promise<ClusterOutputs | undefined> {
  const value = ((await stack.terraform.outputs()) as Outputs)[stack.output]?.value;
  return value === undefined ? undefined : outputsFrom(value, "the Terraform state");
}

/**
 * Inspects a cluster on AWS before `up` or `roll` changes it: runs `terraform plan`, and queries the reachable members.
 *
 * @throws {UsageError} if the change would harm the cluster, or the certificates in `pki/` are out of date
 * @throws {ExternalError} if the plan fails, or `roll` cannot reach the members
 */
export async function surveyStack(
  cluster: AwsCluster,
  stack: Stack,
  { command, restart, dryRun, plannedCertificates }: SurveyRequest,
  session: AwsSession,
): Promise<Survey> {
  const { terraform } = stack;
  const { options, io, checkLock } = session;
  // A dry run must not make another run fail, which needs Terraform's lock for each member.
  const planOptions = dryRun ? ["-lock=false"] : [];

  const deployed = await readOutputs(stack);
  if (deployed === undefined) {
    terraform.setVariable(AUTH_PENDING_VARIABLE, cluster.name);
    if (command === "up") return surveyFirstDeploy(stack, await terraform.plan(planOptions));
    throw notDeployedError(cluster, await readRemains(cluster, stateOf(cluster)));
  }

  const access = new AwsAccess(deployed, {
    user: options.user,
    signal: io.signal,
    readOutputs: () => readOutputs(stack),
  });
  session.defer(() => access.close());
  await access.connect();

  const served = (await access.servedCertificates()).filter(
    ({ member }) => !plannedCertificates.includes(pkiLayout(cluster).server(member).certFile),
  );
  refuseOutdatedFolder(cluster, served);

  const isAccessPending = managesAccess(cluster) && !(await access.confirmsAccess(cluster));
  if (isAccessPending) terraform.setVariable(AUTH_PENDING_VARIABLE, cluster.name);
  const args = [...planOptions, ALLOW_REMOVALS];
  const full = await terraform.plan(args);
  const json = await terraform.planJson();
  const output = json.output_changes?.[stack.output]?.after as PlannedOutput | undefined;
  if (output?.name !== deployed.name) {
    throw new UsageError(`cluster ${deployed.name} is deployed, but is no longer in the stack`);
  }
  const planned = plannedMembers(json, output);
  const requested = selectMembers(output, restart);

  const kind = kindOf(command, access, planned);
  const whole = { plan: full, json, args, isCheckDue: isAccessPending && !dryRun };
  // A removal applies only its own part of the plan.
  const plan = kind === "removal" ? full : await planOwnChanges(stack, whole, io.onLine);
  const machines = new AwsMachines(planned, { ...options, terraform, access, checkLock, requested }, io);
  const change = { kind, terraform, plan, planned, machines, access, onLine: io.onLine };

  const users = memberUsers(cluster, planned.wanted);
  const survey: Omit<Survey, "scope" | "machines"> = {
    clusterState: kind === "deploy" ? machines.assume() : await machines.observe(),
    leaving: access.isReachable ? planned.leaving.map(({ name }) => name) : [],
    users: users && { wanted: users, former: [] },
    databases: () => [],
    prepare(steps, clusterState) {
      machines.noteCorruption(clusterState);
      refuseExchange(planned);
      const preparation = prepareChange(change, steps, clusterState);
      if (!dryRun) checkFeasible(change, options.allowDowntime === true);
      return preparation;
    },
  };

  if (kind === "deploy") return { ...survey, scope: "infrastructure", machines: undefined };
  return { ...survey, scope: kind === "removal" ? "removals" : "all", machines };
}

/**
 * Decides whether a command on AWS applies Terraform's plan, changes members, or both: see {@link ChangeKind}.
 *
 * @throws {ExternalError} if `roll` cannot reach the members
 */
function kindOf(command: "up" | "roll", access: AwsAccess, { leaving }: PlannedMembers): ChangeKind {
  if (command === "up") return access.isReachable ? "up" : "deploy";
  // The only member may be the broken one, and there are no others to check.
  if (!access.isReachable && access.outputs.members.length > 1) {
    throw new ExternalError("the members are not reachable, so their health is unknown", {
      remedy: accessAdvice(access),
    });
  }
  return leaving.length > 0 ? "removal" : "roll";
}

/** Describes the first deploy of an AWS cluster: no members exist yet, and the only task is `terraform apply`. */
function surveyFirstDeploy(stack: Stack, { hasChanges, resources, summary }: Plan): Survey {
  // The new EC2 instances form the cluster by themselves.
  const run = () => (hasChanges ? stack.terraform.apply() : undefined);
  const infrastructure = { summary: [], notes: [summary], resources, run };
  return {
    scope: "infrastructure",
    machines: undefined,
    clusterState: { wanted: [], actual: [], listed: [], learners: [], hasQuorum: false },
    leaving: [],
    users: undefined,
    databases: () => [],
    prepare: () => ({
      infrastructure,
      cleanUp: NO_WORK,
      describe: describeStep,
      outputs: () => readOutputs(stack),
    }),
  };
}
