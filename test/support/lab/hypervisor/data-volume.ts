import { createHash } from "node:crypto";
import { closeSync, existsSync, openSync, writeSync } from "node:fs";
import type { MachineHost } from "./machine-host";

const MIB = 2 ** 20;

/**
 * Creates the image of a new encrypted volume, which reads as random bytes:
 * https://github.com/kubernetes/kubernetes/issues/86064. To save memory, they are only where blkid and dumpe2fs look: at
 * both ends, and at ext4's backup superblock. They are always the same, so that blkid finds no signature by chance.
 */
export function createVolumeImage(file: string, sizeMiB: number): void {
  const bytes = createHash("shake128", { outputLength: MIB }).update("EBS").digest();
  const descriptor = openSync(file, "w");
  for (const at of [0, 1, 2, 3, 4, 128, sizeMiB - 2, sizeMiB - 1])
    writeSync(descriptor, bytes, 0, MIB, at * MIB);
  closeSync(descriptor);
}

/** An EBS volume: a sparse file that is a block device in the machine. */
export class DataVolume {
  constructor(
    private readonly host: MachineHost,
    /** `vol-…` */
    readonly id: string,
    private readonly sizeGiB: number,
  ) {}

  /** Path inside the namespace. */
  get file(): string {
    return `${this.host.disks}/${this.id}.img`;
  }

  /** Serial number of the NVMe device: https://docs.aws.amazon.com/ebs/latest/userguide/nvme-ebs-volumes.html */
  get serial(): string {
    return this.id.replace("-", "");
  }

  /** Creates the volume, unless it exists. */
  ensure(): Promise<void> {
    const file = this.host.outside(this.file);
    if (!existsSync(file)) createVolumeImage(file, this.sizeGiB * 1024);
    return Promise.resolve();
  }

  /** Deletes the volume. No machine must be using it. */
  async wipe(): Promise<void> {
    await this.waitUntilFree();
    await this.host.shell('rm -f "$1"', this.file);
    await this.ensure();
  }

  /** Waits until no loop device uses the file. A machine without power releases its device after a moment. */
  async waitUntilFree(): Promise<void> {
    const inUse = 'attempt=0; while [ -n "$(losetup --associated "$1")" ]; do';
    const wait = "attempt=$((attempt + 1)); [ $attempt -lt 300 ]; sleep 0.1; done";
    await this.host.shell(`${inUse} ${wait}`, this.file);
  }
}
