import { existsSync } from "node:fs";
import { mkdtemp, readdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { runProgram, type ProgramResult } from "../../lib/common/run-program";
import { defaultCacheDir, publishFolder } from "../../lib/downloads/cache";
import { Reaper } from "./reaper";

/** A diagnostic of `terraform validate -json`. */
export interface Diagnostic {
  readonly severity: "error" | "warning";
  readonly summary: string;
  readonly detail?: string;
  readonly address?: string;
}

const AWS_PROVIDER = "registry.terraform.io/hashicorp/aws";

/** The oldest version that the stacks support. It is downloaded if no provider is installed. */
const AWS_PROVIDER_VERSION = "5.100.0";

/** Starting the provider takes seconds, and much longer on a busy machine. */
export const TERRAFORM_TIMEOUT_MS = 300_000;

/** Time to download 150 MB. */
const DOWNLOAD_TIMEOUT_MS = 600_000;

/** Where Terraform runs, e.g. in a network namespace. */
export interface TerraformPlace {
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

/**
 * Runs Terraform with the AWS provider of a filesystem mirror on this machine, or else downloads the provider.
 */
export class Terraform {
  private constructor(
    /** Environment for `terraform` and `cdktf`. */
    readonly env: NodeJS.ProcessEnv,
    private readonly place: TerraformPlace | undefined,
    private readonly reaper: Reaper,
  ) {}

  /** @param place has no access to the provider registry, so the provider is downloaded first */
  static async create(place?: TerraformPlace): Promise<Terraform> {
    const folder = await mkdtemp(join(tmpdir(), "cdktf-etcd-terraform-"));
    const env: NodeJS.ProcessEnv = { ...(place?.env ?? process.env), CHECKPOINT_DISABLE: "1", CI: "1" };
    const mirror = place === undefined ? await findMirror() : await providerMirror();
    if (mirror !== undefined) {
      env["TF_CLI_CONFIG_FILE"] = join(folder, "mirror.tfrc");
      // Terraform links providers of a mirror, so it does not need a cache.
      delete env["TF_PLUGIN_CACHE_DIR"];
      env["CDKTF_DISABLE_PLUGIN_CACHE_ENV"] = "1";
      await writeFile(env["TF_CLI_CONFIG_FILE"], mirrorConfig(mirror));
    }
    return new Terraform(env, place, new Reaper(folder));
  }

  /** Validates the configuration in `dir`. */
  async validate(dir: string): Promise<Diagnostic[]> {
    if (!existsSync(join(dir, ".terraform.lock.hcl")))
      await this.run(dir, ["init", "-backend=false", "-input=false", "-no-color"]);
    const { stdout } = await this.run(dir, ["validate", "-json"], [0, 1]);
    return (JSON.parse(stdout) as { diagnostics: Diagnostic[] }).diagnostics;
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
      await runProgram(program, rest, { cwd: dir, env: this.env, timeoutMs: TERRAFORM_TIMEOUT_MS }),
    );
  }

  async remove(): Promise<void> {
    await this.reaper.reap();
  }
}

export interface TerraformResult {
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

/** The result of the search, for other processes of the run. Empty if no mirror was found. */
const MIRROR_VARIABLE = "CDKTF_ETCD_TEST_PROVIDER_MIRROR";

/** Finds a mirror with the AWS provider for this machine. The search takes seconds. */
async function findMirror(): Promise<string | undefined> {
  const mirror = (process.env[MIRROR_VARIABLE] ??= (await searchMirror()) ?? "");
  return mirror === "" ? undefined : mirror;
}

async function searchMirror(): Promise<string | undefined> {
  const ownProviders = ["(", "-path", "*/.terraform", "-o", "-path", "*/.unfinished-*", ")", "-prune"];
  const provider = ["-type", "d", "-path", `*/${AWS_PROVIDER}`, "-prune", "-print"];
  // `find` fails if it cannot read a folder, but its output is still valid.
  const { stdout } = await runProgram("find", ["/", "-xdev", ...ownProviders, "-o", ...provider]);
  for (const folder of stdout.split("\n").filter((line) => line !== "")) {
    const versions = await readdir(folder);
    if (versions.some((version) => existsSync(join(folder, version, platform()))))
      return dirname(dirname(dirname(folder)));
  }
  return undefined;
}

/** Returns a folder with the AWS provider, for tests without access to the registry. */
export async function providerMirror(): Promise<string> {
  return (await findMirror()) ?? (await fetchMirror());
}

/**
 * Downloads the provider to the cache. Uses `terraform init` instead of `terraform providers mirror`, whose archives
 * would be unpacked to each folder (700 MB).
 */
async function fetchMirror(): Promise<string> {
  const target = join(defaultCacheDir(), "test", "providers");
  await publishFolder(target, async (folder) => {
    const aws = { source: "hashicorp/aws", version: AWS_PROVIDER_VERSION };
    const file = join(folder, "versions.tf.json");
    await writeFile(file, JSON.stringify({ terraform: { required_providers: { aws } } }));
    const env = { ...process.env, CHECKPOINT_DISABLE: "1", TF_DATA_DIR: folder };
    const options = { cwd: folder, env, timeoutMs: DOWNLOAD_TIMEOUT_MS };
    const args = ["init", "-backend=false", "-input=false", "-no-color"];
    checked(args, [0], await runProgram(terraformBinary(), args, options));
  });
  return join(target, "providers");
}

/** The platform in Terraform's format, e.g. `linux_amd64`. */
function platform(): string {
  const architectures: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64" };
  return `${process.platform}_${architectures[process.arch] ?? process.arch}`;
}

function mirrorConfig(root: string): string {
  return `disable_checkpoint = true
provider_installation {
  filesystem_mirror {
    path    = ${JSON.stringify(root)}
    include = ["registry.terraform.io/hashicorp/aws"]
  }
  direct {
    exclude = ["registry.terraform.io/hashicorp/aws"]
  }
}
`;
}
