import { symlink } from "node:fs/promises";
import { renderBackupFiles } from "../../lib/rendering/backup-files";
import { MACHINE } from "../../lib/rendering/machine-layout";
import type { TestEtcd } from "./etcd";
import { PrivateMachine } from "./private-machine";
import type { RawCluster, RawMember } from "./raw-cluster";

/** A machine with the backup program for a running member. Backups may use half of the folder's disk. */
export async function backupMachine(
  { etcdctl, etcdutl }: TestEtcd,
  { secrets }: RawCluster,
  { name, dataDir, endpoint, certificates }: RawMember,
  folder: string,
): Promise<PrivateMachine> {
  const machine = await PrivateMachine.create();
  const [program] = renderBackupFiles({ folder, maxDiskPercent: 50 });
  await machine.install(MACHINE.backupProgram, program!.content);
  await symlink(etcdctl, machine.path(MACHINE.etcdctl));
  if (etcdutl !== undefined) await symlink(etcdutl, machine.path(MACHINE.etcdutl));
  const variables = Object.entries({
    NAME: name,
    DATA_DIR: dataDir,
    ADVERTISE_CLIENT_URLS: endpoint,
    TRUSTED_CA_FILE: secrets?.clientAuthority.caFile,
    CERT_FILE: certificates?.client.certFile,
    KEY_FILE: certificates?.client.keyFile,
  });
  await machine.install(
    MACHINE.envFile,
    variables.map(([key, value = ""]) => `ETCD_${key}=${value}\n`).join(""),
  );
  return machine;
}
