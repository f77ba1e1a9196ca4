import { access, chmod, copyFile, mkdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { compareReleases } from "../cluster/etcd-release";
import { ExternalError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { findOnPath } from "../common/run-program";
import { publishFolder, withScratchFolder } from "./cache";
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
 * Downloads Debian's or Ubuntu's etcd package, and unpacks it into the cache, without root and without installing it.
 */
export async function fromPackage(search: EtcdSearch): Promise<SourceAnswer> {
  const hasApt = ["apt-get", "dpkg-deb"].every((program) => findOnPath(program).length > 0);
  if (search.architecture === undefined || !hasApt) {
    return { misses: ["package: apt not found (only Debian and Ubuntu are supported)"] };
  }

  // Newer suites such as `unstable` come first, because the etcd in this machine's suite may be too old. Their binaries
  // usually run on older systems too.
  const suites = await distributionSuites();
  if (suites.length === 0) return { misses: ["package: apt has no sources for this distribution"] };

  const wanted = search.release;
  const misses: string[] = [];
  for (const suite of suites) {
    const answer = await fromSuite(search, suite);
    misses.push(...answer.misses);
    if (answer.found !== undefined) return { found: answer.found, misses };

    // The other suites are on the same mirror.
    if (answer.misses.some((miss) => /connection timed out|Could not resolve|resolving/.test(miss))) break;
    // Package lists are several megabytes, and older suites only have older releases.
    const { offered } = answer;
    if (wanted !== undefined && offered !== undefined && compareReleases(offered, wanted) < 0) break;
  }
  return { misses };
}

type SuiteAnswer = SourceAnswer & {
  /** The etcd release that apt offers in this version of Debian or Ubuntu, for example `3.5.16`. */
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
  const offered = await packagedRelease(apt);
  const mismatch = releaseMismatch(offered, search.release);
  if (mismatch !== undefined) return { misses: [`package: ${PACKAGES[0]} of ${suite} ${mismatch}`], offered };

  onProgress(`downloading ${joinAnd(PACKAGES)} ${offered}`);
  const unpacked = join(work, "etcd");
  await mkdir(unpacked, { recursive: true });
  await unpackEtcdPackages(apt, work, unpacked);
  const { release, problem } = await matchingRelease(join(unpacked, "etcd"), search);
  if (release === undefined) return { misses: [`package: the etcd of ${suite} ${problem}`] };

  const folder = cacheEntry(search, "package", release);
  await publishFolder(folder, (into) => rename(unpacked, into));
  const etcd = join(folder, "etcd");
  return { found: foundEtcd(etcd, release, "package", "the distribution package"), misses: [] };
}

const PACKAGES = ["etcd-server", "etcd-client"] as const;

/**
 * Updates apt's package lists, and returns the etcd release that they offer, for example `3.5.16`.
 *
 * @throws ExternalError if the archive is not reachable or has no etcd
 */
async function packagedRelease(apt: PrivateApt): Promise<string> {
  // If one of several mirrors is down, the others may still have etcd.
  const updateError = await apt.update().catch((error: unknown) => error as Error);
  const version = await apt.newestVersion(PACKAGES[0]).catch((error: unknown) => {
    throw updateError ?? error;
  });

  // A package version is "<upstream>-<revision>", sometimes with an epoch and "+dfsg": deb-version(7).
  const release = /^(?:\d+:)?(\d+\.\d+\.\d+)/.exec(version)?.[1];
  if (release !== undefined) return release;
  throw updateError ?? new ExternalError("the distribution has no etcd package");
}

/**
 * Downloads the distribution's etcd packages with apt, and extracts etcd and etcdctl from them.
 *
 * @param work folder for temporary files
 * @param into target folder of `etcd` and `etcdctl`
 */
export async function unpackEtcdPackages(apt: PrivateApt, work: string, into: string): Promise<void> {
  const root = join(work, "root");
  for (const file of await apt.download(PACKAGES, join(work, "debs"))) await apt.unpack(file, root);

  for (const program of ["etcd", "etcdctl"]) {
    const file = join(root, "usr", "bin", program);
    await access(file).catch(() => {
      throw new ExternalError(`the distribution's ${joinAnd(PACKAGES)} have no ${program}`);
    });
    await copyFile(file, join(into, program));
    await chmod(join(into, program), 0o755);
  }
}
