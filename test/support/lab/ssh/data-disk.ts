/** A bind mount stands in for a data disk that was mounted by hand, and so is missing after a reboot. */
import type { SshLab } from "./ssh-lab";

/** The folder with the content of the disk. */
export const DISK = "/srv/disk";

export const mountDisk = (lab: SshLab, machine: string): Promise<string> =>
  lab.on(machine, `mount --bind ${DISK} /var/lib/etcd`);

/** Stops the member, and unmounts its disk. */
export const unmountDisk = (lab: SshLab, machine: string): Promise<string> =>
  lab.on(machine, "systemctl stop etcd; umount /var/lib/etcd");

/** Restarts a member with a copy of its data on the disk. The original stays hidden below the mount point. */
export async function moveDataToDisk(lab: SshLab, machine: string): Promise<void> {
  await lab.on(machine, `systemctl stop etcd; cp -aT /var/lib/etcd ${DISK}`);
  await mountDisk(lab, machine);
  await lab.on(machine, "systemctl start etcd");
}
