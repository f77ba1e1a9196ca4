/** Disks that were mounted by hand, and so are missing after a reboot. */
import { DataVolume } from "../hypervisor/data-volume";
import type { SshLab } from "./ssh-lab";

/** Gives a machine a real file system of at most 1024 MiB, for tests in which its size matters. */
export async function mountSmallDisk(lab: SshLab, machine: string, folder: string, sizeMiB: number) {
  await lab.machine(machine).attach(new DataVolume(lab.host, `vol-${machine}`, 1));
  const format = `mkfs.ext4 -qF -m 0 -N 1024 -O ^has_journal /dev/nvme1n1 ${sizeMiB}M`;
  await lab.on(machine, `${format}; mkdir -p ${folder}; mount /dev/nvme1n1 ${folder}`);
}

/** The folder with the content of the disk for which a bind mount stands in. */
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
