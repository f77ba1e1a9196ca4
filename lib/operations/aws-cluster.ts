/** `up` and `roll` for clusters on AWS. */
import { tarballKey, tarballRequest } from "../cluster/bucket";
import type { AwsCluster } from "../cluster/cluster";
import { ExternalError, UsageError } from "../errors";
import { counted, joinAnd, quoteForShell } from "../messages";
import { infrastructureChanges } from "../targets/aws/planned-members";
import { AwsTarget } from "../targets/aws/target";
import type { StepOptions } from "../targets/target";
import type { PlannedChange } from "../terraform/json-output";
import type { Plan, Terraform } from "../terraform/terraform";
import { terraformBinary } from "../terraform/terraform-binary";
import { AwsChange, type AwsChangeOptions } from "./aws-change";
import { ensureCertificates } from "./certificates";
import { userOption } from "./connection/credentials";
import { commandFor } from "./definition-file";
import { fetchTarball } from "./fetch-tarball";
import { durationMs } from "./options";
import { splitClusterName } from "./outputs-file";
import { withOwnStack, withTerraform, type ApplyOptions } from "./run-terraform";
import type { Changes, UpOptions } from "./up";

/** A new instance boots, waits for its volume and downloads etcd. */
const DEFAULT_TIMEOUT = "10m";

/**
 * Lets Terraform create and change the cluster's resources, then changes the members one at a time. An interrupted run
 * is continued by the next one.
 *
 * @throws {UsageError} if the change would harm the cluster, or the user does not agree
 * @throws {ExternalError} if the members are not healthy in time, or Terraform fails
 */
export async function upOnAws(
  cluster: AwsCluster,
  options: UpOptions,
  apply: ApplyOptions,
): Promise<Changes> {
  const { onLine, confirm } = apply;
  const { dryRun = false } = options;
  const target = new AwsTarget(cluster);
  terraformBinary();
  await target.checkCertificates();
  await ensureCertificates(cluster, options, apply);

  const review = async ({ resources, summary }: Plan, steps: readonly string[]): Promise<void> => {
    if (resources.length > 0 || steps.length === 0) onLine(summary);
    if (!dryRun) await fetchUploads(cluster, resources, apply);
    if (resources.length + steps.length > 0) await confirm(resources, steps);
  };
  const create = async (terraform: Terraform): Promise<Changes> => {
    const plan = await terraform.plan();
    await review(plan, []);
    if (!dryRun && plan.hasChanges) await terraform.apply();
    return { steps: [], resources: plan.resources };
  };
  const update = async (change: AwsChange): Promise<Changes> => {
    const { plan, steps, access } = change;
    if (access.isReachable && !dryRun) change.checkReplacements();
    if (!dryRun) change.checkRemovals();
    await review(
      plan,
      steps.map((step) => change.describe(step)),
    );
    if (dryRun) return { steps, resources: plan.resources };
    await change.removeMembers();
    await change.applyPlan();
    target.remainsAfter(plan.resources).forEach(onLine);
    const pending = steps.filter(({ kind }) => kind !== "remove").map(({ member }) => member);
    if (access.isReachable) await change.changeMembers();
    else if (pending.length > 0)
      onLine(
        `the steps for ${joinAnd(pending)} remain, because the members are not reachable: ${change.accessAdvice}`,
      );
    return { steps, resources: plan.resources, deployed: access.outputs };
  };

  return withTerraform(cluster, { ...options, ...apply }, async (terraform, warnings) => {
    for (const warning of warnings) onLine(`warning: ${warning}`);
    return (await AwsChange.with(changeOptions(terraform, options, apply), update)) ?? create(terraform);
  });
}

/**
 * Changes the members one at a time, after or before a deploy with `cdktf`.
 *
 * @param source the cluster, or `[NAME=]FOLDER` of a synthesized stack
 * @throws {UsageError} if other changes have to be deployed first, or the user does not agree
 * @throws {ExternalError} if the members are not reachable or not healthy in time, or Terraform fails
 */
export async function rollOnAws(
  source: AwsCluster | string,
  options: UpOptions,
  apply: ApplyOptions,
): Promise<Changes> {
  const run = async (terraform: Terraform, ofStack?: Partial<AwsChangeOptions>): Promise<Changes> => {
    const all = { ...changeOptions(terraform, options, apply), ...ofStack };
    const changes = await AwsChange.with(all, (change) => roll(change, all, apply));
    if (changes !== undefined) return changes;
    throw new ExternalError("the cluster is not deployed on AWS", { remedy: "deploy it first" });
  };
  if (typeof source !== "string")
    return withTerraform(source, { ...options, ...apply }, (terraform) => run(terraform));
  const { name: clusterName, path } = splitClusterName(source);
  const rollCommand = `npx cdktf-etcd roll --stack ${quoteForShell(source)}`;
  return withOwnStack(path, { ...options, ...apply }, (terraform) =>
    run(terraform, { clusterName, rollCommand, isOwnStack: true }),
  );
}

async function roll(
  change: AwsChange,
  { dryRun = false, rollCommand }: AwsChangeOptions,
  { onLine, confirm }: ApplyOptions,
): Promise<Changes> {
  const { plan, planned, access } = change;
  const leaving = planned.leaving.map(({ name }) => name);
  // The only member may be the broken one, and there are no others to check.
  if (!access.isReachable && access.outputs.members.length > 1)
    throw new ExternalError(
      "the members are not reachable, so their health is unknown; nothing was changed",
      {
        remedy: change.accessAdvice,
      },
    );
  if (leaving.length > 0) {
    const steps = change.steps.filter(({ kind }) => kind === "remove");
    await confirm(
      [],
      leaving.map((name) => `${name}: remove, and stop its instance`),
    );
    if (dryRun) return { steps };
    change.checkRemovals();
    await change.removeMembers();
    await change.stopRemoved();
    const rest = change.steps.length > steps.length ? `, then run \`${rollCommand}\` again` : "";
    onLine(`removed ${joinAnd(leaving)}; to delete the instances and data volumes, deploy now${rest}`);
    return { steps };
  }
  const [first, ...others] = infrastructureChanges(plan.resources);
  if (first !== undefined)
    throw new UsageError(
      `the definition also changes ${first.address}${others.length === 0 ? "" : ` and ${counted(others.length, "other resource")}`}`,
      { remedy: "deploy these changes first" },
    );
  const { steps } = change;
  if (!dryRun) change.checkReplacements();
  if (steps.length + plan.resources.length === 0) onLine("no changes");
  else
    await confirm(
      plan.resources,
      steps.map((step) => change.describe(step)),
    );
  if (dryRun) return { steps };
  await change.applyPlan();
  await change.changeMembers();
  return { steps, deployed: access.outputs };
}

function changeOptions(terraform: Terraform, options: UpOptions, step: StepOptions): AwsChangeOptions {
  return {
    ...options,
    ...step,
    terraform,
    timeoutMs: durationMs("--timeout", options.timeout ?? DEFAULT_TIMEOUT),
    user: userOption(options.user),
    rollCommand: commandFor("roll", { cluster: options.cluster, target: "aws" }),
  };
}

/** Downloads etcd before anything is changed, if the plan uploads it to the cluster's bucket. */
async function fetchUploads(
  cluster: AwsCluster,
  changes: readonly PlannedChange[],
  options: StepOptions,
): Promise<void> {
  const key = tarballKey(cluster);
  const isUploaded = changes.some(({ action, address }) => action !== "delete" && address.includes(key));
  const request = tarballRequest(cluster);
  if (isUploaded && request !== undefined) await fetchTarball(request, options);
}
