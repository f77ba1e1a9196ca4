import { existsSync } from "node:fs";
import type { Cluster } from "../cluster/cluster";
import { labelOf, TRAITS } from "../cluster/traits";
import { loadCluster } from "../project/definition-file";
import { applyQuestion, type Io } from "../project/io";
import { otherClustersHint } from "../project/not-deployed";
import { targetOf } from "../targets";
import type { DeploymentTarget } from "../targets/target";
import type { PlannedChange } from "../terraform/json-output";
import { openOptions, type ClusterOptions } from "./options";
import { trackChanges } from "./track-changes";

export interface DownOptions extends Omit<ClusterOptions, "timeout"> {
  /** Whether `down` also deletes the members' data. On AWS, the data is always deleted. @default false */
  readonly deleteData?: boolean | undefined;
  /** Delete the cluster's backups. @default false */
  readonly deleteBackups?: boolean | undefined;
}

export interface DownResult {
  readonly wasDeployed: boolean;
  /** What Terraform has destroyed. */
  readonly resources: readonly PlannedChange[];
}

/**
 * Stops or destroys the deployed cluster.
 *
 * @throws {UsageError} if deletion protection such as `aws.preventDestroy` is on, or the user does not confirm
 * @throws {ExternalError} if the cluster is locked, a machine cannot be reached, or Terraform fails
 */
export async function down(options: DownOptions, io: Io): Promise<DownResult> {
  const { deleteData = false, deleteBackups = false } = options;
  const { onLine, signal } = io;
  const cluster = await loadCluster(options);
  const target = await targetOf(cluster);
  const traits = TRAITS[cluster.target];
  const open = openOptions(options, io, traits.stepTimeoutMs);

  const result = await trackChanges((onChange) =>
    target.open("change", open, io, async (deployment) => {
      const teardown = await deployment.teardown({ deleteData, deleteBackups });
      const { isDeployed, notes, resources, summary } = teardown;

      if (!isDeployed) notDeployedLines(cluster, target).forEach((line) => onLine(line));
      notes.forEach((line) => onLine(line));
      if (resources.length > 0) io.onResources?.(resources);
      summary.forEach((line) => onLine(line));
      if (traits.asks && summary.length + resources.length > 0) await io.ask(applyQuestion(cluster));

      onChange("cluster");
      signal.throwIfAborted();
      await teardown.run();
      return { wasDeployed: isDeployed, resources };
    }),
  );

  const { pkiFolder } = cluster.tls ?? {};
  if (pkiFolder !== undefined && existsSync(pkiFolder)) onLine(`kept the certificates in ${pkiFolder}`);
  return result;
}

function notDeployedLines(cluster: Cluster, { state }: DeploymentTarget): string[] {
  const reason = state.isRemote ? "" : ` (no ${state.name})`;
  return [`cluster ${labelOf(cluster)} is not deployed${reason}`, ...otherClustersHint(cluster, "down")];
}
