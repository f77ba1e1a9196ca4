import { existsSync, readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import type { AwsState } from "../cluster/cluster";
import { CLUSTER_OUTPUT } from "../cluster/outputs";
import { ExternalError } from "../common/errors";
import { quoteForShell, reasonOf } from "../common/messages";
import { tryParseJson, parseJson } from "../common/parse-json";
import { pollUntil } from "../common/poll";
import { runProgram } from "../common/run-program";
import { failureAdvice } from "./failure-advice";
import { terraformBinary } from "./terraform-binary";

/** Where a cluster's deployment state is stored, such as a Terraform state file, with methods to read it. */
export interface StateLocation {
  /** The state's location as shown in messages, such as a file path or an S3 URL. */
  readonly name: string;
  /** Whether reading the state needs the network and credentials. */
  readonly isRemote: boolean;
  /**
   * Reads the JSON that describes the deployed cluster, such as its members; undefined if nothing is deployed.
   *
   * @throws {ExternalError} if the state cannot be read
   */
  readOutput(): Promise<unknown>;
  /** Reads all resources in the Terraform state. Absent for clusters that are deployed without a Terraform state. */
  readResources?(): Promise<readonly StateResource[]>;
}

/** A resource or data source in a state file. */
export interface StateResource extends Readonly<Record<"mode" | "type" | "name", string>> {
  readonly instances: readonly { readonly attributes?: { readonly bucket?: string } }[];
}

/** The fields that are read from a Terraform state; null if the state does not exist. */
type State = { readonly outputs?: Outputs; readonly resources?: readonly StateResource[] } | null;

/**
 * A stack's outputs by name, as in a state file and in `terraform output -json`:
 * https://developer.hashicorp.com/terraform/internals/json-format
 */
export type Outputs = Readonly<Record<string, { readonly value?: unknown } | undefined>>;

/**
 * How long to retry reading a state file that is not valid JSON. Terraform does not write the file atomically, so it
 * can be incomplete during a deploy.
 */
const WRITE_TIMEOUT_MS = 2000;

/** Timeout for reading a remote state. Without it, Terraform would retry for minutes if S3 does not respond. */
const REMOTE_TIMEOUT_MS = 60_000;

const clusterOutput = (outputs: Outputs): unknown => outputs[CLUSTER_OUTPUT]?.value;

function readersOf(read: () => Promise<State>, select = clusterOutput) {
  return {
    readOutput: async () => select((await read())?.outputs ?? {}),
    readResources: async () => (await read())?.resources ?? [],
  };
}

export function stateInFile(file: string, select = clusterOutput): StateLocation {
  return { name: file, isRemote: false, ...readersOf(() => readStateFile(file), select) };
}

/**
 * Reads a state file, and waits briefly if Terraform is still writing it.
 *
 * @throws {ExternalError} if it cannot be read
 */
async function readStateFile(file: string): Promise<State> {
  let text = "";
  const isComplete = (): boolean => {
    text = existsSync(file) ? readText(file) : "null";
    return tryParseJson(text) !== undefined;
  };
  await pollUntil(isComplete, { timeoutMs: WRITE_TIMEOUT_MS, intervalMs: 50 });

  const remedy = `to restore the state before the last change, use ${file}.backup`;
  return parseJson(text, `the Terraform state ${file}`, remedy) as State;
}

function readText(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    throw new ExternalError(`cannot read the Terraform state ${file}: ${reasonOf(error)}`, {
      remedy: "check that it is a regular file, and that you can read it",
      cause: error,
    });
  }
}

/**
 * Parses what `terraform output -json` or `terraform state pull` prints.
 *
 * @throws {ExternalError} if it is not JSON
 */
