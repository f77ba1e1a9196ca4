import { existsSync, readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { AwsState } from "../cluster/cluster";
import { CLUSTER_OUTPUT } from "../cluster/outputs";
import { ExternalError } from "../common/errors";
import { isJson, parseJson } from "../common/parse-json";
import { pollUntil } from "../common/poll";
import { runProgram, type ProgramResult } from "../common/run-program";
import { failureAdvice } from "./failure-advice";
import { terraformBinary } from "./terraform-binary";

/** Where Terraform stores the state of a stack. */
export interface StateLocation {
  /** Path or S3 URL, for messages. */
  readonly name: string;
  /** Whether reading it needs the network and credentials. */
  readonly isRemote: boolean;
  /**
   * Reads the stack's output {@link CLUSTER_OUTPUT}; undefined if nothing is deployed.
   *
   * @throws {ExternalError} if the state cannot be read
   */
  readOutput(): Promise<unknown>;
}

/** In a state file, and from `terraform output`: https://developer.hashicorp.com/terraform/internals/json-format */
type Outputs = Readonly<Record<string, { readonly value?: unknown } | undefined>>;

/**
 * Terraform does not replace the file atomically, so a command that runs during a deploy may read an incomplete state.
 */
const WRITE_TIMEOUT_MS = 2000;

/** If S3 does not respond, Terraform retries for minutes. */
const REMOTE_TIMEOUT_MS = 60_000;

export function stateInFile(file: string): StateLocation {
  return {
    name: file,
    isRemote: false,
    readOutput: async () => (await readStateFile(file))?.outputs?.[CLUSTER_OUTPUT]?.value,
  };
}

/**
 * @returns undefined if the file does not exist
 * @throws {ExternalError} if it cannot be read
 */
async function readStateFile(file: string): Promise<{ readonly outputs?: Outputs } | undefined> {
  let text = "";
  const isComplete = (): boolean => {
    text = existsSync(file) ? readText(file) : "null";
    return isJson(text);
  };
  await pollUntil(isComplete, { timeoutMs: WRITE_TIMEOUT_MS, intervalMs: 50 });
  const remedy = `to restore the state before the last change, use ${file}.backup`;
  return parseJson(text, `the Terraform state ${file}`, remedy) ?? undefined;
}

function readText(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    throw new ExternalError(
      `cannot read the Terraform state ${file}: ${error instanceof Error ? error.message : String(error)}`,
      { remedy: "check that it is a regular file, and that you can read it", cause: error },
    );
  }
}

/**
 * Parses what `terraform output -json` prints.
 *
 * @throws {ExternalError} if it is not JSON
 */
export function parseOutputJson(text: string, origin: string, remedy: string): unknown {
  // OpenTofu prints warnings before the JSON.
  return parseJson(text.slice(Math.max(0, text.search(/^\{/m))), origin, remedy);
}

/**
 * A state in S3. Terraform reads it, so that the same credentials are used as for deploys. It runs in a folder that
 * only has the backend configuration, so this also works in a new checkout, without a synthesized stack and providers.
 */
export function stateInBucket({ bucket, key, region }: AwsState): StateLocation {
  const name = `s3://${bucket}/${key}`;
  return { name, isRemote: true, readOutput };

  async function readOutput(): Promise<unknown> {
    const folder = await mkdtemp(join(tmpdir(), "cdktf-etcd-state-"));
    try {
      const backend = { terraform: { backend: { s3: { bucket, key, region } } } };
      await writeFile(join(folder, "main.tf.json"), JSON.stringify(backend));
      await terraform(folder, "init", "-input=false");
      const { stdout } = await terraform(folder, "output", "-json");
      const origin = `Terraform's output of ${name}`;
      const outputs = parseOutputJson(stdout, origin, "run the same command again") as Outputs;
      return outputs[CLUSTER_OUTPUT]?.value;
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  async function terraform(folder: string, ...args: string[]): Promise<ProgramResult> {
    const env = {
      ...process.env,
      TF_DATA_DIR: join(folder, ".terraform"),
      TF_WORKSPACE: "default",
      CHECKPOINT_DISABLE: "1",
    };
    const options = { cwd: folder, env, timeoutMs: REMOTE_TIMEOUT_MS };
    const result = await runProgram(terraformBinary(), [...args, "-no-color"], options);
    if (result.failure === undefined) return result;
    throw new ExternalError(
      `cannot read the Terraform state ${name}:\n${result.stderr.trim() || result.failure}`,
      {
        remedy:
          failureAdvice(result.stderr) ??
          "check your AWS credentials, and the bucket, key and region of aws.state in the definition",
      },
    );
  }
}
