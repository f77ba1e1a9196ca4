import { existsSync } from "node:fs";
import type { BackupStore, Restore } from "../../backups/backup";
import { fetchTarball } from "../../binaries/fetch-tarball";
import { timeLimitMs } from "../../changes/time-limit";
import { tarballKey, tarballRequest } from "../../cluster/bucket";
import type { AwsCluster } from "../../cluster/cluster";
import type { ClusterOutputs } from "../../cluster/outputs";
import { pkiLayout } from "../../cluster/pki-layout";
import { effectiveSettings } from "../../cluster/settings";
import { quotedCommand } from "../../common/advice";
import { ExternalError, UsageError } from "../../common/errors";
import { counted, joinAnd } from "../../common/messages";
import { CLUSTER_TAG } from "../../constructs/tags";
import { applyQuestion, type Io } from "../../project/io";
import { notDeployedError, type Remains } from "../../project/not-deployed";
import { AUTH_PENDING_VARIABLE } from "../../terraform/deploy-variables";
import type { PlanJson, PlannedChange } from "../../terraform/json-output";
import { terraformBinary } from "../../terraform/terraform-binary";
import {
  NO_WORK,
  type Deployment,
  type Survey,
  type SurveyRequest,
  type Teardown,
  type TeardownRequest,
  type Work,
} from "../target";
import { BucketClient, type BucketAddress } from "./backups/bucket-client";
import { BucketStore } from "./backups/bucket-store";
import { AwsRestoreMachines } from "./backups/restore-machines";
import { planOwnChanges, taintCheck } from "./own-changes";
import { plannedMembers } from "./planned-members";
import { initStack, stateOf } from "./run-terraform";
import type { AwsSession } from "./session";
import { readOutputs, surveyStack } from "./survey";

/** Inspects, changes, restores and destroys a cluster on AWS. Synthesizes its stack only if a plan is needed. */
export class AwsDeployment implements Deployment {
  readonly unreachable = [];
  readonly savedMembers = undefined;
  readonly certificates = () => undefined;

  constructor(
    private readonly cluster: AwsCluster,
    private readonly session: AwsSession,
    private readonly io: Io,
    /**
     * Resources that a failed deploy or destroy has left in Terraform's state; undefined if the cluster is deployed.
     */
    private readonly remains: Remains | undefined,
  ) {}

  /**
   * Returns the backup store in the cluster's S3 bucket. This works even after a failed destroy or an incomplete first
   * deploy, because both can leave a bucket with backups.
   *
   * @throws {ExternalError} if there is no bucket
   */
  backups(): BackupStore {
    const { cluster, session, remains } = this;
    if (remains === undefined) return this.storeIn(session.outputs.aws!);

    const [found] = remains.resources.find(({ type }) => type === "aws_s3_bucket")?.instances ?? [];
    if (found?.attributes?.bucket === undefined) throw notDeployedError(cluster, remains);
    return this.storeIn({ bucket: found.attributes.bucket, region: cluster.aws.region });
  }

  readRestore(): Promise<Restore | undefined> {
    return this.session.readRestore();
  }

  cancelRestore(restore: Restore): Work {
    const summary = ["cancel the unfinished restore, and start the members with their present data"];
    return { ...NO_WORK, summary, run: () => this.restoreMachines().cancel(restore) };
  }

  /**
   * Checks that Terraform is installed, and that the CA certificates generated for a deployed cluster are on this
   * computer. Without the certificates, e.g. in a new checkout, `up` would create a CA that the members do not trust.
   */
  preflight(): Promise<void> {
    const { name, tls } = this.cluster;
    terraformBinary();

    const { folder, clientCa, peerCa } = pkiLayout(this.cluster);
    const missing = [clientCa, peerCa].map(({ certFile }) => certFile).filter((file) => !existsSync(file));
    if (tls?.pkiFolder === undefined || missing.length === 0 || this.session.output === undefined) {
      return Promise.resolve();
    }

    throw new ExternalError(
      `cluster ${name} is deployed (${stateOf(this.cluster).name}), but its certificates are missing: ${joinAnd(missing)}`,
      {
        remedy: `copy ${folder} from the machine that deployed ${name}, or from a backup. If it is lost, see docs/certificates.md of cdktf-etcd`,
      },
    );
  }

