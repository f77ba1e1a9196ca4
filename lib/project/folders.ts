/** Where a project keeps the files of its clusters. All paths are relative to the project's folder. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { STATE_FOLDER } from "../common/private-folder";

/** Returns the folder with a local cluster's data and state: `.cdktf-etcd/NAME`. */
export const stateDirOf = (clusterName: string): string => join(STATE_FOLDER, clusterName);

/**
 * Returns a local cluster's backup folder, `<stateDir>.backups`. It is outside the folder with the cluster's data, so
 * that `down --delete-data` keeps it. No other cluster can have this folder, because cluster names have no dots.
 */
export const backupsDirOf = (stateDir: string): string => `${stateDir}.backups`;

/**
 * Returns the path of the local file that lists an SSH cluster's machines: `.cdktf-etcd/NAME.ssh.json`. Each machine
 * also stores a copy of this file.
 */
export const sshRecordFile = (clusterName: string): string => `${stateDirOf(clusterName)}.ssh.json`;

/** Creates CDKTF's output folder with its parents, and returns its path. CDKTF does not create missing parents. */
export function createOutdir(outdir = process.env["CDKTF_OUTDIR"] ?? "cdktf.out"): string {
  mkdirSync(outdir, { recursive: true });
  return outdir;
}
