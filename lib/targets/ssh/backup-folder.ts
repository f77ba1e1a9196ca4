import type { SshCluster } from "../../cluster/cluster";
import { backupFolderOf } from "../../rendering/backup-files";
import type { Facts } from "./host";

/** The warnings of the preflight, from the facts of `check_backup_folder`. */
export function* backupFolderProblems(
  cluster: SshCluster,
  { openFolder, linkedFolder }: Facts,
): Iterable<{ message: string; remedy: string; isWarning: true }> {
  if (linkedFolder !== undefined)
    yield {
      message: `${backupFolderOf(cluster).folder} is a link, so backups are not stored there`,
      remedy: "replace it with a folder",
      isWarning: true,
    };
  if (openFolder !== undefined)
    yield {
      message: `users other than root can write to ${openFolder}, and so delete or replace backups`,
      remedy: "set etcd.backup.folder to a folder that only root can change, including its parents",
      isWarning: true,
    };
}