  async survey(request: SurveyRequest): Promise<Survey> {
    const { dryRun, plannedCertificates } = request;
    const { warnings, ...stack } = await initStack(this.cluster, this.session, plannedCertificates);
    for (const warning of warnings) this.io.onLine(`warning: ${warning}`);

    const survey = await surveyStack(this.cluster, stack, request, this.session);
    return {
      ...survey,
      prepare: async (steps, clusterState) => {
        const preparation = await survey.prepare(steps, clusterState);
        const { infrastructure } = preparation;
        // etcd is downloaded first, so that a failed download leaves the cluster unchanged.
        if (!dryRun) await this.fetchUploads(infrastructure.resources);

        const run = async (): Promise<void> => {
          await infrastructure.run();
          this.reportSnapshots(infrastructure.resources);
        };
        return { ...preparation, infrastructure: { ...infrastructure, run } };
      },
    };
  }

  restoreMachines(findLeader?: () => Promise<string | undefined>): AwsRestoreMachines {
    if (this.remains !== undefined) throw notDeployedError(this.cluster, this.remains);

    const { outputs, options, checkLock } = this.session;
    const recreateLost = (): Promise<ClusterOutputs> => this.recreateLost();

    // The size of the present database is unknown if the members are down. The quota limits it, and the restored one.
    const { settings, release } = this.cluster.etcd;
    const timeoutMs = timeLimitMs(options, effectiveSettings(settings, release).quotaBackendBytes ?? 0);
    return new AwsRestoreMachines(outputs, { timeoutMs, checkLock, recreateLost, findLeader }, this.io);
  }

  async markClientsDue(): Promise<void> {
    if (this.cluster.postDeployCheck) await taintCheck(await initStack(this.cluster, this.session));
  }

  async teardown({ deleteData, deleteBackups }: TeardownRequest): Promise<Teardown> {
    if (this.cluster.stack !== undefined) {
      throw new UsageError("`down` does not destroy your own stack", { remedy: "use `npx cdktf destroy`" });
    }
    if (deleteData || this.session.output !== undefined) this.checkProtection();

    // Only Terraform can read a remote state. If it has no resources, `destroy` does nothing.
    const state = stateOf(this.cluster);
    if (!state.isRemote && !existsSync(state.name)) return { ...NO_WORK, isDeployed: false };

    const { terraform } = await initStack(this.cluster, this.session);
    const { hasChanges, resources, summary } = await terraform.plan(["-destroy"]);
    await this.checkBackups(await terraform.planJson(), deleteBackups);

    return {
      isDeployed: true,
      summary: [],
      notes: [summary],
      resources,
      run: async () => {
        await this.session.checkLock();
        // A renewal of the lock would add an object to the bucket while Terraform empties it.
        await this.session.releaseLock();
        if (hasChanges) await terraform.apply();
        this.reportSnapshots(resources);
      },
    };
  }

  private storeIn(bucket: BucketAddress): BucketStore {
    return new BucketStore(new BucketClient(bucket, this.io.signal));
  }

  /** Downloads the etcd tarball to this computer, if Terraform's plan is going to upload it to the S3 bucket. */
  private async fetchUploads(changes: readonly PlannedChange[]): Promise<void> {
    const key = tarballKey(this.cluster);
    const isUploaded = changes.some(({ action, address }) => action !== "delete" && address.includes(key));
    if (isUploaded) await fetchTarball(tarballRequest(this.cluster), this.io);
  }

