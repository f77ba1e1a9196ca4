import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { compareReleases, isRelease, pinnedSha256 } from "../cluster/etcd-release";
import { protectFolder } from "../common/private-folder";
import { foundEtcd, readRelease, releaseMismatch, type EtcdSearch, type SourceAnswer } from "./etcd-source";

/** Where a cached etcd binary can come from. Maps each subfolder of the cache to its label in messages. */
const CACHED_ORIGINS = {
  release: "release",
  package: "distribution package",
} as const;
type CachedOrigin = keyof typeof CACHED_ORIGINS;

/** The checksum that the tarball of a release must have on Linux; undefined if it is unknown. */
export function expectedSha256(search: EtcdSearch, release: string): string | undefined {
  const { architecture, sha256 } = search;
  if (architecture === undefined) return undefined;
  const defined = release === search.release ? sha256[architecture] : undefined;
  return defined ?? pinnedSha256(release, architecture);
}

/** Returns the cache folder for the binaries of an etcd release, for example `<cache>/release/3.6.4/amd64-<sha256>`. */
export function cacheEntry(search: EtcdSearch, origin: CachedOrigin, release: string): string {
  const { cacheDir, architecture, downloadBaseUrl } = search;
  // Projects share the cache, so the checksum in the name keeps one project's custom tarball from being used by others.
  // On macOS, the checksum comes from the download mirror, so a hash of the mirror's URL is used instead.
  const checksum =
    process.platform === "linux"
      ? expectedSha256(search, release)
      : createHash("sha256").update(downloadBaseUrl).digest("hex");
  const suffix = origin === "release" ? `-${checksum}` : "";
  return join(cacheDir, origin, release, `${architecture}${suffix}`);
}

/** Whether `program` is the path of a cached binary that was unpacked from a tarball with an unexpected checksum. */
export function hasDifferentChecksum(program: string, search: EtcdSearch): boolean {
  const folder = dirname(program);
  const release = basename(dirname(folder));
  return (
    dirname(dirname(folder)) === join(search.cacheDir, "release") &&
    expectedSha256(search, release) !== undefined &&
    folder !== cacheEntry(search, "release", release)
  );
}

/** Finds the newest cached etcd binary that matches the search. Deletes damaged binaries that it comes across. */
export async function fromCache(search: EtcdSearch): Promise<SourceAnswer> {
  const { cacheDir, architecture } = search;
  const misses: string[] = [];
  if (architecture === undefined) return { misses };

  for (const { origin, release } of await entriesOf(cacheDir)) {
    const folder = cacheEntry(search, origin, release);
    const etcd = join(folder, "etcd");
    if (!existsSync(join(folder, search.program))) continue;

    const problem =
      releaseMismatch(release, search.release) ?? (await deleteIfDamaged(etcd, release, search));
    if (problem === undefined) {
      return {
        found: foundEtcd(etcd, release, "cache", `the cache (${CACHED_ORIGINS[origin]})`),
        misses: [],
      };
    }
    misses.push(`cache: ${etcd} ${problem}`);
  }

  return { misses: misses.length > 0 ? misses : [`cache: ${cacheDir} is empty`], isQuiet: true };
}

async function deleteIfDamaged(
  etcd: string,
  release: string,
  search: EtcdSearch,
): Promise<string | undefined> {
  const answer = await readRelease(etcd, search.signal);
  if (answer.release === release) return undefined;

  await rm(join(etcd, ".."), { recursive: true, force: true });
  const problem = `${answer.problem ?? `is etcd ${answer.release}, not ${release}`}; deleted`;
  search.onProgress(`cache: ${etcd} ${problem}`);
  return problem;
}

async function entriesOf(cacheDir: string): Promise<{ origin: CachedOrigin; release: string }[]> {
  const entries = [];
  for (const origin of Object.keys(CACHED_ORIGINS) as CachedOrigin[]) {
    protectFolder(join(cacheDir, origin));
    for (const release of await readdir(join(cacheDir, origin)).catch(() => [])) {
      if (isRelease(release)) entries.push({ origin, release });
    }
  }
  return entries.sort((a, b) => compareReleases(b.release, a.release));
}
