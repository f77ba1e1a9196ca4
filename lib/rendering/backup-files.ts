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
 * Renders the scripts and systemd units for a member's hourly backups. Enable `etcd-backup.timer` to start the backups.
 *
 * @param store where backups are saved: the cluster's S3 bucket, or a folder that no other cluster uses
 * @param mountPoint the folder with etcd's data
 * @throws DefinitionError if the backup folder's path contains e.g. a line break or a control character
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

  // These files are rendered even without `etcd.backup.copyCommand`, so that the list of paths never changes.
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
 * Returns the `etcd.backup` settings with `/<cluster name>` appended to `folder`, so that clusters do not share a
 * backup folder.
 */
export function backupFolderOf({ name, etcd }: SshCluster): NonNullable<EtcdConfig["backup"]> {
  // Even if hourly backups are off, `backup take` and `restore` need a folder.
  const backup = etcd.backup ?? DEFAULT_BACKUP;
  return { ...backup, folder: `${backup.folder.replace(/\/+$/, "")}/${name}` };
}
