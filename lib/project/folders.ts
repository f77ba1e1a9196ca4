/** Where a project keeps the files of its clusters. All paths are relative to the project's folder. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { STATE_FOLDER } from "../common/private-folder";

/** Returns the folder with a local cluster's data and state: `.cdktf-etcd/NAME`. */
export const stateDirOf = (clusterName: string): string => join(STATE_FOLDER, clusterName);

/**
 * Returns the folder of a local cluster's backups. It is outside `stateDir`, so that `down --delete-data` keeps it. The
 * name cannot clash with any cluster's state folder, because cluster names do not contain a dot.
 */
export const backupsDirOf = (stateDir: string): string => `${stateDir}.backups`;

/**
 * Returns the path of the project file that describes a cluster deployed over SSH, including its members. It is a copy
 * of the file that each of the cluster's machines stores.
 */
export const sshRecordFile = (clusterName: string): string => `${stateDirOf(clusterName)}.ssh.json`;

/** Creates CDKTF's output folder with its parents, and returns its path. CDKTF does not create missing parents. */
export function createOutdir(outdir = process.env["CDKTF_OUTDIR"] ?? "cdktf.out"): string {
  mkdirSync(outdir, { recursive: true });
  return outdir;
}
