import { chmod, mkdir, readdir, rename } from "node:fs/promises";
import { basename, join } from "node:path";
import { checksumsUrl, DEFAULT_RELEASE, tarballName, tarballUrl } from "../cluster/etcd-release";
import { ExternalError } from "../common/errors";
import { reasonOf } from "../common/messages";
import { runProgram } from "../common/run-program";
import { publishFolder, withScratchFolder } from "./cache";
import { fetchChecksums } from "./download";
import { foundEtcd, readRelease, type EtcdSearch, type FoundEtcd, type SourceAnswer } from "./etcd-source";
import { cacheEntry, expectedSha256 } from "./from-cache";
import { releaseTarball } from "./release-tarball";

const PROGRAMS: readonly string[] = ["etcd", "etcdctl", "etcdutl"];

/** The downloadable archive of an etcd release: a tarball for Linux, a zip file for macOS. */
interface Archive {
  readonly release: string;
  readonly name: string;
  readonly url: string;
}

/** Downloads etcd's release for this machine, and verifies the checksum before unpacking it. */
export async function fromRelease(search: EtcdSearch): Promise<SourceAnswer> {
  const archive = archiveFor(search);
  if (archive === undefined) {
    return { misses: [`release: not available for ${process.platform} on ${process.arch}`] };
  }

  try {
    const sha256 = await checksumOf(archive, search);
    if (sha256 === undefined) return { misses: [`release: no checksum for ${archive.name}`] };
    return { found: await fetchRelease(search, archive, sha256), misses: [] };
  } catch (error) {
    if (!(error instanceof ExternalError) || search.signal?.aborted) throw error;
    return { misses: [`release: ${error.message}`] };
  }
}

function archiveFor({
  architecture,
  release = DEFAULT_RELEASE,
  downloadBaseUrl,
}: EtcdSearch): Archive | undefined {
  if (architecture === undefined || !["linux", "darwin"].includes(process.platform)) return undefined;

  const tarball = tarballName(release, architecture);
  const name =
    process.platform === "darwin" ? tarball.replace(/-linux-(.*)\.tar\.gz$/, "-darwin-$1.zip") : tarball;
  const url = tarballUrl(release, architecture, downloadBaseUrl).replace(tarball, name);
  return { release, name, url };
}

/**
 * Returns the expected SHA-256 of a release archive. On Linux, it is set in the cluster definition or built into
 * cdktf-etcd. On macOS, it is read from the download server's `SHA256SUMS`.
 */
async function checksumOf({ release, name }: Archive, search: EtcdSearch): Promise<string | undefined> {
  if (process.platform === "linux") return expectedSha256(search, release);
  const { downloadBaseUrl, signal } = search;
  const url = checksumsUrl(release, downloadBaseUrl);
  return (await fetchChecksums(url, signal)).get(name);
}

async function fetchRelease(search: EtcdSearch, archive: Archive, sha256: string): Promise<FoundEtcd> {
  const { cacheDir, signal, onProgress } = search;
  const { release, url } = archive;
  const folder = cacheEntry(search, "release", release);
  // On Linux, deploys on AWS use the same cached file.
  const { file, from } = await releaseTarball(release, { url, sha256, cacheDir, signal, onLine: onProgress });

  await withScratchFolder(join(cacheDir, "release"), `v${release}`, async (scratch) => {
    const unpacked = join(scratch, "unpacked");
    await mkdir(unpacked);
    await (url.endsWith(".zip") ? unpackZip(file, archive, unpacked) : unpackTarball(file, unpacked));

    const programs = await readdir(unpacked);
    for (const program of ["etcd", "etcdctl"]) {
      if (!programs.includes(program)) throw new ExternalError(`${url} has no ${program}`);
    }
    for (const program of programs) await chmod(join(unpacked, program), 0o755);

    const answer = await readRelease(join(unpacked, "etcd"), signal);
    if (answer.release !== release) {
      const problem = answer.problem ?? `is etcd ${answer.release}, not ${release}`;
      throw new ExternalError(`${url}: its etcd ${problem}`);
    }

    await publishFolder(folder, (into) => rename(unpacked, into));
  });

  return foundEtcd(join(folder, "etcd"), release, "release", from === "cache" ? "the cache" : url);
}

async function unpackTarball(tarball: string, into: string): Promise<void> {
  const { extract } = await import("tar");
  await extract({
    file: tarball,
    cwd: into,
    strip: 1,
    filter: (path, entry) =>
      path.split("/").length === 2 &&
      PROGRAMS.includes(basename(path)) &&
      "type" in entry &&
      entry.type === "File",
  }).catch((error: unknown) => {
    throw new ExternalError(`cannot unpack the tarball: ${reasonOf(error)}`);
  });
}

/** Extracts etcd, etcdctl and etcdutl from a zip file with unzip(1), which is part of macOS. */
async function unpackZip(zip: string, { name }: Archive, into: string): Promise<void> {
  const programs = `${basename(name, ".zip")}/etcd*`;
  const { failure } = await runProgram("unzip", ["-q", "-j", zip, programs, "-d", into]);
  if (failure !== undefined) throw new ExternalError(`cannot unpack ${zip}: ${failure}`);
}
