import { existsSync } from "node:fs";
import { untilAborted } from "../client";
import type { ClusterOutputs } from "../cluster/outputs";
import { backupsDirOf, stateDirOf } from "../targets/local/cluster-record";
import type { VerifyOptions } from "../verification";
import { withBackupTarget } from "./backup-target";
import type { ConnectionOptions } from "./connection/connect";

/** A network share that hangs must not stop `verify`. */
const TIMEOUT_MS = 60_000;

/** Lets `verify` read the backups of a deployed cluster. With `--wait`, they are read only once. */
export function backupsToVerify(
  options: ConnectionOptions,
  deployed: ClusterOutputs | undefined,
  interruption: AbortSignal,
): VerifyOptions["backups"] {
  // A deploy may be the repair for stopped backups, and must not fail because of them.
  if (deployed === undefined || options.afterDeploy === true) return undefined;
  const { name, target } = deployed;
  if (target === "local" && !existsSync(backupsDirOf(stateDirOf(name)))) return undefined;
  const read: VerifyOptions["backups"] = async () => {
    const { deployedClusterOn } = await import("./deployed.js");
    const { reportBackups } = await import("../backups/report.js");
    const cluster = await deployedClusterOn(target, options);
    if (cluster?.name !== name || cluster.etcd.backup === undefined) return undefined;
    const signal = AbortSignal.any([interruption, AbortSignal.timeout(TIMEOUT_MS)]);
    const all = { ...options, target, deployed, signal, onLine: () => undefined };
    return untilAborted(
      withBackupTarget(cluster, all, ({ store }) => reportBackups(store, target !== "local", signal)),
      signal,
    );
  };
  let report: ReturnType<typeof read> | undefined;
  return () => (report ??= read());
}
