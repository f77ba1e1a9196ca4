/** The disk on which a member's machine keeps the data. */
import type { Diagnostic } from "../../common/errors";
import { DELETE_OLD_DATA, humanizeBytes } from "../../common/messages";
import type { Facts } from "./host";

export interface DataDisk {
  /** NaN if unknown. */
  readonly freeBytes: number;
  readonly isInMemory: boolean;
}

/** The room that etcd needs besides a second database: four more files of its write-ahead log. */
const LOG_RESERVE_BYTES = 256e6;
const SEE_GUIDE = "see docs/ssh.md#move-to-a-faster-disk";

/** Parses what the shell function `inspect_disk` reports. */
export function parseDataDisk({ dataDisk = "" }: Facts): DataDisk {
  const [free = "", fileSystem = "", device = ""] = dataDisk.trim().split(/\s+/);
  return {
    freeBytes: parseInt(free),
    isInMemory: ["tmpfs", "ramfs", "rootfs"].includes(fileSystem) || /^\/dev\/z?ram\d/.test(device),
  };
}

/** Returns why a member's data is at risk on its disk; undefined if it is not. */
export function diskProblem(name: string, disk: DataDisk, databaseBytes: number): Diagnostic | undefined {
  if (disk.isInMemory) {
    return {
      message: `the data of ${name} is on a RAM disk, which a reboot empties`,
      remedy: `Move one member at a time to a disk: ${SEE_GUIDE}.`,
    };
  }

  // A member stores a second database when it defragments its own, or receives the leader's.
  const neededBytes = databaseBytes + LOG_RESERVE_BYTES;
  if (disk.freeBytes < neededBytes) {
    return {
      message: `the disk of ${name} has only ${humanizeBytes(disk.freeBytes)} free, and etcd exits when it is full`,
      remedy: `Make room for ${humanizeBytes(neededBytes)}. You can ${DELETE_OLD_DATA}, or move to a larger disk: ${SEE_GUIDE}.`,
    };
  }
  return undefined;
}
