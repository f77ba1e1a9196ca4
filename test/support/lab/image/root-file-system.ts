import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rename, rm, stat, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { defaultCacheDir } from "../../../../lib/binaries/cache";
import {
  distributionCodename,
  formatSources,
  readAptSources,
  sourceForSuite,
} from "../../../../lib/binaries/debian/apt-sources";
import { packageRoot } from "../../../../lib/common/package-root";
import { runProgram } from "../../../../lib/common/run-program";
import { CHANGES, type ImageChange } from "./changes";
import { withFileLock } from "./file-lock";
import { MMDEBSTRAP_OPTIONS, SUITE } from "./recipe";
import { ensureHostPackages } from "./requirements";

interface Recipe {
  /** Name in the cache. @default - the suite */
  readonly name?: string;
  readonly suite: string;
  /** Files in this folder that determine the image. If one changes, a new image is built. */
  readonly files: readonly string[];
  /** Arguments of mmdebstrap(1) besides target and mirror. */
  readonly options: readonly string[];
  readonly changes: readonly ImageChange[];
}

const DEBIAN_13: Recipe = {
  suite: SUITE,
  files: ["changes.ts", "recipe.ts"],
  options: MMDEBSTRAP_OPTIONS,
  changes: CHANGES,
};

const BUILD_TIMEOUT_MS = 20 * 60 * 1000;
/** Old images are kept for a while, because another checkout may be using them. */
const MAX_UNUSED_MS = 24 * 60 * 60 * 1000;

/**
 * The root file system of the test machines, by default Debian 13 as on EC2. It is read-only; each machine has its own
 * overlay. Built once per machine and recipe. Needs root.
 * @returns its folder
 * @throws Error with mmdebstrap's output if it cannot be built
 */
export async function rootFileSystem(recipe = DEBIAN_13): Promise<string> {
  const cacheFolder = join(defaultCacheDir(), "test", "machines");
  const prefix = recipe.name ?? recipe.suite;
  const name = `${prefix}-${await recipeHash(recipe)}`;
  const image = join(cacheFolder, name);
  if (!existsSync(image)) {
    await withFileLock(join(cacheFolder, `${prefix}.lock`), async () => {
      if (!existsSync(image)) await build(recipe, image, join(cacheFolder, `${prefix}.unfinished`));
      await removeUnused(cacheFolder, prefix, name);
    });
  }
  const now = new Date();
  await utimes(image, now, now);
  return join(image, "root");
}

async function recipeHash({ files }: Recipe): Promise<string> {
  const hash = createHash("sha256");
  for (const file of files) hash.update(await readFile(join(packageRoot(), "test/support/lab/image", file)));
  return hash.digest("hex").slice(0, 12);
}

/** Runs with the lock, so an unfinished folder was left by a killed process. */
async function build(recipe: Recipe, image: string, unfinished: string): Promise<void> {
  process.stderr.write(
    `building the root file system of the test machines (Debian ${recipe.suite}), up to two minutes, once per machine\n`,
  );
  await ensureHostPackages();
  await remove(unfinished);
  try {
    await mkdir(unfinished);
    const root = join(unfinished, "root");
    await bootstrap(
      recipe,
      root,
      await writeSources(recipe.suite, unfinished),
      await writeAptOptions(unfinished),
    );
    for (const change of recipe.changes) await apply(change, root);
    await rename(unfinished, image);
  } finally {
    await remove(unfinished);
  }
}

async function apply(change: ImageChange, root: string): Promise<void> {
  try {
    await change.apply(root);
  } catch (error) {
    throw new Error(`cannot apply "${change.title}" to the image of the test machines: ${String(error)}`, {
      cause: error,
    });
  }
}

async function writeSources(suite: string, folder: string): Promise<string> {
  const source = sourceForSuite(await readAptSources(), await distributionCodename(), suite);
  if (source === undefined)
    throw new Error(
      `the test machines run Debian ${suite}, but apt on this machine has no Debian mirror configured`,
    );
  const file = join(folder, `${suite}.sources`);
  await writeFile(file, formatSources([source]));
  return file;
}

/** Proxy and TLS settings of this machine's apt, which mmdebstrap does not read itself. */
async function writeAptOptions(folder: string): Promise<string> {
  const { stdout, failure } = await runProgram("apt-config", ["dump", "--no-empty", "Acquire"]);
  if (failure !== undefined) throw new Error(`apt-config dump: ${failure}`);
  const options = stdout
    .split("\n")
    .filter((line) => /^Acquire::(https?::|Check-|Retries|ForceIPv)/.test(line));
  const file = join(folder, "apt.conf");
  await writeFile(file, ["// From the machine that built this image.", ...options, ""].join("\n"));
  return file;
}

async function bootstrap(
  { suite, options }: Recipe,
  root: string,
  sourcesFile: string,
  aptOptionsFile: string,
): Promise<void> {
  // In separate PID and mount namespaces, so that nothing is left if this process is killed.
  const contained = ["--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child"];
  const build = [...options, `--aptopt=${aptOptionsFile}`, suite, root, sourcesFile];
  const { failure, stderr } = await runProgram(
    "setpriv",
    [...contained, "--mount-proc", "mmdebstrap", ...build],
    { timeoutMs: BUILD_TIMEOUT_MS },
  );
  if (failure === undefined) return;
  const lastLines = stderr.trimEnd().split("\n").slice(-30).join("\n");
  throw new Error(
    `cannot build the root file system of the test machines from this machine's Debian mirror: ${failure}\n${lastLines}`,
  );
}

async function removeUnused(cacheFolder: string, prefix: string, current: string): Promise<void> {
  for (const name of await readdir(cacheFolder)) {
    if (name === current || !name.startsWith(`${prefix}-`)) continue;
    const folder = join(cacheFolder, name);
    if (Date.now() - (await stat(folder)).mtimeMs < MAX_UNUSED_MS) continue;
    // A partly deleted image must not keep its name.
    const deleted = join(cacheFolder, `${prefix}.unwanted`);
    await remove(deleted);
    await rename(folder, deleted);
    await remove(deleted);
  }
}

/** Retries, because processes that were just killed may still be writing. */
function remove(folder: string): Promise<void> {
  return rm(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
}
