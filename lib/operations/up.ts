import type { Step } from "../changes/compare";
import { failureTolerance, type Cluster } from "../cluster/cluster";
import type { ClusterOutputs } from "../cluster/outputs";
import { counted } from "../messages";
import { targetOf } from "../targets/target";
import type { PlannedChange } from "../terraform/json-output";
import { userOption } from "./connection/credentials";
import { loadCluster, type DefinitionOptions } from "./definition-file";
import { durationMs, selectMembers } from "./options";
import { upLocal } from "./local-cluster";
import type { ApplyOptions } from "./run-terraform";

export interface UpOptions extends DefinitionOptions {
  /** How long to wait until members are healthy, for each step and at the end. */
  readonly timeout?: string | undefined;
  /** For a cluster with authentication: a user with the role `root`. */
  readonly user?: string | undefined;
  /** Members to restart even if nothing has changed. @default - none */
  readonly restart?: readonly string[] | "all" | undefined;
  /** Restart members even with only one member or without a quorum. @default false */
  readonly allowDowntime?: boolean | undefined;
  /** Only print what would change. */
  readonly dryRun?: boolean | undefined;
  readonly verbose?: boolean | undefined;
}

/** For each step, except on AWS. */
const DEFAULT_TIMEOUT_MS = 60_000;

/** What a run has changed, or would change. */
export interface Changes {
  readonly steps: readonly Step[];
  /** Only on AWS. */
  readonly resources?: readonly PlannedChange[];
  /** The cluster after the run, if it is known without reading Terraform's state again. */
  readonly deployed?: ClusterOutputs;
}

interface UpResult extends Changes {
  readonly cluster: Cluster;
}

/**
 * Deploys the cluster. A second run changes nothing.
 *
 * @throws {UsageError} if the user does not confirm the plan
 * @throws {ExternalError} if the cluster cannot be deployed
 */
export async function up(options: UpOptions, apply: ApplyOptions): Promise<UpResult> {
  const { timeout } = options;
  const timeoutMs = timeout === undefined ? DEFAULT_TIMEOUT_MS : durationMs("--timeout", timeout);
  const cluster = await loadCluster(options, "local");
  const count = cluster.members.length;
  apply.onLine(
    `cluster ${cluster.name} ${(await targetOf(cluster)).location}: ${counted(count, "member")}, tolerates ${counted(failureTolerance(count), "failure")}`,
  );
  if (cluster.target === "aws") {
    const { upOnAws } = await import("./aws-cluster.js");
    return { cluster, ...(await upOnAws(cluster, options, apply)) };
  }
  const restart = options.restart && selectMembers(cluster, options.restart);
  const resolved = { ...options, timeoutMs, user: userOption(options.user), restart };
  if (cluster.target === "local") return { cluster, steps: await upLocal(cluster, resolved, apply) };
  const { upOverSsh } = await import("./ssh-cluster.js");
  return { cluster, steps: await upOverSsh(cluster, resolved, apply) };
}
