import type { BackupTarget } from "../backups/backup";
import type { LocalCluster } from "../cluster/cluster";
import { LocalBackupStore } from "../targets/local/backups";
import { backupsDirOf, stateDirOf } from "../targets/local/cluster-record";
import { LocalRestoreMachines } from "../targets/local/restore-machines";
import type { StepOptions } from "../targets/target";
import { findTools } from "./backup-tools";
import { ensureCertificates } from "./certificates";
import type { ConnectionOptions } from "./connection/connect";
import { userOption } from "./connection/credentials";

export function localBackups(cluster: LocalCluster, options: ConnectionOptions & StepOptions): BackupTarget {
  return {
    store: new LocalBackupStore(backupsDirOf(stateDirOf(cluster.name))),
    machines: new LocalRestoreMachines(cluster, {
      ...options,
      user: userOption(options.user),
      findTools: () => findTools(cluster, options.signal),
      ensureCertificates: () => ensureCertificates(cluster, options, options),
    }),
  };
}
