/** The file in a stack's folder with the resolved definitions of its clusters. `--stack` reads it. */
import { createHash } from "node:crypto";
import { realpathSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { AwsCluster, OwnStack } from "../cluster/cluster";
import { UsageError } from "../common/errors";
import { joinAnd, joinOr, quoteForShell } from "../common/messages";
import { packageVersion } from "../common/package-root";
import { readInputText } from "../common/read-input";
import { splitClusterName } from "./outputs-file";

const STACK_FILE = "etcd-clusters.json";

export interface StackContent {
  /** Relative path from the synthesized stack's folder to the CDKTF project's folder, which contains `pki/`. */
  readonly projectFolder: string;
  readonly clusters: readonly (AwsCluster & { readonly stack: OwnStack })[];
}

/**
 * Returns a checksum of a synthesized stack's cluster definitions and the cdktf-etcd version, to detect later edits or
 * a version change.
 */
const checksumOf = (content: StackContent): string =>
  createHash("sha256").update(packageVersion()).update(JSON.stringify(content)).digest("hex").slice(0, 16);

export function writeStackFile(folder: string, content: StackContent): void {
  const text = JSON.stringify({ checksum: checksumOf(content), ...content }, undefined, 2);
  writeFileSync(join(folder, STACK_FILE), `${text}\n`);
}

/**
 * Reads a cluster's definition from the folder of a synthesized CDKTF stack.
 *
 * @param option the value of `--stack`: `FOLDER`, or `NAME=FOLDER` for a stack with several clusters
 * @throws {UsageError} if `option` does not select exactly one cluster, or the folder belongs to a different project
 */
export function readStackFile(option: string): AwsCluster {
  const { name, path: folder } = splitClusterName(option);
  const { projectFolder, clusters } = readContent(folder);

  // Elsewhere, `pki init` would create CAs that Terraform does not find.
  const project = resolve(realpathSync(folder), projectFolder);
  if (project !== process.cwd()) {
    throw new UsageError(`--stack: ${folder} belongs to the project in ${project}`, {
      remedy: "run the command in that folder",
    });
  }

  // Clusters in different regions can have the same name.
  const keys = clusters.map((entry) =>
    clusters.some((other) => other !== entry && other.name === entry.name) ? entry.stack.output : entry.name,
  );
  const cluster = name === undefined && keys.length === 1 ? clusters[0] : clusters[keys.indexOf(name ?? "")];
  if (cluster !== undefined) return { ...cluster, stackOption: option };
  throw new UsageError(
    name === undefined
      ? `${folder} contains several clusters: ${joinAnd(keys)}`
      : `cluster ${name} not found in ${folder}, which contains ${joinAnd(keys)}`,
    { remedy: `use ${joinOr(keys.map((key) => `--stack ${quoteForShell(`${key}=${folder}`)}`))}` },
  );
}

function readContent(folder: string): StackContent {
  const file = join(folder, STACK_FILE);
  try {
    const { checksum, ...content } = JSON.parse(readInputText(file)) as StackContent & {
      checksum: unknown;
    };
    // The definitions are not validated again, so they must be exactly what this version wrote.
    if (checksum === checksumOf(content)) return content;
  } catch (cause) {
    throw new UsageError(`--stack: ${folder} is not the folder of a synthesized stack with an EtcdCluster`, {
      remedy: "use --stack cdktf.out/stacks/NAME, which `npx cdktf synth` writes",
      cause,
    });
  }
  throw new UsageError(`--stack: ${file} was edited, or written by a different version of cdktf-etcd`, {
    remedy: "run `npx cdktf synth`",
  });
}
