import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { ListedMember } from "../client/member-status";
import type { MemberIndex } from "../cluster/members";
import type { ClusterOutputs } from "../cluster/outputs";
import { quotedCommand } from "../common/advice";
import { tryOrUndefined } from "../common/errors";
import { tryParseJson, parseJson } from "../common/parse-json";
import { makePrivateFolder } from "../common/private-folder";
import { replaceFile } from "../common/replace-file";

/**
 * The saved state of a local cluster (`cluster.json`), from which `up` knows the members even while they are stopped.
 */
export interface LocalRecord {
  /** etcd's member list; empty until the members have formed the cluster. */
  readonly members: readonly ListedMember[];
  /** The index of each member, which determines its ports. */
  readonly indexes: readonly MemberIndex[];
  /**
   * The last applied `triggers_replace` value of the Terraform resource that runs `up`. It is saved so that an
   * unchanged cluster can reuse it and get an empty plan.
   */
  readonly trigger?: string | undefined;
}

export const recordFile = (stateDir: string): string => resolve(stateDir, "cluster.json");

/**
 * Returns the path of `outputs.json`, which has a local cluster's endpoints and other outputs, in the same format as
 * Terraform's output for a cluster on AWS. The file exists while the cluster is up.
 */
export const outputsFile = (stateDir: string): string => join(stateDir, "outputs.json");

/** Reads a local cluster's saved state from `cluster.json`; undefined if the file is missing or invalid. */
export function readLocalRecord(stateDir: string): LocalRecord | undefined {
  const text = tryOrUndefined(() => readFileSync(recordFile(stateDir), "utf8")) ?? "";
  const value = tryParseJson(text) as Partial<LocalRecord> | null | undefined;
  return Array.isArray(value?.members) && Array.isArray(value.indexes) ? (value as LocalRecord) : undefined;
}

/** Saves a local cluster's state, such as its member list, to `cluster.json`, unless it is unchanged. */
export function writeLocalRecord(stateDir: string, record: LocalRecord): void {
  if (isDeepStrictEqual(readLocalRecord(stateDir), record)) return;
  makePrivateFolder(resolve(stateDir));
  replaceFile(recordFile(stateDir), `${JSON.stringify(record, undefined, 2)}\n`);
}

export function writeOutputs(stateDir: string, outputs: ClusterOutputs): void {
  const file = outputsFile(stateDir);
  const text = `${JSON.stringify(outputs, undefined, 2)}\n`;
  if (!existsSync(file) || readFileSync(file, "utf8") !== text) replaceFile(file, text);
}

/**
 * Reads a local cluster's `outputs.json`, which has its endpoints and other deploy results, without validating it.
 * Returns undefined if the file does not exist.
 *
 * @throws {ExternalError} if the file is not JSON
 */
export function readOutputs(stateDir: string): unknown {
  const file = outputsFile(stateDir);
  return existsSync(file)
    ? parseJson(readFileSync(file, "utf8"), file, `run ${quotedCommand("up")}, which writes it again`)
    : undefined;
}
