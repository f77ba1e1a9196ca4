import { existsSync } from "node:fs";
import { mkdir, readdir, symlink, writeFile } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { quoteForShell } from "../../lib/common/messages";
import { runProgram, type ProgramResult } from "../../lib/common/run-program";
import { AWS_PROVIDER, pathInMirror, PROVIDER_VERSION, providerFolder } from "./aws-provider";
import { Reaper } from "./reaper";
import { temporaryFolder } from "./temporary-folder";
import { SLOW_MS } from "./timeouts";

/** A diagnostic of `terraform validate -json`. */
interface Diagnostic {
  readonly severity: "error" | "warning";
  readonly summary: string;
  readonly detail?: string;
  readonly address?: string;
}

/** The one warning that our stacks always cause, see "Versions of the AWS provider" in docs/aws.md. */
export const isKnownWarning = ({ detail = "" }: Pick<Diagnostic, "detail">): boolean =>
  detail.startsWith("network_interface is deprecated.");

const CONFIG_FILE = "mirror.tfrc";

/**
 * The AWS provider's switch for its own tests. In a release, it only removes the pauses between polls, which take a
 * minute for each replaced instance: https://hashicorp.github.io/terraform-provider-aws/go-vcr/
 */
const NO_WAITS = { VCR_MODE: "REPLAY_ONLY", VCR_PATH: "/nonexistent" } as const;

/**
 * By default, the provider sends all its logs, and Terraform parses and drops them. That is a tenth of a plan:
 * https://developer.hashicorp.com/terraform/plugin/log/managing
 */
const NO_LOGS = { TF_LOG_SDK: "off", TF_LOG_PROVIDER_AWS: "off" } as const;

/** Where Terraform runs, e.g. in a network namespace. */
interface TerraformPlace {
  /** The complete environment. */
  readonly env: NodeJS.ProcessEnv;
  /** Wraps a command, so that it runs there. */
  command(words: readonly string[], folder: string): readonly [string, ...string[]];
}

/** Path of `terraform` or `tofu`. */
export function terraformBinary(): string {
  const folders = (process.env["PATH"] ?? "").split(delimiter).filter((folder) => folder !== "");
  const found = ["terraform", "tofu"]
    .flatMap((name) => folders.map((folder) => join(folder, name)))
    .find((path) => existsSync(path));
  if (found === undefined)
    throw new Error("terraform or tofu not found in PATH: https://developer.hashicorp.com/terraform/install");
  return found;
}

/**
 * Creates a program that prints a warning like OpenTofu 1.12, and then runs Terraform. Building OpenTofu would take
 * minutes.
 */
export async function openTofuWithWarning(folder: string): Promise<string> {
  const program = join(folder, "tofu");
  const warning = [
    "╷",
    "│ Warning: Unable to open CLI configuration file",
    "│ ",
    '│ The CLI configuration file at "/missing.tfrc" does not exist.',
    "╵",
  ];
  const lines = ["#!/bin/sh", "cat <<'END'", "", ...warning, "END", `exec '${terraformBinary()}' "$@"`, ""];
  await writeFile(program, lines.join("\n"), { mode: 0o755 });
  return program;
}

/** Runs Terraform with one version of the AWS provider, without access to the registry. */
export class Terraform {
  private constructor(
    /** Environment for `terraform` and `cdktf`. */
    readonly env: NodeJS.ProcessEnv,
    private readonly place: TerraformPlace | undefined,
    private readonly folder: string,
    private readonly reaper: Reaper,
  ) {}

  static async create(place?: TerraformPlace): Promise<Terraform> {
    const folder = temporaryFolder("terraform");
    const env: NodeJS.ProcessEnv = {
      ...NO_LOGS,
      ...(place?.env ?? process.env),
      ...NO_WAITS,
      CHECKPOINT_DISABLE: "1",
      CI: "1",
    };
    env["TF_CLI_CONFIG_FILE"] = join(folder, CONFIG_FILE);
    // Terraform links providers of a mirror, so it does not need a cache.
    delete env["TF_PLUGIN_CACHE_DIR"];
    env["CDKTF_DISABLE_PLUGIN_CACHE_ENV"] = "1";
    // Terraform and the provider need a sixth less processor time with fewer garbage collections.
    env["GOGC"] = "400";
    const terraform = new Terraform(env, place, folder, new Reaper(folder));
    await terraform.offerProvider(PROVIDER_VERSION);
    return terraform;
  }

  /** From now on, `terraform init` finds only this version of the AWS provider. */
  async offerProvider(version: string): Promise<void> {
    const mirror = temporaryFolder("mirror", this.folder);
    const link = join(mirror, pathInMirror(version));
    await mkdir(dirname(link), { recursive: true });
    // Each command of Terraform computes the checksum of the provider's folder, which takes over a second for 1.3 GB.
    const [real, launcher] = [await providerFolder(version), temporaryFolder("launcher", this.folder)];
    const program = (await readdir(real)).find((name) => name.startsWith("terraform-provider-aws"))!;
    await writeFile(join(launcher, program), `#!/bin/sh\nexec ${quoteForShell(join(real, program))} "$@"\n`, {
      mode: 0o755,
    });
    await symlink(launcher, link);
    await writeFile(join(this.folder, CONFIG_FILE), mirrorConfig(mirror));
  }

  /** In commands that start during the action, the provider pauses between polls as it does for users. */
  async withRealWaits<Result>(action: () => Promise<Result>): Promise<Result> {
    Object.assign(this.env, { VCR_MODE: "", VCR_PATH: "" });
    try {
      return await action();
    } finally {
      Object.assign(this.env, NO_WAITS);
    }
  }

  /** Validates the configuration in `dir`. */
  async validate(dir: string): Promise<Diagnostic[]> {
    if (!existsSync(join(dir, ".terraform.lock.hcl")))
      await this.run(dir, ["init", "-backend=false", "-input=false", "-no-color"]);
    const { stdout } = await this.run(dir, ["validate", "-json"], [0, 1]);
    const { diagnostics } = JSON.parse(stdout) as { diagnostics: Diagnostic[] };
    return diagnostics.filter((diagnostic) => !isKnownWarning(diagnostic));
  }

  /** @throws Error with Terraform's output for unexpected exit codes */
  async run(
    dir: string,
    args: readonly string[],
    exitCodes: readonly number[] = [0],
  ): Promise<TerraformResult> {
    const words = [terraformBinary(), ...args] as const;
    const [program, ...rest] = this.place?.command(words, dir) ?? words;
    return checked(
      args,
      exitCodes,
      await runProgram(program, rest, { cwd: dir, env: this.env, timeoutMs: SLOW_MS }),
    );
  }

  async remove(): Promise<void> {
    await this.reaper.reap();
  }
}

interface TerraformResult {
  readonly stdout: string;
  readonly exitCode: number;
}

function checked(
  args: readonly string[],
  exitCodes: readonly number[],
  { stdout, stderr, exitCode }: ProgramResult,
): TerraformResult {
  if (exitCode === undefined || !exitCodes.includes(exitCode)) {
    throw new Error(`terraform ${args.join(" ")} exited with ${String(exitCode)}:\n${stdout}\n${stderr}`);
  }
  return { stdout, exitCode };
}

function mirrorConfig(root: string): string {
  return `disable_checkpoint = true
provider_installation {
  filesystem_mirror {
    path    = ${JSON.stringify(root)}
    include = ["${AWS_PROVIDER}"]
  }
  direct {
    exclude = ["${AWS_PROVIDER}"]
  }
}
`;
}
