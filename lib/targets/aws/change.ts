/** Terraform's part of a change of a deployed cluster, and what it refuses. */
import type { ClusterState } from "../../changes/cluster-state";
import { describeStep, planSteps, type Step } from "../../changes/compare";
import { downtimeError } from "../../changes/guards";
import { failureTolerance } from "../../cluster/cluster";
import { quotedCommand } from "../../common/advice";
import { ExternalError, UsageError } from "../../common/errors";
import { counted, joinAnd } from "../../common/messages";
import { REMOVES_MEMBERS_VARIABLE } from "../../terraform/deploy-variables";
import type { Plan, Terraform } from "../../terraform/terraform";
import { NO_WORK, type Preparation } from "../target";
import type { AwsAccess } from "./access";
import type { AwsMachines } from "./machines";
import { infrastructureChanges, type PlannedMembers } from "./planned-members";

/**
 * What the `up` or `roll` command will do to an existing cluster on AWS:
 * - `up`: apply Terraform's plan, then update the members, e.g. replace outdated EC2 instances
 * - `deploy`: only apply Terraform's plan, because the members are unreachable
 * - `roll`: only update the members
 * - `removal`: only remove the members that were deleted from the cluster definition, and stop their EC2 instances
 */
export type ChangeKind = "up" | "deploy" | "roll" | "removal";

interface AwsChange {
  readonly kind: ChangeKind;
  readonly terraform: Terraform;
  readonly plan: Plan;
  readonly planned: PlannedMembers;
  readonly machines: AwsMachines;
  readonly access: AwsAccess;
  readonly onLine: (line: string) => void;
}

export const ALLOW_REMOVALS = `-var=${REMOVES_MEMBERS_VARIABLE}=true`;

/** Returns advice for when this computer cannot reach the members on AWS, e.g. to enable Session Manager. */
export function accessAdvice({ outputs }: AwsAccess): string {
  const advice = `run ${quotedCommand("roll")} on a machine that can reach them`;
  return outputs.aws?.sessionManager === true ? advice : `${advice}, or set aws.sessionManager: true`;
}

/**
 * Returns the AWS-specific tasks of an `up` or `roll` command, such as `terraform apply`, for the caller to run later.
 *
 * @param steps the planned changes to members, such as restarts
 * @throws {UsageError} if `change.kind` is `roll`, but Terraform's plan changes infrastructure such as the network
 */
export function prepareChange(
  change: AwsChange,
  steps: readonly Step[],
  clusterState: ClusterState,
): Preparation {
  const { kind, terraform, plan, machines, access, onLine } = change;
  if (kind === "removal") return prepareRemoval(change, planSteps(clusterState).length > steps.length);
  if (kind === "roll") refuseInfrastructure(plan);

  const notes = plan.resources.length > 0 || (steps.length === 0 && kind !== "roll") ? [plan.summary] : [];
  let isApplied = false;
  const apply = async (): Promise<void> => {
    // Even an empty plan saves the refreshed state, on which the plans that replace instances are based. The saved
    // state is outdated after an upgrade of the provider, or after changes outside of Terraform.
    if (isApplied || (!plan.hasChanges && replacedBy(change).length === 0)) return;
    isApplied = true;
    await machines.checkLock();
    await terraform.apply();
    await access.reconnect();
  };

  const pending = steps.filter((step) => step.kind !== "remove").map(({ member }) => member);
  const reportPending = (): void =>
    onLine(
      `the steps for ${joinAnd(pending)} remain, because the members were not reachable: ${accessAdvice(access)}`,
    );

  return {
    infrastructure: { summary: [], notes, resources: plan.resources, run: apply },
    cleanUp: kind === "deploy" && pending.length > 0 ? { ...NO_WORK, run: reportPending } : NO_WORK,
    laterRestarts: {
      refusal: (names) => protectionError(change, names),
      prepare: (names) => {
        machines.request(names);
        return apply();
      },
    },
    describe: (step) => machines.describe(step),
    outputs: () => access.outputs,
  };
}

/**
 * Plans the AWS side of removing members: stop their EC2 instances, then tell the user to deploy the stack, which
 * deletes them.
 *
 * @param hasOtherSteps whether other changes are pending, for which the user must run `cdktf-etcd roll` again
 */
