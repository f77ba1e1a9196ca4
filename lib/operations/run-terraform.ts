import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { AwsCluster } from "../cluster/cluster";
import { ExternalError, UsageError } from "../errors";
import { joinAnd, quoteForShell } from "../messages";
import { AwsTarget } from "../targets/aws/target";
import type { StepOptions } from "../targets/target";
import type { PlannedChange } from "../terraform/json-output";
import { Terraform } from "../terraform/terraform";
import { definitionFile, type DefinitionOptions } from "./definition-file";

const LOCK_FILE = ".terraform.lock.hcl";

export interface ApplyOptions extends StepOptions {
  /**
   * Asks the user whether to change these resources, and to carry out these steps for members.
   *
   * @throws {UsageError} if the user does not agree
   */
  readonly confirm: (changes: readonly PlannedChange[], steps?: readonly string[]) => Promise<void>;
}

interface TerraformRunOptions extends StepOptions, DefinitionOptions {
  /** @default false */
  readonly verbose?: boolean | undefined;
}

/**
 * Synthesizes the cluster's stack and initializes Terraform for it.
 *
 * @param use also gets the warnings of the synthesis
 * @throws {UsageError} if the user has selected a Terraform workspace
 * @throws {ExternalError} if Terraform is missing, fails or was interrupted
 */
export async function withTerraform<T>(
  cluster: AwsCluster,
  options: TerraformRunOptions,
  use: (terraform: Terraform, warnings: readonly string[]) => Promise<T>,
): Promise<T> {
  const workspace = process.env["TF_WORKSPACE"] ?? "";
  if (!["", "default"].includes(workspace))
    throw new UsageError(`TF_WORKSPACE is ${workspace}, but cdktf-etcd only uses the workspace "default"`, {
      remedy: "unset TF_WORKSPACE. For another environment, use a definition with another name",
    });
  const { verbose = false, signal, onLine } = options;
  const { synthesizeRun } = await import("../targets/synthesize.js");
  const target = new AwsTarget(cluster);
  const { folder, sharedFolder, warnings } = await synthesizeRun(cluster);
  try {
    const terraform = new Terraform({
      folder,
      env: {
        CLUSTER: definitionFile(options),
        TARGET: cluster.target,
        TF_WORKSPACE: "default",
        ...pluginCache(),
      },
      verbose,
      signal,
      onLine,
    });
    // All runs, and `cdktf`, use the same provider versions.
    const [lockFile, sharedLockFile] = [folder, sharedFolder].map((path) => join(path, LOCK_FILE)) as [
      string,
      string,
    ];
    if (existsSync(sharedLockFile)) copyFileSync(sharedLockFile, lockFile);
    await terraform.init();
    if (existsSync(lockFile)) {
      checkProviders(readFileSync(lockFile, "utf8"), target.state.name);
      mkdirSync(sharedFolder, { recursive: true });
      copyFileSync(lockFile, sharedLockFile);
    }
    return await use(terraform, warnings);
  } finally {
    // Terraform writes it if it cannot save the state, which is then the only record of the resources.
    if (existsSync(join(folder, "errored.tfstate")))
      onLine(
        `Terraform could not save its state. When the cause is fixed, run: terraform -chdir=${quoteForShell(folder)} state push errored.tfstate`,
      );
    else rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Initializes Terraform for a stack that the user's own app has synthesized.
 *
 * @throws {UsageError} if the folder does not contain one
 */
export async function withOwnStack<T>(
  folder: string,
  { verbose = false, signal, onLine }: TerraformRunOptions,
  use: (terraform: Terraform) => Promise<T>,
): Promise<T> {
  if (!["cdk.tf.json", "cdk.tf"].some((file) => existsSync(join(folder, file))))
    throw new UsageError(`--stack: ${folder} is not the folder of a synthesized stack`, {
      remedy: "run `npx cdktf synth`, and use --stack cdktf.out/stacks/NAME",
    });
  // Another run must not overwrite the plan that the user has confirmed.
  const runFolder = mkdtempSync(join(tmpdir(), "cdktf-etcd-run-"));
  try {
    const terraform = new Terraform({ folder, runFolder, env: pluginCache(), verbose, signal, onLine });
    await terraform.init();
    return await use(terraform);
  } finally {
    rmSync(runFolder, { recursive: true, force: true });
  }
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
