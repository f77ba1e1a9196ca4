import type { BackupTarget } from "../backups/backup";
import type { Cluster } from "../cluster/cluster";
import { UsageError } from "../errors";
import type { StepOptions } from "../targets/target";
import type { ConnectionOptions } from "./connection/connect";

/** Opens the backups of a cluster until `use` has settled. `verify` calls it too, so opening must be cheap. */
export async function withBackupTarget<T>(
  cluster: Cluster,
  options: ConnectionOptions & StepOptions & { readonly machine?: string | undefined },
  use: (target: BackupTarget) => Promise<T>,
): Promise<T> {
  if (options.machine !== undefined && cluster.target !== "ssh")
    throw new UsageError("--machine is only for the target ssh", { remedy: "omit --machine" });
  if (cluster.target === "local") {
    const { localBackups } = await import("./local-backups.js");
    return use(localBackups(cluster, options));
  }
  if (cluster.target === "ssh") {
    const { withSshBackups } = await import("./ssh-backups.js");
    return withSshBackups(cluster, options, use);
  }
  const { awsBackupTarget } = await import("./aws-backups.js");
  return use(await awsBackupTarget(cluster, options));
}
