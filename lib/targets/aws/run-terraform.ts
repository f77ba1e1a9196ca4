import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { stateFileName, type AwsCluster } from "../../cluster/cluster";
import { CLUSTER_OUTPUT, parseOutputs } from "../../cluster/outputs";
import { ExternalError, UsageError } from "../../common/errors";
import { joinAnd, quoteForShell } from "../../common/messages";
import { definitionFile } from "../../project/definition-file";
import { readRemains } from "../../project/not-deployed";
import { splitClusterName } from "../../project/outputs-file";
import {
  stateInBucket,
  stateInFile,
  stateOfStack,
  type Outputs,
  type StateLocation,
} from "../../terraform/state";
import { Terraform } from "../../terraform/terraform";
import type { AwsSession } from "./session";

const LOCK_FILE = ".terraform.lock.hcl";

export interface Stack {
  readonly terraform: Terraform;
  /** Name of the cluster's Terraform output. */
  readonly output: string;
  /** Terraform addresses of the resources that belong to the cluster. @default - all resources in the stack */
  readonly ownResources?: readonly string[];
}

const folderOf = ({ stackOption = "" }: AwsCluster): string => splitClusterName(stackOption).path;

export function stateOf(cluster: AwsCluster): StateLocation {
  const { state } = cluster.aws;
  if (cluster.stack !== undefined) return stateOfStack(folderOf(cluster), (all) => outputIn(all, cluster));
  const file = stateInFile(stateFileName(cluster));
  if (state === undefined) return file;

  const bucket = stateInBucket(state);
  const readOutput = async (): Promise<unknown> => {
    const output = await bucket.readOutput();
    if (output === undefined) await refuseUnmovedState(cluster, file, bucket);
    return output;
  };
  return { ...bucket, readOutput };
}

/**
 * Throws if the user has configured an S3 backend, but has not yet moved the local Terraform state there.
 *
 * @throws {ExternalError} if `aws.state` was added after a deploy, and the resources are still in the old file
 */
async function refuseUnmovedState(
  cluster: AwsCluster,
  file: StateLocation,
  bucket: StateLocation,
): Promise<void> {
  const { resources } = await readRemains(cluster, file);
  if (resources.every(({ instances }) => instances.length === 0)) return;

  throw new ExternalError(
    `the state of ${cluster.name} is still in ${file.name}, not in ${bucket.name} (aws.state)`,
    {
      remedy: `to move it, follow docs/aws.md#move-the-state-to-s3 of cdktf-etcd\nif you have already done that, move ${file.name} out of this folder`,
    },
  );
}

/**
 * Picks the cluster's output from the Terraform outputs of a user-written stack; undefined if the cluster is not
 * deployed. Throws if its construct was renamed or moved, because advice to deploy would then be wrong.
 */
function outputIn(outputs: Outputs, { name, aws, stack }: AwsCluster): unknown {
  // The names of the output and of all resources depend on the construct's path.
  const expected = outputs[stack!.output]?.value;
  const clusters = Object.values(outputs).map((output) => parseOutputs(output?.value));
  const isDeployed = clusters.some((cluster) => cluster?.name === name && cluster.aws?.region === aws.region);
  if (expected !== undefined || !isDeployed) return expected;

  throw new UsageError(`cluster ${name} is deployed with a different construct path`, {
    remedy: "if you have renamed or moved its construct, undo that and synthesize",
  });
}

/**
 * Synthesizes the cluster's stack (unless the user's own CDKTF app has done so), and runs `terraform init`.
 *
 * @param plannedFiles certificate files that may be missing, because a dry run does not create them
 * @returns the stack, and any warnings from synthesizing it
 * @throws {UsageError} if TF_WORKSPACE selects a non-default workspace for a stack that cdktf-etcd generates
 * @throws {ExternalError} if Terraform is missing, fails or was interrupted
 */
