import { BACKUP_KEYS, KEPT_BACKUPS, MAX_INSPECTED_KEYS } from "../cluster/bucket";
import { DEFAULT_BACKUP, type EtcdConfig, type SshCluster } from "../cluster/cluster";
import { MAX_HASHED_BYTES } from "../cluster/etcd-release";
import { singleQuoted } from "../common/messages";
import { dataPaths, MACHINE, type MachineFile } from "./machine-layout";
import { escapeUnitValue, quoteValue, refuseUnwritable } from "./quoting";
import { programFile, renderTemplate, textFile, unitFile } from "./template";

/** Memory limit of the systemd service that takes backups, including its page cache. */
export const BACKUP_MEMORY_MIB = 160;

/**
 * Renders the script, systemd service and timer for hourly backups, which are the same for all members. Enable
 * `etcd-backup.timer` to start them. Backups to a folder also get a script and service that run
 * `etcd.backup.copyCommand`, even if it is not set, so that the list of paths never changes.
 *
 * @param store where backups are saved: the cluster's S3 bucket, or a folder that no other cluster uses
 * @param mountPoint the folder with etcd's data
 * @throws DefinitionError if the folder's name cannot be written safely
 */
export function renderBackupFiles(
  store: NonNullable<EtcdConfig["backup"]> | "bucket",
  mountPoint = MACHINE.mountPoint,
): MachineFile[] {
  const isFolder = store !== "bucket";
  if (isFolder) refuseUnwritable([["etcd.backup.folder", store.folder]]);

  const program = renderTemplate("scripts/etcd-backup.sh", {
    ...dataPaths(mountPoint),
    folder: isFolder && { path: quoteValue(store.folder), maxDiskPercent: store.maxDiskPercent },
    keys: BACKUP_KEYS,
    kept: KEPT_BACKUPS,
    maxInspectedKeys: MAX_INSPECTED_KEYS,
    maxHashedBytes: MAX_HASHED_BYTES,
  });

  const context = {
    ...dataPaths(mountPoint),
    folder: isFolder && escapeUnitValue(quoteValue(store.folder)),
    memoryMiB: BACKUP_MEMORY_MIB,
    startsCopy: isFolder && store.copyCommand !== undefined,
  };
  const units = ["etcd-backup.service", "etcd-backup.timer"].map((name) => unitFile(name, context));
  const files = [programFile(MACHINE.backupProgram, program), ...units];
  if (!isFolder) return files;

  const command = store.copyCommand && singleQuoted(store.copyCommand);
  const copy = renderTemplate("scripts/etcd-backup-copy.bash", { command, folder: quoteValue(store.folder) });
  const copyUnit = renderTemplate("etcd-backup.service", { ...context, isCopy: true });
  return [
    ...files,
    programFile(MACHINE.copyProgram, copy),
    textFile(`${MACHINE.unitFolder}/etcd-backup-copy.service`, copyUnit),
  ];
}

/**
 * Returns the backup settings with the cluster's name appended to `folder`, because clusters can share
 * `etcd.backup.folder`. Uses the defaults if hourly backups are off, because `backup take` and `restore` still need a
 * folder.
 */
export function backupFolderOf({ name, etcd }: SshCluster): NonNullable<EtcdConfig["backup"]> {
  const backup = etcd.backup ?? DEFAULT_BACKUP;
  return { ...backup, folder: `${backup.folder.replace(/\/+$/, "")}/${name}` };
}
