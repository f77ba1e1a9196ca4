/** Downloads the AWS provider, because most tests run Terraform without access to its registry. */
import { existsSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { defaultCacheDir, publishFolder, withScratchFolder } from "../../lib/binaries/cache";
import { findOnPath, runProgram } from "../../lib/common/run-program";
import { terraformBinary } from "../../lib/terraform/terraform-binary";
import { HANG_MS } from "./timeouts";

export const AWS_PROVIDER = "registry.terraform.io/hashicorp/aws";

/** The tests deploy with this version. */
export const PROVIDER_VERSION = "6.46.0";

/** The oldest version that the stacks support. One test upgrades from it. */
export const OLDEST_PROVIDER_VERSION = "5.100.0";

/** The folder of a version in a filesystem mirror, relative to the mirror. */
export function pathInMirror(version: string): string {
  const architectures: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64" };
  return join(AWS_PROVIDER, version, `${process.platform}_${architectures[process.arch] ?? process.arch}`);
}

/** A filesystem mirror with Terraform's unpacked layout. The disk is never searched, because root runs the provider. */
export const MIRROR_VARIABLE = "CDKTF_ETCD_TEST_PROVIDER_MIRROR";

/** Returns the folder with the provider's program: from {@link MIRROR_VARIABLE}, conda-forge, or the registry. */
export async function providerFolder(version: string): Promise<string> {
  const given = process.env[MIRROR_VARIABLE];
  if (given && existsSync(join(given, pathInMirror(version)))) return resolve(given, pathInMirror(version));

  const cached = join(defaultCacheDir(), "test", `provider-aws-${version}`);
  if (existsSync(cached)) return cached;

  await withScratchFolder(dirname(cached), "provider-download", async (scratch) => {
    const mirror = (await fromCondaForge(version, scratch)) ?? (await fromRegistry(version, scratch));
    await publishFolder(cached, (folder) => rename(join(mirror, pathInMirror(version)), folder));
  });
  return cached;
}

/** @returns a mirror, or undefined without micromamba, or if conda-forge has no build for this machine */
async function fromCondaForge(version: string, scratch: string): Promise<string | undefined> {
  if (findOnPath("micromamba").length === 0) return undefined;
  const prefix = join(scratch, "conda");
  const provider = `terraform-provider-aws=${version}`;
  const create = ["create", "--yes", "--no-deps", "--prefix", prefix, "--channel=conda-forge", provider];
  // micromamba would keep a second copy of the provider in the home folder.
  const env = { ...process.env, CONDA_PKGS_DIRS: join(scratch, "packages") };
  const { failure, stderr } = await runProgram("micromamba", create, { env, timeoutMs: HANG_MS });
  if (failure === undefined) return join(prefix, "plugins");
  console.warn(`micromamba cannot install ${provider}, trying Terraform's registry: ${failure}\n${stderr}`);
  return undefined;
}

/** Uses `terraform init`, because `terraform providers mirror` does not unpack the provider. */
async function fromRegistry(version: string, scratch: string): Promise<string> {
  const terraform = { required_providers: { aws: { source: AWS_PROVIDER, version } } };
  await writeFile(join(scratch, "versions.tf.json"), JSON.stringify({ terraform }));
  const env = { ...process.env, CHECKPOINT_DISABLE: "1", TF_DATA_DIR: scratch };
  const options = { cwd: scratch, env, timeoutMs: HANG_MS };
  const args = ["init", "-backend=false", "-input=false", "-no-color"];
  const { failure, stderr } = await runProgram(terraformBinary(), args, options);
  if (failure !== undefined)
    throw new Error(`cannot download the AWS provider ${version}:\n${stderr.trim() || failure}`);
  return join(scratch, "providers");
}