export async function initStack(
  cluster: AwsCluster,
  session: AwsSession,
  plannedFiles: readonly string[] = [],
): Promise<Stack & { warnings: readonly string[] }> {
  const { options, io, defer } = session;
  if (cluster.stack !== undefined) {
    const { output, resources: ownResources } = cluster.stack;
    return { terraform: await initOwnStack(cluster, session), output, ownResources, warnings: [] };
  }

  const workspace = process.env["TF_WORKSPACE"] ?? "";
  if (!["", "default"].includes(workspace)) {
    throw new UsageError(`TF_WORKSPACE is ${workspace}, but cdktf-etcd only uses the workspace "default"`, {
      remedy: "unset TF_WORKSPACE. For another environment, use a definition with another name",
    });
  }

  const { verbose = false } = options;
  const { signal, onLine } = io;
  const { synthesizeRun } = await import("./synthesize-run.js");
  const { folder, sharedFolder, warnings } = await synthesizeRun(cluster, plannedFiles);
  defer(() => removeRunFolder(folder, onLine));

  const env = { CDKTF_ETCD_CLUSTER: definitionFile(options), TF_WORKSPACE: "default" };
  const terraform = new Terraform({ folder, env: { ...env, ...pluginCache() }, verbose, signal, onLine });

  // All runs, and `cdktf`, use the same provider versions.
  const lockFile = join(folder, LOCK_FILE);
  const sharedLockFile = join(sharedFolder, LOCK_FILE);
  if (existsSync(sharedLockFile)) copyFileSync(sharedLockFile, lockFile);
  await terraform.init();
  if (existsSync(lockFile)) {
    checkProviders(readFileSync(lockFile, "utf8"), stateOf(cluster).name);
    mkdirSync(sharedFolder, { recursive: true });
    copyFileSync(lockFile, sharedLockFile);
  }

  return { terraform, output: CLUSTER_OUTPUT, warnings };
}

function removeRunFolder(folder: string, onLine: (line: string) => void): void {
  // Terraform writes this file if it cannot save the state. It is then the only record of the resources.
  if (existsSync(join(folder, "errored.tfstate"))) {
    onLine(
      `Terraform could not save its state. When the cause is fixed, run: terraform -chdir=${quoteForShell(folder)} state push errored.tfstate`,
    );
  } else rmSync(folder, { recursive: true, force: true });
}

/**
 * Runs `terraform init` for a stack that the user's own CDKTF app has synthesized, and returns the Terraform runner.
 *
 * @throws {UsageError} if `cdktf synth` must run again, because it ran before the certificates were ready
 */
async function initOwnStack(cluster: AwsCluster, { options, io, defer }: AwsSession): Promise<Terraform> {
  const { verbose = false } = options;
  const { signal, onLine } = io;
  const folder = folderOf(cluster);

  const { validatePki } = await import("../../pki/validate.js");
  // The stack is outdated if certificates were created or fixed after its synthesis.
  if (validatePki(cluster).length < cluster.stack!.certificateProblems) {
    throw new UsageError(`${folder} was synthesized with missing or invalid certificates`, {
      remedy: "run `npx cdktf synth`, then the same command again",
    });
  }

  // Another run must not overwrite the plan that the user has confirmed.
  const runFolder = mkdtempSync(join(tmpdir(), "cdktf-etcd-run-"));
  defer(() => rmSync(runFolder, { recursive: true, force: true }));

  const terraform = new Terraform({ folder, runFolder, env: pluginCache(), verbose, signal, onLine });
  await terraform.init();
  return terraform;
}

/**
 * Checks that Terraform's dependency lock file lists only the AWS provider. Terraform installs and runs every provider
 * that the state names, so an attacker who can edit the state could otherwise run code on this computer.
 *
 * @throws {ExternalError} if the file lists any other provider
 */
function checkProviders(lockFile: string, state: string): void {
  const others = [...lockFile.matchAll(/^provider "(.+)"/gm)]
    .map(([, provider = ""]) => provider)
    .filter((provider) => !/^registry\.(terraform\.io|opentofu\.org)\/hashicorp\/aws$/.test(provider));
  if (others.length === 0) return;
  throw new ExternalError(
    `the Terraform state ${state} contains resources of ${joinAnd(others)}, which cdktf-etcd does not use`,
    { remedy: "find out who changed the state, and restore an earlier version of it" },
  );
}

/**
 * Returns an environment that points Terraform to the plugin cache of `cdktf`, so that providers are downloaded only
 * once. It is empty if the user has configured or disabled the cache, or if the folder cannot be created.
 */
function pluginCache(): NodeJS.ProcessEnv {
  const { TF_PLUGIN_CACHE_DIR, CDKTF_DISABLE_PLUGIN_CACHE_ENV } = process.env;
  if (TF_PLUGIN_CACHE_DIR !== undefined || CDKTF_DISABLE_PLUGIN_CACHE_ENV !== undefined) return {};

  const folder = resolve(homedir(), ".terraform.d", "plugin-cache");
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
  } catch {
    // In containers, the home folder is often missing or read-only.
    return {};
  }
  return { TF_PLUGIN_CACHE_DIR: folder };
}
