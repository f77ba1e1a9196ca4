/** What Terraform's plan and the members say about a cluster, in the stack of `cluster.yaml` or in the user's own. */
import { memberUsers } from "../../changes/member-users";
import type { AwsCluster } from "../../cluster/cluster";
import type { ClusterOutputs } from "../../cluster/outputs";
import { pkiLayout } from "../../cluster/pki-layout";
import { ExternalError, UsageError } from "../../common/errors";
import { selectMembers } from "../../project/options";
import { refuseOutdatedFolder } from "../../project/outdated-pki";
import { outputsFrom } from "../../project/outputs-file";
import type { Outputs } from "../../terraform/state";
import type { Plan } from "../../terraform/terraform";
import type { Survey, SurveyRequest } from "../target";
import { AwsAccess } from "./access";
import { ALLOW_REMOVALS, AwsChange } from "./change";
import { AwsMachines } from "./machines";
import { plannedMembers, refuseOutsideChanges, type PlannedOutput } from "./planned-members";
import type { Stack } from "./run-terraform";
import type { AwsSession } from "./session";

/** @returns undefined if the cluster is not deployed */
export async function readOutputs(stack: Stack): Promise<ClusterOutputs | undefined> {
  const value = ((await stack.terraform.outputs()) as Outputs)[stack.output]?.value;
  return value === undefined ? undefined : outputsFrom(value, "the Terraform state");
}

/**
 * @throws {UsageError} if the change would harm the cluster, or `pki/` is out of date
 * @throws {ExternalError} if the plan fails, or `roll` cannot reach the members
 */
export async function surveyStack(
  cluster: AwsCluster,
  stack: Stack,
  request: SurveyRequest,
  session: AwsSession,
): Promise<Survey> {
  const { terraform, rollCommand } = stack;
  const { membersOnly = false, restart = [], plannedCertificates = [] } = request;
  // A dry run must not make another run fail, which needs Terraform's lock for each member.
  const planOptions = request.dryRun === true ? ["-lock=false"] : [];
  const deployed = await readOutputs(stack);
  if (deployed === undefined) {
    if (!membersOnly) return surveyFirstDeploy(stack, await terraform.plan(planOptions));
    throw new ExternalError("the cluster is not deployed on AWS", { remedy: "deploy it first" });
  }
  const access = new AwsAccess(deployed, { ...session.options, readOutputs: () => readOutputs(stack) });
  session.defer(() => access.close());
  await access.connect();
  const served = (await access.servedCertificates()).filter(
    ({ member }) => !plannedCertificates.includes(pkiLayout(cluster.name).server(member).certFile),
  );
  refuseOutdatedFolder(cluster, served, session.options);
  const plan = await terraform.plan([...planOptions, ALLOW_REMOVALS]);
  const json = await terraform.planJson();
  const output = json.output_changes?.[stack.output]?.after as PlannedOutput | undefined;
  if (output?.name !== deployed.name)
    throw new UsageError(`cluster ${deployed.name} is deployed, but is no longer in the stack`);
  const planned = plannedMembers(json, output);
  const requested = selectMembers(output, restart);

  const accessAdvice = `run \`${rollCommand}\` on a machine that can reach them${deployed.aws?.sessionManager === true ? "" : ", or set aws.sessionManager: true"}`;
  // The only member may be the broken one, and there are no others to check.
  if (membersOnly && !access.isReachable && deployed.members.length > 1)
    throw new ExternalError(
      "the members are not reachable, so their health is unknown; nothing was changed",
      {
        remedy: accessAdvice,
      },
    );
  const changesMembers = access.isReachable || membersOnly;
  const options = { ...session.options, ...stack, ...request, access, checkLock: session.checkLock };
  const machines = new AwsMachines(planned, { ...options, requested });
  const change = new AwsChange(plan, planned, machines, { ...options, accessAdvice, changesMembers });
  // A removal applies only its own part of the plan.
  if (!change.onlyRemoves) refuseOutsideChanges(json, stack.ownResources);
  const users = memberUsers(deployed, deployed.tls, planned.wanted);
  return {
    situation: changesMembers ? await machines.observe() : machines.assume(),
    machines: changesMembers ? machines : undefined,
    accessAdvice,
    users: users && { wanted: users, former: [] },
    only: change.onlyRemoves ? "remove" : undefined,
    prepare: (steps, situation) => Promise.resolve(change.prepare(steps, situation)),
  };
}

/** The members form a cluster by themselves when Terraform has created their instances. */
function surveyFirstDeploy(stack: Stack, { hasChanges, resources, summary }: Plan): Survey {
  return {
    situation: { wanted: [], actual: [], listed: [], learners: [], hasQuorum: false },
    machines: undefined,
    prepare: () =>
      Promise.resolve({
        summary: [],
        notes: [summary],
        resources,
        run: () => (hasChanges ? stack.terraform.apply() : Promise.resolve()),
        finish: () => readOutputs(stack),
      }),
  };
}
