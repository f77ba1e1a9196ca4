/** Backups and restores of clusters on AWS. */
import type { BackupTarget } from "../backups/backup";
import { refuseDuringRestore } from "../backups/restore";
import { findLeader } from "../changes/stop-all";
import type { AwsCluster } from "../cluster/cluster";
import type { ClusterOutputs } from "../cluster/outputs";
import { ExternalError, UsageError } from "../errors";
import { counted, joinAnd } from "../messages";
import { BucketClient } from "../targets/aws/backups/bucket-client";
import { BucketStore } from "../targets/aws/backups/bucket-store";
import { AwsRestoreMachines } from "../targets/aws/backups/restore-machines";
import { plannedMembers } from "../targets/aws/planned-members";
import type { StepOptions } from "../targets/target";
import type { PlanJson } from "../terraform/json-output";
import { clientUrls, withEndpoints } from "./connection/connect";
import { commandFor, type DefinitionOptions } from "./definition-file";
import { deployedOutputs, type DeployedOptions } from "./deployed";
import { durationMs } from "./options";
import { withTerraform, type ApplyOptions } from "./run-terraform";

export interface AwsBackupOptions extends DeployedOptions, StepOptions {
  /** How long a restore waits for each step. */
  readonly timeout?: string | undefined;
  /** Asks before a restore creates lost instances. */
  readonly confirmPlan?: ApplyOptions["confirm"] | undefined;
}

/** @throws {ExternalError} if the cluster is not deployed */
export async function awsBackupTarget(cluster: AwsCluster, options: AwsBackupOptions): Promise<BackupTarget> {
  const outputs = await deployedOutputs(options);
  const bucket = new BucketClient(outputs.aws!, options.signal);
  const machines = new AwsRestoreMachines(bucket, outputs, {
    ...options,
    timeoutMs: durationMs("--timeout", options.timeout ?? "10m"),
    recreateLost: () => recreateLost(cluster, outputs, options),
    findLeader: () =>
      withEndpoints(options, options.signal, (connection) =>
        findLeader(clientUrls(connection), connection),
      ).catch(() => undefined),
  });
  return { store: new BucketStore(bucket), machines };
}

async function recreateLost(
  cluster: AwsCluster,
  outputs: ClusterOutputs,
  options: AwsBackupOptions,
): Promise<ClusterOutputs> {
  const [defined, deployed] = [cluster, outputs].map(({ members }) =>
    joinAnd(members.map(({ name }) => name).toSorted()),
  );
  if (defined !== deployed)
    throw new UsageError(`the definition has the members ${defined}, but the deployed ones are ${deployed}`, {
      remedy: "undo this change in the definition until the cluster is restored",
    });
  await withTerraform(cluster, options, async (terraform) => {
    const { resources } = await terraform.plan();
    // A new instance and a new volume both need a new attachment.
    if (!resources.some(({ type }) => type === "aws_volume_attachment")) return;
    // This refuses plans that delete data.
    plannedMembers(await terraform.planJson(), {
      ...outputs,
      members: outputs.members.map((member) => ({ ...member, aws: {} })),
    });
    await options.confirmPlan?.(resources);
    await terraform.apply();
  });
  return deployedOutputs(options);
}

/**
 * Cancels an interrupted restore that has only stopped members, so that the cluster can be changed.
 *
 * @throws {ExternalError} if a restore is running, or has begun to replace the data
 */
export async function cancelUnfinishedRestore(
  outputs: ClusterOutputs,
  options: StepOptions & { readonly timeoutMs: number; readonly isOwnStack?: boolean },
): Promise<void> {
  const machines = new AwsRestoreMachines(new BucketClient(outputs.aws!, options.signal), outputs, options);
  const last = await machines.read().catch((error: unknown) => {
    if (!(error instanceof ExternalError)) throw error;
    // In the user's own stack, the provider can have different credentials from the environment.
    if (options.isOwnStack !== true && (error.cause as Error).name !== "NoSuchBucket") throw error;
    options.onLine(`warning: cannot check for an unfinished restore: ${error.message}`);
  });
  if (last === undefined || last.phase === "done") return;
  refuseDuringRestore(last);
  await machines.withLock(async () => {
    const restore = await machines.read();
    refuseDuringRestore(restore);
    if (restore?.phase !== "stopping") return;
    options.onLine("canceling the unfinished restore");
    await machines.cancel(restore);
  });
}

/**
 * @param plan the plan that destroys the cluster. Unlike the outputs, it also names the bucket after a failed deploy.
 * @throws {UsageError} if the bucket contains backups
 */
export async function refuseDeletingBackups(
  { aws: { region } }: AwsCluster,
  plan: PlanJson,
  options: DefinitionOptions & StepOptions,
): Promise<void> {
  const bucket = plan.resource_changes?.find(({ type }) => type === "aws_s3_bucket")?.change.before?.bucket;
  if (bucket === undefined) return;
  const store = new BucketStore(new BucketClient({ bucket, region }, options.signal));
  const { length } = await store.list();
  if (length === 0) return;
  throw new UsageError(
    `this would delete ${counted(length, "backup")} in ${store.location}; nothing was changed`,
    {
      remedy: `to keep the latest one, run \`${commandFor("backup get", { ...options, target: "aws" })}\`; then run the same command with --delete-backups`,
    },
  );
}
