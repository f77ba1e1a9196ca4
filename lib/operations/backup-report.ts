import { existsSync } from "node:fs";
import { untilAborted, withTimeout } from "../client";
import type { ClusterOutputs } from "../cluster/outputs";
import { TRAITS } from "../cluster/traits";
import type { ConnectionOptions } from "../connection/connect";
import { definitionOf } from "../project/definition-file";
import { deployedOn, targetOf } from "../targets";
import type { VerifyOptions } from "../verification";
import { once } from "../verification/checked-member";
import type { BackupReport, MachineReports } from "../verification/options";

/** Time limit for reading the backups, so that a hung network share cannot block `verify`. */
const TIMEOUT_MS = 60_000;

/**
 * Returns a function that reads the status of a cluster's backups and machines for `verify`, or undefined to skip those
 * checks. The function caches its result, so that the retries of `verify --wait` do not read the backups again.
 */
export function backupsToVerify(
  options: ConnectionOptions,
  deployed: ClusterOutputs | undefined,
  interruption: AbortSignal,
): VerifyOptions["backups"] {
  if (deployed === undefined) return undefined;
  const { name, target } = deployed;

  // A change may be the repair for stopped backups, and new machines may not be able to copy their backups yet.
  const onlyMachines = options.occasion !== undefined;
  if (onlyMachines && !TRAITS[target].inspectsMachines) return undefined;

  return once(async (): Promise<BackupReport | MachineReports | undefined> => {
    const folder = (await deployedOn(target)).backupFolder?.(name);
    if (folder !== undefined && !existsSync(folder)) {
      return { location: folder, isHourly: false, problems: [] };
    }

    const { reportBackups } = await import("../backups/report.js");
    const cluster = await definitionOf(deployed, options);
    if (cluster === undefined) return undefined;

    const signal = withTimeout(interruption, TIMEOUT_MS);
    const io = { signal, onLine: () => undefined, ask: () => Promise.resolve() };
    if (onlyMachines || cluster.etcd.backup === undefined) {
      const inspect = async () => ({ machines: await (await targetOf(cluster)).inspectMachines?.(io) });
      return untilAborted(inspect(), signal).catch(() => undefined);
    }

    const open = { deployed, timeoutMs: TIMEOUT_MS };
    let machines: MachineReports["machines"];
    const reading = (await targetOf(cluster)).withBackups(open, io, async (store, inspected) => {
      machines = inspected;
      return { ...(await reportBackups(store, TRAITS[target].hasHourlyBackups, signal)), machines };
    });
    // The disks are checked even if the backups cannot be read.
    return untilAborted(reading, signal).catch((backupError: unknown) => ({ machines, backupError }));
  });
}
