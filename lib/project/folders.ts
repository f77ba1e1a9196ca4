/** Where a project keeps the files of its clusters. All paths are relative to the project's folder. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { STATE_FOLDER } from "../common/private-folder";

/** The folder of a local cluster. */
export const stateDirOf = (clusterName: string): string => join(STATE_FOLDER, clusterName);

/** `down --delete-data` keeps it. Names of clusters do not contain a dot, so it cannot belong to another cluster. */
export const backupsDirOf = (stateDir: string): string => `${stateDir}.backups`;

/** This computer's copy of the record on the machines of a cluster over SSH. */
export const sshRecordFile = (clusterName: string): string => `${stateDirOf(clusterName)}.ssh.json`;

/** Creates and returns the output folder of CDKTF, which itself creates only the last folder of the path. */
export function createOutdir(outdir = process.env["CDKTF_OUTDIR"] ?? "cdktf.out"): string {
  mkdirSync(outdir, { recursive: true });
  return outdir;
}
