/**
 * etcd binaries for tests: the default release, the newest patch of each supported minor version, and 3.4 from Debian
 * to test commands with old clusters. They are downloaded or built once per machine, and kept in the cache.
 */
import { access, mkdir, rename, symlink, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { defaultCacheDir, publishFolder, withScratchFolder } from "../../lib/binaries/cache";
import { distributionCodename, readAptSources, sourceForSuite } from "../../lib/binaries/debian/apt-sources";
import { PrivateApt } from "../../lib/binaries/debian/private-apt";
import { fetchChecksums } from "../../lib/binaries/download";
import { hostArchitecture, readRelease } from "../../lib/binaries/etcd-source";
import { unpackEtcdPackages } from "../../lib/binaries/from-package";
import { resolveEtcd, resolveProgram } from "../../lib/binaries/resolve-etcd";
import { cachedTarball } from "../../lib/binaries/tarball";
import {
  checksumsUrl,
  DEFAULT_RELEASE,
  minorVersion,
  pinnedSha256,
  tarballName,
  tarballUrl,
  type Architecture,
  type ReleaseLine,
} from "../../lib/cluster/etcd-release";
import { runProgram } from "../../lib/common/run-program";
import { areAllRun } from "./skip";
import { LIFETIME_MS } from "./timeouts";

export interface TestEtcd {
  /** The release that `etcd --version` prints, e.g. `3.7.3`. */
  readonly release: string;
  readonly etcd: string;
  readonly etcdctl: string;
  /** undefined for 3.4, which does not have it. */
  readonly etcdutl: string | undefined;
  /** @default - that of this machine */
  readonly architecture?: Architecture;
}

/** The newest patch of each supported minor version, oldest first. */
export const RELEASES = ["3.5.37", "3.6.18", "3.7.5"] as const;
/** The releases of the integration tests, which upgrade and downgrade between them. A build can take minutes. */
const CI_RELEASES = [newestRelease("3.6"), DEFAULT_RELEASE];
const PROGRAMS = ["etcd", "etcdctl", "etcdutl"] as const;
/** The last Debian release with etcd 3.4. */
const OLDER_SUITE = "bookworm";

/** Returns the newest patch of a minor version, even if the package does not have its checksums. */
export function newestRelease(line: ReleaseLine): string {
  return RELEASES.find((release) => minorVersion(release) === line)!;
}

/** The binaries of {@link RELEASES} in the drills, and otherwise of {@link CI_RELEASES}, oldest first. */
export async function etcdBinaries(): Promise<TestEtcd[]> {
  const binaries: TestEtcd[] = [];
  for (const release of areAllRun ? RELEASES : CI_RELEASES) binaries.push(await etcdOfRelease(release));
  return binaries;
}

/** The folder with the etcd of the quick tests (quick-setup.ts) and of `npm run lab`. */
export const QUICK_ETCD_VARIABLE = "CDKTF_ETCD_TEST_ETCD";

/** The etcd that most tests use: the default release. In quick tests, it is whichever one `up` would use. */
export function defaultEtcd(): Promise<TestEtcd> {
  const folder = process.env[QUICK_ETCD_VARIABLE];
  return folder === undefined ? etcdOfRelease(DEFAULT_RELEASE) : binariesIn(folder);
}

/**
 * Searches PATH, the cache, etcd's releases and the distribution's packages, as for a new local cluster.
 * @throws ExternalError if none of them has etcd
 */
export async function etcdOfUp(): Promise<TestEtcd> {
  const onProgress = (line: string): void => console.error(line);
  const { etcd, release } = await resolveEtcd({ hasDefinition: false, onProgress });
  const members = { release: minorVersion(release), etcd };
  const etcdctl = await resolveProgram("etcdctl", { members, hasDefinition: false, onProgress });
  const etcdutl = join(dirname(etcd), "etcdutl");
  return { release, etcd, etcdctl: etcdctl.file, etcdutl: (await exists(etcdutl)) ? etcdutl : undefined };
}

/** Fills a folder for {@link QUICK_ETCD_VARIABLE}. */
export async function linkPrograms(etcd: TestEtcd, folder: string): Promise<void> {
  for (const name of PROGRAMS) if (etcd[name] !== undefined) await symlink(etcd[name], join(folder, name));
}

/** The default release for a virtual machine. It may not run on this one. */
export async function etcdFor(architecture: Architecture): Promise<TestEtcd> {
  if (architecture === hostArchitecture()) return defaultEtcd();
  const folder = join(testCache(), "releases", `${DEFAULT_RELEASE}-${architecture}`);
  await ensureRelease(DEFAULT_RELEASE, folder, architecture);
  return { release: DEFAULT_RELEASE, architecture, ...programsIn(folder) };
}

/** etcd 3.4 from Debian's package. */
export async function olderEtcd(): Promise<TestEtcd> {
  const folder = join(testCache(), "suites", OLDER_SUITE);
  if (!(await exists(folder))) await fetchSuite(OLDER_SUITE, folder);
  return binariesIn(folder);
}

/**
 * Returns the binaries of an exact release, such as one with a known flaw.
 * @throws Error if a test outside the drills asks for a release that CI does not build
 */
export async function etcdOfRelease(release: string): Promise<TestEtcd> {
  if (!areAllRun && !CI_RELEASES.includes(release)) throw new Error(`only drills can use etcd ${release}`);

  const folder = join(testCache(), "releases", release);
  await ensureRelease(release, folder, hostArchitecture());
  return binariesIn(folder);
}

async function ensureRelease(release: string, folder: string, architecture?: Architecture): Promise<void> {
  if (await exists(folder)) return;
  const problem = await downloadRelease(release, folder, architecture);
  if (problem === undefined) return;
  console.log(`building etcd ${release} from its Go modules (${problem})`);
  await buildRelease(release, folder, architecture);
}

function programsIn(folder: string): Record<(typeof PROGRAMS)[number], string> {
  return { etcd: join(folder, "etcd"), etcdctl: join(folder, "etcdctl"), etcdutl: join(folder, "etcdutl") };
}

async function binariesIn(folder: string): Promise<TestEtcd> {
  const { etcd, etcdctl, etcdutl } = programsIn(folder);
  const answer = await readRelease(etcd);
  if (answer.release === undefined) throw new Error(`${etcd} ${answer.problem}: delete ${folder} and retry`);
  return { release: answer.release, etcd, etcdctl, etcdutl: (await exists(etcdutl)) ? etcdutl : undefined };
}

/** Error of the first failed download, so that later ones fail immediately. */
let downloadProblem: string | undefined;

/** @returns the error if the release could not be downloaded */
async function downloadRelease(
  release: string,
  folder: string,
  architecture?: Architecture,
): Promise<string | undefined> {
  if (architecture === undefined) return `etcd publishes no release for ${process.arch}`;
  if (downloadProblem !== undefined) return downloadProblem;
  const [url, name] = [tarballUrl(release, architecture), tarballName(release, architecture)];
  try {
    // Not all tested releases have pinned checksums.
    const sha256 =
      pinnedSha256(release, architecture) ?? (await fetchChecksums(checksumsUrl(release))).get(name);
    if (sha256 === undefined) return `SHA256SUMS does not list ${name}`;
    const { file } = await cachedTarball({ url, sha256, cacheDir: defaultCacheDir(), onLine: console.log });
    const files = PROGRAMS.map((program) => `${basename(name, ".tar.gz")}/${program}`);
    await publishFolder(folder, (into) =>
      run("tar", ["-xzf", file, "--strip-components=1", "--no-same-owner", ...files], into),
    );
    return undefined;
  } catch (error) {
    downloadProblem = error instanceof Error ? error.message : String(error);
    return downloadProblem;
  }
}

/** Builds the programs from etcd's Go modules, which are available through a proxy even if GitHub is blocked. */
async function buildRelease(release: string, folder: string, architecture?: Architecture): Promise<void> {
  await withScratchFolder(testCache(), `v${release}`, async (scratch) => {
    try {
      await writeFile(join(scratch, "go.mod"), "module test\n\ngo 1.24\n");
      const modules = ["server", "etcdctl", "etcdutl"].map(
        (name) => `go.etcd.io/etcd/${name}/v3@v${release}`,
      );
      await run("go", ["get", "-tool", ...modules], scratch);
      await publishFolder(folder, async (into) => {
        // Omits debug information, like releases, because tests copy these files.
        const flags = ["-gcflags=all=-dwarf=false", "-ldflags=-s -w"];
        await run("go", ["build", ...flags, "-o", into, "tool"], scratch, { GOARCH: architecture });
        await rename(join(into, "server"), join(into, "etcd"));
      });
    } catch (error) {
      throw new Error(
        `cannot build etcd ${release} with Go 1.24 or later (https://go.dev/dl): ${String(error)}`,
        { cause: error },
      );
    }
  });
}

async function run(
  program: string,
  args: readonly string[],
  cwd: string,
  variables: NodeJS.ProcessEnv = {},
): Promise<void> {
  // With fewer garbage collections, the compiler needs less processor time.
  const env = { ...process.env, CGO_ENABLED: "0", GOGC: "400", ...variables };
  // A build takes two minutes, and many times as long on a busy machine.
  const { failure, stderr } = await runProgram(program, args, { cwd, env, timeoutMs: LIFETIME_MS });
  if (failure !== undefined) throw new Error(`"${[program, ...args].join(" ")}": ${failure}\n${stderr}`);
}

async function fetchSuite(suite: string, folder: string): Promise<void> {
  const source = sourceForSuite(await readAptSources(), await distributionCodename(), suite);
  if (source === undefined) {
    throw new Error(
      `these tests need etcd from Debian ${suite}, but apt on this machine has no Debian mirror configured`,
    );
  }
  await withScratchFolder(testCache(), suite, async (scratch) => {
    const aptRoot = join(scratch, "apt");
    await mkdir(aptRoot);
    try {
      const apt = await PrivateApt.create(aptRoot, [source]);
      await apt.update();
      await publishFolder(folder, (into) => unpackEtcdPackages(apt, join(scratch, "work"), into));
    } catch (error) {
      throw new Error(`cannot download etcd from Debian ${suite}: ${String(error)}`, { cause: error });
    }
  });
}

function testCache(): string {
  return join(defaultCacheDir(), "test");
}

function exists(file: string): Promise<boolean> {
  return access(file).then(
    () => true,
    () => false,
  );
}
