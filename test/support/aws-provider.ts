/** Finds or downloads the AWS provider, because most tests run Terraform without access to its registry. */
import { existsSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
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

/** Returns the folder with the provider's program: from a mirror on this machine, conda-forge, or the registry. */
export async function providerFolder(version: string): Promise<string> {
  const cached = join(defaultCacheDir(), "test", `provider-aws-${version}`);
  if (existsSync(cached)) return cached;
  // The search takes seconds, so the other processes of the run inherit its result.
  const variable = `CDKTF_ETCD_TEST_PROVIDER_${version.replaceAll(".", "_")}`;
  const found = (process.env[variable] ??= await search(version));
  if (found !== "") return found;
  await withScratchFolder(dirname(cached), "provider-download", async (scratch) => {
    const mirror = (await fromCondaForge(version, scratch)) ?? (await fromRegistry(version, scratch));
    await publishFolder(cached, (folder) => rename(join(mirror, pathInMirror(version)), folder));
  });
  return cached;
}

/** @returns "" if no mirror has the version */
async function search(version: string): Promise<string> {
  const ownProviders = ["(", "-path", "*/.terraform", "-o", "-path", "*/.unfinished-*", ")", "-prune"];
  const provider = ["-type", "d", "-path", `*/${pathInMirror(version)}`, "-print", "-quit"];
  // `find` fails if it cannot read a folder, but its output is still valid.
  const { stdout } = await runProgram("find", ["/", "-xdev", ...ownProviders, "-o", ...provider]);
  return stdout.trim();
}

/** @returns a mirror, or undefined without micromamba, or if conda-forge has no build for this machine */
async function fromCondaForge(version: string, scratch: string): Promise<string | undefined> {
  if (findOnPath("micromamba").length === 0) return undefined;
  const prefix = join(scratch, "conda");
  const provider = `terraform-provider-aws=${version}`;
  const create = ["create", "--yes", "--no-deps", "--prefix", prefix, "--channel=conda-forge", provider];
  const { failure, stderr } = await runProgram("micromamba", create, { timeoutMs: HANG_MS });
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
    throw new Error(`cannot download the AWS provider ${version}: ${failure}\n${stderr}`);
  return join(scratch, "providers");
}
