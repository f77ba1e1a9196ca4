/** What `verify` reads from the target instead of from etcd: the backups and the machines. */
import { existsSync } from "node:fs";
import { untilAborted, withTimeout } from "../client";
import type { ClusterOutputs } from "../cluster/outputs";
import { TRAITS } from "../cluster/traits";
import type { ConnectionOptions } from "../connection/connect";
import { definitionOf } from "../project/definition-file";
import type { Io } from "../project/io";
import { deployedOn, targetOf } from "../targets";
import type { VerifyOptions } from "../verification";
import { once } from "../verification/checked-member";
import type { BackupReport, MachineReports, NoBackupReport } from "../verification/options";

/** Time limit for each report, so that a hung disk or network share cannot block `verify`. */
const TIMEOUT_MS = 60_000;

/**
 * Returns a function that reads the status of a cluster's backups for `verify`, or undefined to skip that check. The
 * function caches its result, so that the retries of `verify --wait` do not read the backups again.
 */
export function backupsToVerify(
  options: ConnectionOptions,
  deployed: ClusterOutputs,
  interruption: AbortSignal,
): VerifyOptions["backups"] {
  // A change may be the repair for stopped backups, and new machines may not be able to copy their backups yet.
  if (options.occasion !== undefined) return undefined;
  const { name, target } = deployed;

  return once(async (): Promise<BackupReport | NoBackupReport> => {
    const folder = (await deployedOn(target)).backupFolder?.(name);
    if (folder !== undefined && !existsSync(folder)) {
      return { location: folder, isHourly: false, problems: [] };
    }

    const { reportBackups } = await import("../backups/report.js");
    const cluster = await definitionOf(deployed, options);
    if (cluster === undefined) return "no-definition";
    if (cluster.etcd.backup === undefined) return "disabled";

    return withinTimeLimit(interruption, async (io) =>
      (await targetOf(cluster)).withBackups({ deployed, timeoutMs: TIMEOUT_MS }, io, (store) =>
        reportBackups(store, TRAITS[target].hasHourlyBackups, io.signal),
      ),
    );
  });
}

/** Returns a function that inspects the members' machines for `verify`, or undefined if the target cannot do that. */
export function machinesToVerify(
  options: ConnectionOptions,
  deployed: ClusterOutputs,
  interruption: AbortSignal,
): VerifyOptions["machines"] {
  if (!TRAITS[deployed.target].inspectsMachines) return undefined;

  return async (): Promise<MachineReports> => {
    const cluster = await definitionOf(deployed, options);
    if (cluster === undefined) return "no-definition";
    return withinTimeLimit(interruption, async (io) => (await targetOf(cluster)).inspectMachines!(io));
  };
}

/** Runs `read` without output and questions, and rejects at the time limit. */
function withinTimeLimit<T>(interruption: AbortSignal, read: (io: Io) => Promise<T>): Promise<T> {
  const signal = withTimeout(interruption, TIMEOUT_MS);
  return untilAborted(read({ signal, onLine: () => undefined, ask: () => Promise.resolve() }), signal);
}