function prepareRemoval(change: AwsChange, hasOtherSteps: boolean): Preparation {
  const { leaving } = change.planned;
  const names = joinAnd(leaving.map(({ name }) => name));
  const instances = leaving.length === 1 ? "instance" : "instances";
  const summary = [`stop the ${instances} of ${names}`];
  const rest = hasOtherSteps ? `, then run ${quotedCommand("roll")} again` : "";
  const next = `removed ${names}; to delete the instances and data volumes, deploy now${rest}`;

  return {
    // A removed member that was waiting to join may add itself before it stops. Later steps remove it from etcd.
    infrastructure: { ...NO_WORK, summary, run: () => stopRemoved(change) },
    cleanUp: { ...NO_WORK, run: () => change.onLine(next) },
    describe: describeStep,
    outputs: () => undefined,
  };
}

/** Stops the EC2 instances of removed members and detaches their data volumes, with a targeted Terraform apply. */
async function stopRemoved({ terraform, planned, machines }: AwsChange): Promise<void> {
  // Targeting the volume attachments is enough, because Terraform stops an instance before it detaches the volume.
  const targets = planned.leaving.flatMap(({ guard }) => guard ?? []);
  if (targets.length === 0) return;

  const { resources } = await terraform.plan([ALLOW_REMOVALS, ...targets.map((guard) => `-target=${guard}`)]);
  const others = resources.map(({ address }) => address).filter((address) => !targets.includes(address));
  if (others.length > 0) {
    throw new ExternalError(`stopping the removed members would also change ${joinAnd(others)}`, {
      remedy: "undo the other changes until the members are removed",
    });
  }

  await machines.checkLock();
  await terraform.apply();
}

function refuseInfrastructure({ resources }: Plan): void {
  const [first, ...others] = infrastructureChanges(resources);
  if (first === undefined) return;

  const more = others.length === 0 ? "" : ` and ${counted(others.length, "other resource")}`;
  throw new UsageError(`the plan also changes ${first.address}${more}`, {
    remedy:
      "review and deploy these changes first\nif they remove the tags of another tool, set TF_AWS_IGNORE_TAGS_KEYS instead: see docs/aws.md#tags-of-other-tools of cdktf-etcd",
  });
}

/** Returns the names of the members whose EC2 instances this `up` or `roll` command replaces. */
const replacedBy = ({ kind, machines }: AwsChange): string[] =>
  kind === "up" || kind === "roll" ? machines.outdated.map(({ name }) => name) : [];

function protectionError({ planned }: AwsChange, names: readonly string[]): UsageError | undefined {
  if (!planned.staying.some(({ member, isProtected }) => isProtected && names.includes(member))) {
    return undefined;
  }
  return new UsageError(`termination protection prevents replacing the instance of ${joinAnd(names)}`, {
    remedy: "set aws.terminationProtection: false for this change, and turn it on again afterwards",
  });
}

/**
 * Throws if a planned change on AWS would do one of the following:
 * - remove a member while the cluster is unreachable
 * - replace an EC2 instance that has termination protection
 * - replace an EC2 instance in a cluster of one or two members, unless `allowDowntime` is set
 */
export function checkFeasible(change: AwsChange, allowDowntime: boolean): void {
  const { wanted, leaving } = change.planned;
  if (!change.access.isReachable && leaving.some(({ guard }) => guard !== undefined)) {
    throw new ExternalError(
      `cannot remove ${joinAnd(leaving.map(({ name }) => name))}: the members are not reachable`,
      { remedy: `first ${accessAdvice(change.access)}` },
    );
  }

  const names = replacedBy(change);
  const refusal = protectionError(change, names);
  if (refusal !== undefined) throw refusal;

  // The shared guard misses that the others leave first, and that a member that does not respond may be running.
  if (names.length > 0 && failureTolerance(wanted.length) === 0 && !allowDowntime) {
    throw downtimeError(
      `with fewer than three members, the cluster is down for minutes while the instance of ${joinAnd(names)} is replaced`,
    );
  }
}
