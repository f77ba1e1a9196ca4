import { access, chmod, copyFile, mkdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { compareReleases } from "../cluster/etcd-release";
import { ExternalError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { findOnPath } from "../common/run-program";
import { publishFolder, withScratchFolder } from "../downloads/cache";
import { distributionSuites, type Suite } from "./debian/apt-sources";
import { PrivateApt } from "./debian/private-apt";
import {
  foundEtcd,
  matchingRelease,
  releaseMismatch,
  type EtcdSearch,
  type SourceAnswer,
} from "./etcd-source";
import { cacheEntry } from "./from-cache";

/**
 * Unpacks the package of Debian or Ubuntu into the cache, without root and without installing it. The machine's own
 * suite may have an unsupported etcd, so newer suites are tried first. Their binaries usually run here, too.
 */
export async function fromPackage(search: EtcdSearch): Promise<SourceAnswer> {
  if (search.architecture === undefined || !hasApt())
    return { misses: ["package: apt not found (only Debian and Ubuntu are supported)"] };
  const suites = await distributionSuites();
  if (suites.length === 0) return { misses: ["package: apt has no sources for this distribution"] };
  const misses: string[] = [];
  for (const suite of suites) {
    const answer = await fromSuite(search, suite);
    misses.push(...answer.misses);
    if (answer.found !== undefined) return { found: answer.found, misses };
    // The other suites are on the same mirror.
    if (answer.misses.some((miss) => /connection timed out|Could not resolve|resolving/.test(miss))) break;
    // Package lists are several megabytes, and older suites only have older releases.
    if (
      search.release !== undefined &&
      answer.offered !== undefined &&
      compareReleases(answer.offered, search.release) < 0
    )
      break;
  }
  return { misses };
}

type SuiteAnswer = SourceAnswer & {
  /** Release of the package in this suite. */
  readonly offered?: string;
};

async function fromSuite(search: EtcdSearch, { name, sources }: Suite): Promise<SuiteAnswer> {
  try {
    return await withScratchFolder(join(search.cacheDir, "package"), name, async (scratch) => {
      const apt = await PrivateApt.create(join(scratch, "apt"), sources, { signal: search.signal });
      return takePackage(search, name, apt, join(scratch, "work"));
    });
  } catch (error) {
    if (!(error instanceof ExternalError) || search.signal?.aborted) throw error;
    return { misses: [`package: ${name}: ${error.message}`] };
  }
}

async function takePackage(
  search: EtcdSearch,
  suite: string,
  apt: PrivateApt,
  work: string,
): Promise<SuiteAnswer> {
  const { onProgress } = search;
  onProgress(`searching for the etcd package in ${suite}`);
  const packages = await etcdPackages(apt);
  const offer = releaseMismatch(packages.release, search.release);
  if (offer !== undefined) {
    return { misses: [`package: ${packages.names[0]} of ${suite} ${offer}`], offered: packages.release };
  }
  onProgress(`downloading ${joinAnd(packages.names)} ${packages.release}`);
  const unpacked = join(work, "etcd");
  await mkdir(unpacked, { recursive: true });
  await unpackEtcdPackages(apt, packages, work, unpacked);
  const { release, problem } = await matchingRelease(join(unpacked, "etcd"), search);
  if (release === undefined) return { misses: [`package: the etcd of ${suite} ${problem}`] };
  const folder = cacheEntry(search, "package", release);
  await publishFolder(folder, async (into) => {
    for (const program of ["etcd", "etcdctl"]) await rename(join(unpacked, program), join(into, program));
  });
  const etcd = join(folder, "etcd");
  return { found: foundEtcd(etcd, release, "package", "the distribution package"), misses: [] };
}

function hasApt(): boolean {
  return ["apt-get", "dpkg-deb"].every((program) => findOnPath(program).length > 0);
}

// Since Debian buster and Ubuntu focal, server and client are separate packages.
const PACKAGE_SETS: readonly (readonly [string, ...string[]])[] = [["etcd-server", "etcd-client"], ["etcd"]];

interface EtcdPackages {
  readonly names: readonly [string, ...string[]];
  /** The upstream version of the package. */
  readonly release: string;
}

/**
 * Finds the etcd packages and their release.
 *
 * @throws ExternalError if the archive is not reachable or has no etcd
 */
export async function etcdPackages(apt: PrivateApt): Promise<EtcdPackages> {
  // If one of several mirrors is down, the others may still have etcd.
  let firstError = await apt.update().then(() => undefined, asError);
  for (const names of PACKAGE_SETS) {
    try {
      const version = await apt.newestVersion(names[0]);
      // A package version is "<upstream>-<revision>", sometimes with an epoch and "+dfsg": deb-version(7).
      const release = /^(?:\d+:)?(\d+\.\d+\.\d+)/.exec(version)?.[1];
      if (release !== undefined) return { names, release };
    } catch (error) {
      firstError ??= asError(error);
    }
  }
  throw firstError ?? new ExternalError("the distribution has no etcd package");
}

function asError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error));
}

/**
 * Extracts etcd and etcdctl from the packages.
 *
 * @param work folder for temporary files
 * @param into target folder of `etcd` and `etcdctl`
 */
export async function unpackEtcdPackages(
  apt: PrivateApt,
  packages: EtcdPackages,
  work: string,
  into: string,
): Promise<void> {
  const root = join(work, "root");
  for (const file of await apt.download(packages.names, join(work, "debs"))) await apt.unpack(file, root);
  for (const program of ["etcd", "etcdctl"]) {
    const file = join(root, "usr", "bin", program);
    await access(file).catch(() => {
      throw new ExternalError(`the distribution's ${joinAnd(packages.names)} have no ${program}`);
    });
    await copyFile(file, join(into, program));
    await chmod(join(into, program), 0o755);
  }
}
