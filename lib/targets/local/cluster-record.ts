import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { MemberIndex } from "../../cluster/members";
import type { ClusterOutputs } from "../../cluster/outputs";
import { parseJson } from "../../parse-json";
import { makePrivateFolder, STATE_FOLDER } from "../../private-folder";
import { replaceFile } from "../../replace-file";
import type { ListedMember } from "../../verification";

/** What `up` knows about a local cluster when its members are stopped. */
export interface ClusterRecord {
  readonly initialClusterToken: string;
  /** etcd's member list; empty until the members have formed the cluster. */
  readonly members: readonly ListedMember[];
  /** The index of each member, which determines its ports, in the order of the definition. */
  readonly indexes: readonly MemberIndex[];
  /** The trigger of the last `cdktf deploy` that changed something. */
  readonly trigger?: string | undefined;
}

/** The folder of a local cluster, relative to the project's folder. */
export function stateDirOf(clusterName: string): string {
  return join(STATE_FOLDER, clusterName);
}

/**
 * Snapshots that `up` and `down` save. `down --delete-data` keeps them. Names of clusters do not contain a dot, so the
 * folder cannot belong to another cluster.
 */
export const snapshotsDirOf = (stateDir: string): string => `${stateDir}.snapshots`;

export const backupsDirOf = (stateDir: string): string => `${stateDir}.backups`;

const recordFile = (stateDir: string): string => resolve(stateDir, "cluster.json");

/** The same data as Terraform's output of a cluster on AWS. It exists while the cluster is up. */
export const outputsFile = (stateDir: string): string => join(stateDir, "outputs.json");

/** @returns undefined if the cluster is new, or the file was lost */
export function readClusterRecord(stateDir: string): ClusterRecord | undefined {
  try {
    const value = JSON.parse(readFileSync(recordFile(stateDir), "utf8")) as Partial<ClusterRecord> | null;
    return Array.isArray(value?.members) && Array.isArray(value.indexes)
      ? (value as ClusterRecord)
      : undefined;
  } catch {
    return undefined;
  }
}

/** Does nothing if the record is the same. */
export function writeClusterRecord(stateDir: string, record: ClusterRecord): void {
  if (isDeepStrictEqual(readClusterRecord(stateDir), record)) return;
  makePrivateFolder(resolve(stateDir));
  replaceFile(recordFile(stateDir), `${JSON.stringify(record, undefined, 2)}\n`);
}

export function writeOutputs(stateDir: string, outputs: ClusterOutputs): void {
  replaceFile(outputsFile(stateDir), `${JSON.stringify(outputs, undefined, 2)}\n`);
}

/** @throws {ExternalError} if the file is not JSON */
export function readOutputs(stateDir: string): unknown {
  const file = outputsFile(stateDir);
  return existsSync(file)
    ? parseJson(readFileSync(file, "utf8"), file, "run `cdktf-etcd up`, which writes it again")
    : undefined;
}
