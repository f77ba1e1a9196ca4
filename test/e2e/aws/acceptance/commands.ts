import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { AwsCluster } from "../../../../lib/cluster/cluster";
import { ExternalError, tryOrUndefined } from "../../../../lib/common/errors";
import { packageRoot } from "../../../../lib/common/package-root";
import { printLine } from "../../../../lib/common/print";
import { programEntry } from "../../../../lib/common/program-entry";
import { lastScreen, type Shell } from "../../../support/aws/shared-steps";
import { startCaptured, type CliResult } from "../../../support/captured-program";

const CDKTF = join(packageRoot(), "node_modules", ".bin", "cdktf");

/** Only for a command that hangs: Terraform and cdktf-etcd have shorter limits of their own. */
const COMMAND_TIMEOUT_MS = 90 * 60_000;

export interface Place {
  readonly cluster: AwsCluster;
  readonly account: string;
  /** Absolute path of the definition. */
  readonly file: string;
  /** Folder for the log and the consoles, which outlives the project's folder. */
  readonly results: string;
}

/** Runs the AWS CLI in its own process group, which Ctrl-C does not reach, and parses its output. */
export async function awsJson<T>(
  region: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<T> {
  const words = ["aws", ...args, "--region", region, "--output", "json"];
  const { code, stdout, stderr } = await startCaptured(words, { cwd: "/", env }, COMMAND_TIMEOUT_MS).result;
  if (code !== 0) throw new ExternalError(`aws ${args.slice(0, 2).join(" ")} failed: ${stderr.trim()}`);
  return JSON.parse(stdout.trim() || "null") as T;
}

/** Runs commands for one cluster in the current folder. Lines are split at spaces, without a shell. */
export class Commands implements Shell {
  /** @param environment returns the variables for the next command, with current credentials */
  constructor(
    readonly place: Place,
    readonly environment: () => Promise<NodeJS.ProcessEnv>,
    readonly signal = new AbortController().signal,
  ) {}

  async aws<T>(line: string, ...more: readonly string[]): Promise<T> {
    this.signal.throwIfAborted();
    return awsJson(this.place.cluster.aws.region, [...line.split(" "), ...more], await this.environment());
  }

  async succeeds(line: string, stream: "output" | "stdout" = "output"): Promise<string> {
    const result = await this.run(line);
    if (result.code === 0) return result[stream];
    throw new ExternalError(`${line} failed:\n${lastScreen(result.output)}`);
  }

  /**
   * Ctrl-C does not reach the command. An interrupted Terraform cancels its requests, but AWS may still create their
   * resources. These are then missing from the state, and a single subnet keeps `down` from deleting the VPC.
   *
   * @throws the signal's reason, but only after the command has finished
   */
  async run(line: string): Promise<CliResult> {
    const words = this.wordsOf(line);
    const isCdktf = words.includes(CDKTF);
    // The CDKTF app has no options.
    const env = {
      ...(await this.environment()),
      ...(isCdktf && { CDKTF_ETCD_CLUSTER: this.place.file }),
    };
    this.signal.throwIfAborted();
    const log = (text: string): void =>
      tryOrUndefined(() => appendFileSync(join(this.place.results, "commands.log"), text));
    printLine(`  $ ${line}`);
    log(`\n${new Date().toISOString()} $ ${words.join(" ")}\n`);
    const { child, result } = startCaptured(words, { cwd: ".", env }, COMMAND_TIMEOUT_MS);
    for (const stream of [child.stdout, child.stderr]) stream?.on("data", log);
    const ended = await result;
    this.signal.throwIfAborted();
    return { ...ended, output: stripVTControlCharacters(ended.output) };
  }

  /** The program and arguments for a line. Each command of cdktf-etcd gets `--cluster`. */
  wordsOf(line: string): string[] {
    const [program = "", ...args] = line.split(/ +/);
    if (program === "npx") return [process.execPath, CDKTF, ...args.slice(1)];
    if (program !== "cdktf-etcd") return [program, ...args];
    const position = args[0] === "etcdctl" ? 1 : args.length;
    const selected = args.toSpliced(position, 0, "--cluster", this.place.file);
    return [process.execPath, ...programEntry("cdktf-etcd"), ...selected];
  }
}
