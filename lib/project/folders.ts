/** Where a project keeps the files of its clusters. All paths are relative to the project's folder. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { STATE_FOLDER } from "../common/private-folder";

/** The folder of a local cluster. */
export const stateDirOf = (clusterName: string): string => join(STATE_FOLDER, clusterName);

/**
 * Returns the folder of a cluster's backups, which `down --delete-data` keeps. It cannot be the folder of a different
 * cluster, because cluster names do not contain a dot.
 */
export const backupsDirOf = (stateDir: string): string => `${stateDir}.backups`;

/** Returns the path of the local copy of the cluster record that each machine of an SSH cluster stores. */
export const sshRecordFile = (clusterName: string): string => `${stateDirOf(clusterName)}.ssh.json`;

/** Creates and returns the output folder of CDKTF, which itself creates only the last folder of the path. */
export function createOutdir(outdir = process.env["CDKTF_OUTDIR"] ?? "cdktf.out"): string {
  mkdirSync(outdir, { recursive: true });
  return outdir;
}
