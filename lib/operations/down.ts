import { existsSync } from "node:fs";
import { AwsTarget } from "../targets/aws/target";
import { targetOf } from "../targets/target";
import { refuseDeletingBackups } from "./aws-backups";
import { userOption } from "./connection/credentials";
import type { DefinitionOptions } from "./definition-file";
import { alsoDeployedOn, loadDeployedCluster } from "./deployed";
import { downLocal, findLostMembers } from "./local-cluster";
import { withTerraform, type ApplyOptions } from "./run-terraform";

export interface DownOptions extends DefinitionOptions {
  /** Whether to delete the data and logs of local members. */
  readonly deleteData?: boolean | undefined;
  readonly deleteBackups?: boolean | undefined;
  /** For a cluster with authentication, if the members' files were deleted: a user with the role `root`. */
  readonly user?: string | undefined;
  readonly verbose?: boolean | undefined;
}

/**
 * Destroys the deployed cluster.
 *
 * @throws {UsageError} if the definition protects the data that is to be deleted, or the user does not confirm the plan
 * @throws {ExternalError} if Terraform is missing, fails or was interrupted
 */
export async function down(options: DownOptions, apply: ApplyOptions): Promise<void> {
  const { onLine } = apply;
  const cluster = await loadDeployedCluster(options, ["local"]);
  const { state, location } = await targetOf(cluster);
  const hasLostMembers = cluster.target === "local" && (await findLostMembers(cluster, onLine));
  const isDeployed = state.isRemote || existsSync(state.name) || hasLostMembers;
  if (!isDeployed) {
    onLine(`cluster ${cluster.name} is not deployed ${location} (no ${state.name})`);
    for (const other of await alsoDeployedOn(cluster, options))
      onLine(
        `it ${other.state.isRemote ? "may be" : "is"} deployed to the target ${other.target} (${other.state.name}); to destroy it there, use --target ${other.target}`,
      );
  }
  if (cluster.target === "local")
    await downLocal(cluster, {
      ...apply,
      deleteData: options.deleteData === true,
      deleteBackups: options.deleteBackups === true,
      user: userOption(options.user),
    });
  else if (cluster.target === "ssh") {
    const { downOverSsh } = await import("./ssh-cluster.js");
    await downOverSsh(cluster, options, apply);
  } else {
    if (options.deleteData === true) new AwsTarget(cluster).checkProtection();
    // Only Terraform can read a remote state. If it has no resources, `destroy` does nothing.
    if (isDeployed)
      await withTerraform(cluster, { ...options, ...apply }, async (terraform) => {
        const { hasChanges, resources, summary } = await terraform.plan(["-destroy"]);
        if (options.deleteBackups !== true)
          await refuseDeletingBackups(cluster, await terraform.planJson(), { ...options, ...apply });
        onLine(summary);
        if (resources.length > 0) await apply.confirm(resources);
        if (hasChanges) await terraform.apply();
        new AwsTarget(cluster).remainsAfter(resources).forEach(onLine);
      });
  }
  const { pkiFolder } = cluster.tls ?? {};
  if (pkiFolder !== undefined && existsSync(pkiFolder)) onLine(`kept the certificates in ${pkiFolder}`);
}