  /** Recreates missing EC2 instances and volumes with Terraform for a restore, and returns the cluster's outputs. */
  private async recreateLost(): Promise<ClusterOutputs> {
    const { outputs, io } = this.session;
    const [defined, deployed] = [this.cluster, outputs].map(({ members }) =>
      joinAnd(members.map(({ name }) => name).toSorted()),
    );
    if (defined !== deployed) {
      throw new UsageError(
        `the definition has the members ${defined}, but the deployed ones are ${deployed}`,
        { remedy: "undo this change in the definition until the cluster is restored" },
      );
    }

    const stack = await initStack(this.cluster, this.session);
    // The restore may keep the present users, and then does not apply `clients`.
    if (this.cluster.clients !== undefined) {
      stack.terraform.setVariable(AUTH_PENDING_VARIABLE, this.cluster.name);
    }
    const plan = await stack.terraform.plan();
    // A new instance and a new volume both need a new attachment.
    if (!plan.resources.some(({ type }) => type === "aws_volume_attachment")) return outputs;

    const json = await stack.terraform.planJson();
    // This refuses plans that delete data.
    plannedMembers(json, {
      ...outputs,
      members: outputs.members.map((member) => ({ ...member, aws: {} })),
    });
    const { resources } = await planOwnChanges(stack, { plan, json, args: [] }, io.onLine);

    io.onResources?.(resources);
    await io.ask(applyQuestion(this.cluster));
    await this.session.checkLock();
    await stack.terraform.apply();
    return (await readOutputs(stack)) ?? outputs;
  }

  /**
   * Throws if `aws.preventDestroy` forbids destroying the cluster. No command-line flag overrides this, so that
   * deleting data requires a reviewed change to the cluster definition.
   */
  private checkProtection(): void {
    const { name, aws } = this.cluster;
    if (!aws.preventDestroy) return;
    throw new UsageError(`aws.preventDestroy protects the data volumes and the bucket of ${name}`, {
      remedy: `to delete the data, set aws.preventDestroy: false, run ${quotedCommand("up")}, then ${quotedCommand("down")}`,
    });
  }

  /**
   * Throws if destroying the cluster would delete backups in S3 without `--delete-backups`. Also throws if Terraform
   * would fail to delete the non-empty bucket, because `force_destroy` is off.
   *
   * @param plan Terraform's destroy plan, which has the bucket's name even if a failed deploy has left no outputs
   */
  private async checkBackups(plan: PlanJson, deleteBackups: boolean): Promise<void> {
    const { bucket, force_destroy: isUnprotected } =
      plan.resource_changes?.find(({ type }) => type === "aws_s3_bucket")?.change.before ?? {};
    if (bucket === undefined || (deleteBackups && isUnprotected)) return;

    const store = this.storeIn({ bucket, region: this.cluster.aws.region });
    const { length } = await store.list();

    // A destroy uses the value in the state, so it would delete the volumes, and then fail at the bucket. Even without
    // backups, a deployed cluster has objects that Terraform does not know, such as the lock.
    if (!isUnprotected && (length > 0 || this.session.output !== undefined)) {
      throw new UsageError(`the bucket ${bucket} is still protected, so nothing was destroyed`, {
        remedy: `to deploy aws.preventDestroy: false, run ${quotedCommand("up")}, even if it fails elsewhere; then run the same command again`,
      });
    }

    if (length === 0) return;
    throw new UsageError(`this would delete ${counted(length, "backup")} in ${store.location}`, {
      remedy: `to keep the latest one, run ${quotedCommand("backup get")}; then run the same command with --delete-backups`,
    });
  }

  /** Prints the AWS CLI command that lists the final EBS snapshots of deleted data volumes, if Terraform took any. */
  private reportSnapshots(changes: readonly PlannedChange[]): void {
    const { name, aws } = this.cluster;
    const isDeleted = changes.some(
      ({ action, type }) => type === "aws_ebs_volume" && (action === "delete" || action === "replace"),
    );
    if (!isDeleted || !aws.dataVolume.finalSnapshot) return;
    this.io.onLine(
      `kept a snapshot of each deleted data volume; to list them, run \`aws ec2 describe-snapshots --owner-ids self --region ${aws.region} --filters Name=tag:${CLUSTER_TAG},Values=${name}\``,
    );
  }
}
