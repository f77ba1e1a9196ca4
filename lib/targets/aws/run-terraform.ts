import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { stateFileName, type AwsCluster } from "../../cluster/cluster";
import { ExternalError, UsageError } from "../../common/errors";
import { joinAnd, quoteForShell } from "../../common/messages";
import { commandFor, definitionFile } from "../../project/definition-file";
import { stateInBucket, stateInFile, type StateLocation } from "../../terraform/state";
import { Terraform } from "../../terraform/terraform";
import type { AwsSession } from "./session";

const LOCK_FILE = ".terraform.lock.hcl";

export interface Stack {
  readonly terraform: Terraform;
  /** Selects one of several clusters in the stack. @default - its only cluster */
  readonly clusterName?: string | undefined;
  /** `cdktf-etcd roll` with the options for this cluster, for advice. */
  readonly rollCommand: string;
}

export function stateOf(cluster: AwsCluster): StateLocation {
  const { state } = cluster.aws;
  return state === undefined ? stateInFile(stateFileName(cluster)) : stateInBucket(state);
}

/**
 * Synthesizes the cluster's stack and initializes Terraform for it.
 *
 * @param plannedFiles in a dry run, the certificates that a real run would have issued
 * @returns also the warnings of the synthesis
 * @throws {UsageError} if the user has selected a Terraform workspace
 * @throws {ExternalError} if Terraform is missing, fails or was interrupted
 */
export async function initStack(
  cluster: AwsCluster,
  { options, defer }: AwsSession,
  plannedFiles: readonly string[] = [],
): Promise<Stack & { warnings: readonly string[] }> {
  const workspace = process.env["TF_WORKSPACE"] ?? "";
  if (!["", "default"].includes(workspace))
    throw new UsageError(`TF_WORKSPACE is ${workspace}, but cdktf-etcd only uses the workspace "default"`, {
      remedy: "unset TF_WORKSPACE. For another environment, use a definition with another name",
    });
  const { verbose = false, signal, onLine } = options;
  const { synthesizeRun } = await import("./synthesize-run.js");
  const { folder, sharedFolder, warnings } = await synthesizeRun(cluster, plannedFiles);
  defer(() => {
    // Terraform writes it if it cannot save the state, which is then the only record of the resources.
    if (existsSync(join(folder, "errored.tfstate")))
      onLine(
        `Terraform could not save its state. When the cause is fixed, run: terraform -chdir=${quoteForShell(folder)} state push errored.tfstate`,
      );
    else rmSync(folder, { recursive: true, force: true });
  });
  const env = { CLUSTER: definitionFile(options), TARGET: cluster.target, TF_WORKSPACE: "default" };
  const terraform = new Terraform({ folder, env: { ...env, ...pluginCache() }, verbose, signal, onLine });
  // All runs, and `cdktf`, use the same provider versions.
  const [lockFile, sharedLockFile] = [join(folder, LOCK_FILE), join(sharedFolder, LOCK_FILE)];
  if (existsSync(sharedLockFile)) copyFileSync(sharedLockFile, lockFile);
  await terraform.init();
  if (existsSync(lockFile)) {
    checkProviders(readFileSync(lockFile, "utf8"), stateOf(cluster).name);
    mkdirSync(sharedFolder, { recursive: true });
    copyFileSync(lockFile, sharedLockFile);
  }
  const rollCommand = commandFor("roll", { cluster: options.cluster, target: "aws" });
  return { terraform, rollCommand, warnings };
}

/**
 * Initializes Terraform for a stack that the user's own app has synthesized.
 *
 * @throws {UsageError} if the folder does not contain one
 */
export async function initOwnStack(folder: string, { options, defer }: AwsSession): Promise<Terraform> {
  const { verbose = false, signal, onLine } = options;
  if (!["cdk.tf.json", "cdk.tf"].some((file) => existsSync(join(folder, file))))
    throw new UsageError(`--stack: ${folder} is not the folder of a synthesized stack`, {
      remedy: "run `npx cdktf synth`, and use --stack cdktf.out/stacks/NAME",
    });
  // Another run must not overwrite the plan that the user has confirmed.
  const runFolder = mkdtempSync(join(tmpdir(), "cdktf-etcd-run-"));
  defer(() => rmSync(runFolder, { recursive: true, force: true }));
  const terraform = new Terraform({ folder, runFolder, env: pluginCache(), verbose, signal, onLine });
  await terraform.init();
  return terraform;
}

/**
 * Terraform also installs the providers of resources that are only in the state, and starts them for the plan. So
 * everyone who can change the state could run programs here.
 *
 * @throws {ExternalError} if the stack does not need one of the providers
 */
function checkProviders(lockFile: string, state: string): void {
  const others = [...lockFile.matchAll(/^provider "(.+)"/gm)]
    .map(([, provider = ""]) => provider)
    .filter((provider) => !/^registry\.(terraform\.io|opentofu\.org)\/hashicorp\/aws$/.test(provider));
  if (others.length === 0) return;
  throw new ExternalError(
    `the Terraform state ${state} contains resources of ${joinAnd(others)}, which cdktf-etcd does not use`,
    { remedy: "find out who changed the state, and restore an earlier version of it; nothing was changed" },
  );
}

/** The plugin cache of `cdktf`. Without it, every run would download the providers. */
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
