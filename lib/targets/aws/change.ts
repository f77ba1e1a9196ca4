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
 * How a run changes a deployed cluster:
 * - `up`: applies Terraform's plan, then changes the members
 * - `deploy`: only applies the plan, like `cdktf deploy`; the `up` command does this if the members are unreachable
 * - `roll`: changes the members, e.g. replaces outdated instances, but leaves other infrastructure alone
 * - `removal`: only removes members and stops their instances; the `roll` command does this if the definition drops any
 */
export type ChangeKind = "up" | "deploy" | "roll" | "removal";

export interface AwsChange {
  readonly kind: ChangeKind;
  readonly terraform: Terraform;
  readonly plan: Plan;
  readonly planned: PlannedMembers;
  readonly machines: AwsMachines;
  readonly access: AwsAccess;
  readonly onLine: (line: string) => void;
}

export const ALLOW_REMOVALS = `-var=${REMOVES_MEMBERS_VARIABLE}=true`;

/** Returns the advice for the user if the members cannot be reached. */
export function accessAdvice({ outputs }: AwsAccess): string {
  const advice = `run ${quotedCommand("roll")} on a machine that can reach them`;
  return outputs.aws?.sessionManager === true ? advice : `${advice}, or set aws.sessionManager: true`;
}

/**
 * Plans the actions that accompany the member changes in `steps` on AWS, such as applying Terraform's plan. Returns
 * these actions without running them.
 *
 * @throws {UsageError} if the command is `roll`, and Terraform's plan changes the infrastructure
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
  const apply = async (): Promise<void> => {
    // Even an empty plan saves the refreshed state, on which the plans that replace instances are based. The saved
    // state is outdated after an upgrade of the provider, or after changes outside of Terraform.
    if (!plan.hasChanges && replacedBy(change).length === 0) return;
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
    describe: (step) => machines.describe(step),
    outputs: () => access.outputs,
  };
}

/**
 * Plans the actions for a `roll` that only removes members: stop their instances, then tell the user to deploy.
 *
 * @param hasOtherSteps whether changes to the remaining members need a second `roll` after that deploy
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

/** Stops the instances of removed members. Terraform does this when it detaches their volumes. */
async function stopRemoved({ terraform, planned, machines }: AwsChange): Promise<void> {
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

/** Names of the members whose instances this run replaces. */
const replacedBy = ({ kind, machines }: AwsChange): string[] =>
  kind === "up" || kind === "roll" ? machines.outdated.map(({ name }) => name) : [];

/**
 * Throws if a change on AWS cannot be applied safely: a removal while the members are unreachable, or an instance
 * replacement that termination protection blocks, or that causes an outage without `allowDowntime`.
 */
export function checkFeasible(change: AwsChange, allowDowntime: boolean): void {
  const { wanted, staying, leaving } = change.planned;
  if (!change.access.isReachable && leaving.some(({ guard }) => guard !== undefined)) {
    throw new ExternalError(
      `cannot remove ${joinAnd(leaving.map(({ name }) => name))}: the members are not reachable`,
      { remedy: `first ${accessAdvice(change.access)}` },
    );
  }

  const names = replacedBy(change);
  if (staying.some(({ member, isProtected }) => isProtected && names.includes(member))) {
    throw new UsageError(`termination protection prevents replacing the instance of ${joinAnd(names)}`, {
      remedy: "set aws.terminationProtection: false for this change, and turn it on again afterwards",
    });
  }

  // The shared guard misses that the others leave first, and that a member that does not respond may be running.
  if (names.length > 0 && failureTolerance(wanted.length) === 0 && !allowDowntime) {
    throw downtimeError(
      `with fewer than three members, the cluster is down for minutes while the instance of ${joinAnd(names)} is replaced`,
    );
  }
}