export function parseOutputJson(text: string, origin: string, remedy: string): unknown {
  // OpenTofu prints warnings before the JSON.
  return parseJson(text.slice(Math.max(0, text.search(/^\{/m))), origin, remedy);
}

/**
 * Returns a reader for a Terraform state in S3. It runs `terraform state pull`, so that it uses the same credentials as
 * a deploy.
 */
export function stateInBucket({ bucket, key, region }: AwsState): StateLocation {
  const name = `s3://${bucket}/${key}`;
  const remedy = "check your AWS credentials, and the bucket, key and region of aws.state in the definition";
  return { name, isRemote: true, ...readersOf(read) };

  async function read(): Promise<State> {
    // This folder holds only the backend configuration, so no synthesized stack or provider is needed.
    const folder = await mkdtemp(join(tmpdir(), "cdktf-etcd-state-"));
    try {
      const backend = { terraform: { backend: { s3: { bucket, key, region } } } };
      await writeFile(join(folder, "main.tf.json"), JSON.stringify(backend));
      const env = { TF_DATA_DIR: join(folder, ".terraform"), TF_WORKSPACE: "default" };
      await terraform({ name, remedy, folder, env }, "init", "-input=false");
      return await readWithTerraform({ name, remedy, folder, env });
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }
}

/**
 * Returns a reader for the Terraform state of a user's own CDKTF stack, in any backend and workspace.
 *
 * @param folder the folder of the synthesized stack
 * @param select picks the output that describes the etcd cluster from all outputs of the stack
 */
export function stateOfStack(folder: string, select: typeof clusterOutput): StateLocation {
  const file = localStateFile(folder);
  if (file !== undefined) return stateInFile(file, select);

  const remedy = `check your credentials, and run \`terraform -chdir=${quoteForShell(folder)} init\``;
  const source = { name: `of ${folder}`, remedy, folder, env: {} };
  const read = (): Promise<State> =>
    readWithTerraform(source).catch(async () => {
      // In a new checkout, the backend is not initialized.
      await terraform(source, "init", "-input=false");
      return readWithTerraform(source);
    });
  return { name: `outputs in ${folder}`, isRemote: true, ...readersOf(read, select) };
}

/**
 * Returns the path of a synthesized stack's local state file, which can be read without Terraform or providers. Returns
 * undefined if the stack configures no local path, uses workspaces, or has not been synthesized.
 */
function localStateFile(folder: string): string | undefined {
  const configuration = join(folder, "cdk.tf.json");
  const hasWorkspaces = process.env["TF_WORKSPACE"] || existsSync(join(folder, ".terraform", "environment"));
  if (hasWorkspaces || !existsSync(configuration)) return undefined;

  const json = parseJson(readText(configuration), configuration, "run `npx cdktf synth`") as {
    terraform?: { backend?: { local?: { path?: string } } };
  } | null;
  const path = json?.terraform?.backend?.local?.path;
  return path === undefined ? undefined : relative(".", resolve(folder, path));
}

interface StateSource {
  readonly name: string;
  /** The advice to show if reading the state fails, unless there is specific advice for Terraform's error. */
  readonly remedy: string;
  readonly folder: string;
  readonly env: NodeJS.ProcessEnv;
}

async function readWithTerraform(source: StateSource): Promise<State> {
  const stdout = await terraform(source, "state", "pull");
  // Without a state, there is no output, except for warnings of OpenTofu.
  if (!stdout.includes("{")) return null;

  const origin = `Terraform's output of ${source.name}`;
  return parseOutputJson(stdout, origin, "run the same command again") as State;
}

async function terraform({ name, remedy, folder, env }: StateSource, ...args: string[]): Promise<string> {
  const result = await runProgram(terraformBinary(), [...args, "-no-color"], {
    cwd: folder,
    env: { ...process.env, ...env, CHECKPOINT_DISABLE: "1" },
    timeoutMs: REMOTE_TIMEOUT_MS,
  });
  if (result.failure === undefined) return result.stdout;

  const reason = result.stderr.trim() || result.failure;
  throw new ExternalError(`cannot read the Terraform state ${name}:\n${reason}`, {
    remedy: failureAdvice(result.stderr) ?? remedy,
  });
}
