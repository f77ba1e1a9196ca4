import { existsSync, readdirSync } from "node:fs";
import { mkdir, rm, symlink } from "node:fs/promises";
import { join, relative } from "node:path";
import { quoteForShell } from "../../../lib/common/messages";
import { TIMEOUT_VARIABLE } from "../../../lib/terraform/deploy-variables";
import { installPackage } from "../built-package";
import { APP, CDKTF, CLI, CliProject, type CliResult, type RunningCli } from "../cli";
import { NetworkNamespace } from "../network/network-namespace";
import { Terraform } from "../terraform";
import { STEP_MS } from "../timeouts";
import { readBack, type AwsState } from "./aws-state";
import { Emulator } from "./emulator";

/** High, because the provider mostly waits for responses. */
const PARALLELISM = 30;
export const PARALLEL = { TF_CLI_ARGS_apply: `-parallelism=${PARALLELISM}` } as const;

/** Options that make `cdktf deploy` run without confirmation and without access to the provider registry. */
export const DEPLOY_OPTIONS = [
  "--auto-approve",
  "--skip-provider-lock",
  "--terraform-parallelism",
  `${PARALLELISM}`,
] as const;

/** The check at the end of a deploy does not have to wait, because no instance boots. */
export const SHORT_CHECK = { [TIMEOUT_VARIABLE]: "5s" } as const;

interface AwsProjectOptions {
  /** Content of `cluster.yaml`. */
  readonly definition: string;
  /** Must equal `aws.region` in the definition. */
  readonly region: string;
  /** Key of a tag that the emulator requires on new resources. @default - none */
  readonly requiredTag?: string;
}

/**
 * A temporary project folder whose commands use the emulator instead of AWS. They run in a network namespace, because
 * the members' addresses may exist in the real network.
 */
export class AwsProject {
  private constructor(
    private readonly project: CliProject,
    readonly namespace: NetworkNamespace,
    readonly emulator: Emulator,
    readonly terraform: Terraform,
  ) {}

  /** The caller must dispose of the project, even if a test fails. */
  static async create({ definition, region, requiredTag }: AwsProjectOptions): Promise<AwsProject> {
    const project = await CliProject.createKept();
    await project.write("cluster.yaml", definition);
    await project.write("cdktf.json", cdktfJson(project.folder));
    const namespace = await NetworkNamespace.create();
    try {
      const emulator = await Emulator.start(namespace, region, [
        "--require-encryption",
        ...(requiredTag === undefined ? [] : [`--require-tag=${requiredTag}`]),
      ]);
      const terraform = await Terraform.create({
        env: emulator.providerEnv(),
        command: (words, folder) => namespace.command(words, folder),
      });
      return new AwsProject(project, namespace, emulator, terraform);
    } catch (error) {
      await namespace.remove();
      await project.dispose();
      throw error;
    }
  }

  get folder(): string {
    return this.project.folder;
  }

  /** Folder of the synthesized stack. */
  get stackFolder(): string {
    const stacks = join(this.folder, "cdktf.out", "stacks");
    const [stack, ...others] = readdirSync(stacks);
    if (stack === undefined || others.length > 0)
      throw new Error(`${stacks} does not hold exactly one stack`);
    return join(stacks, stack);
  }

  write(file: string, text: string | Buffer): Promise<void> {
    return this.project.write(file, text);
  }

  /** Runs a command of `cdktf-etcd`. */
  run(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<CliResult> {
    return this.runProgram([process.execPath, ...CLI, ...args], env);
  }

  /**
   * Synthesizes the stack as `cdktf synth` does, but without the seconds that CDKTF's CLI takes, and initializes it.
   *
   * @returns its folder, for `terraform`
   */
  async synth(): Promise<string> {
    const { code, output } = await this.runProgram([process.execPath, ...APP], {});
    if (code !== 0) throw new Error(output);
    const folder = this.stackFolder;
    if (!existsSync(join(folder, ".terraform"))) await this.terraform.run(folder, ["init", "-input=false"]);
    return folder;
  }

  /** Runs a shell command. `npx cdktf` runs the CDKTF CLI of this checkout. */
  async shell(line: string, env: NodeJS.ProcessEnv = {}): Promise<CliResult> {
    const bin = join(this.folder, "node_modules", ".bin");
    await mkdir(bin, { recursive: true });
    if (!existsSync(join(bin, "cdktf"))) await symlink(CDKTF, join(bin, "cdktf"));
    return this.runProgram(["/bin/sh", "-c", line], env);
  }

  /** @param timeout for the check at the end */
  deploy(timeout: string = SHORT_CHECK[TIMEOUT_VARIABLE]): Promise<CliResult> {
    return this.run(["up", "--yes", "--timeout", timeout], PARALLEL);
  }

  destroy(env: NodeJS.ProcessEnv = {}): Promise<CliResult> {
    return this.run(["down", "--yes", "--delete-backups"], { ...PARALLEL, ...env });
  }

  readBack(): Promise<AwsState> {
    return readBack(this.emulator);
  }

  async dispose(): Promise<void> {
    await this.namespace.remove();
    await this.terraform.remove();
    await this.project.dispose();
  }

  private runProgram(words: readonly string[], env: NodeJS.ProcessEnv): Promise<CliResult> {
    return this.start(words, env).result;
  }

  /** Starts a program with access to the emulator, in its own process group. */
  start(words: readonly string[], env: NodeJS.ProcessEnv): RunningCli {
    const command = this.namespace.command(words, this.folder);
    // Only the variables that differ from this process's environment.
    const names = new Set([...Object.keys(process.env), ...Object.keys(this.terraform.env)]);
    const changes = [...names]
      .filter((name) => this.terraform.env[name] !== process.env[name])
      .map((name) => [name, this.terraform.env[name]] as const);
    return this.project.startProgram(command, {
      env: { ...Object.fromEntries(changes), ...env },
      timeoutMs: STEP_MS,
    });
  }
}

/** Replaces `cluster.yaml` with the packed tarball, and with an app in `main.js`, which the caller writes. */
export async function useOwnStack(project: AwsProject): Promise<void> {
  await rm(join(project.folder, "cluster.yaml"));
  await installPackage(project.folder);
  await project.write("cdktf.json", cdktfJson(project.folder, [join(project.folder, "main.js")]));
}

/** The text of a project's `cdktf.json`, whose app is Node with these files as its arguments. */
export function cdktfJson(folder: string, files: readonly string[] = APP): string {
  const app = ["node", ...files.map((path) => quoteForShell(relative(folder, path)))].join(" ");
  return JSON.stringify({ language: "typescript", app, projectId: "aws", sendCrashReports: "false" });
}
