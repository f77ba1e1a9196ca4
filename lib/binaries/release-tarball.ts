/** Checks that `etcd.sha256` belongs to `etcd.release`. The cache finds a tarball by its checksum alone. */
import { basename } from "node:path";
import type { Cluster } from "../cluster/cluster";
import { checksumsUrl, releaseWithSha256 } from "../cluster/etcd-release";
import { UsageError } from "../common/errors";
import { oneLine } from "../common/messages";
import { readPart } from "../common/read-part";
import { defaultCacheDir } from "./cache";
import { ChecksumError } from "./download";
import {
  cachedTarball,
  sha256OfFile,
  tarballPath,
  type CachedTarball,
  type CachedTarballOptions,
} from "./tarball";

/** How much of a tarball to read for the name of its top folder, which is in the first entries. */
const HEAD_BYTES = 64 * 1024;

/**
 * Returns the archive of an etcd release from the cache, or downloads it.
 *
 * @throws UsageError if the checksum is from the definition, and is not that of the release
 * @throws ExternalError if the download fails
 */
export async function releaseTarball(release: string, request: CachedTarballOptions): Promise<CachedTarball> {
  const { url, sha256 } = request;
  // The checksum of a zip file for macOS comes from the download server.
  if (url.endsWith(".zip") || releaseWithSha256(sha256) === release) return cachedTarball(request);

  const tarball = await cachedTarball(request).catch((error: unknown) => {
    if (!(error instanceof ChecksumError)) throw error;
    const orMirror = "\nif they are already set, the mirror or a proxy has sent a wrong file";
    throw mismatch(release, error.message, orMirror);
  });
  await checkTopFolder(tarball.file, release, basename(url, ".tar.gz"));
  return tarball;
}

/**
 * Compares the definition's checksums with the pinned releases and the cached tarballs. Downloads nothing.
 *
 * @throws UsageError if a checksum belongs to a different release
 */
export async function checkChecksums({ release, sha256 }: Cluster["etcd"]): Promise<void> {
  if (release === undefined) return;

  for (const checksum of Object.values(sha256)) {
    const pinned = releaseWithSha256(checksum);
    if (pinned === release) continue;
    if (pinned !== undefined) throw mismatch(release, `it is the checksum of etcd ${pinned}`);

    const file = tarballPath({ cacheDir: defaultCacheDir(), sha256: checksum });
    if ((await sha256OfFile(file)) === checksum) await checkTopFolder(file, release, `etcd-v${release}-`);
  }
}

/**
 * Checks the name of a tarball's top folder, from which `etcd-install` unpacks etcd on AWS.
 *
 * @throws UsageError if it does not start with `prefix`
 */
export async function checkTopFolder(file: string, release: string, prefix: string): Promise<void> {
  const { Parser } = await import("tar");
  const paths: string[] = [];
  const parser = new Parser({
    onReadEntry: (entry) => {
      paths.push(entry.path);
      entry.resume();
    },
  });
  // A file that is not a tarball has no entries.
  parser.on("error", () => undefined).write(readPart(file, 0, HEAD_BYTES));
  if (paths.some((path) => path.startsWith(prefix))) return;

  const folder = paths[0]?.split("/")[0];
  const owner = folder === undefined ? "a file that is not a tarball" : `a tarball with ${oneLine(folder)}`;
  throw mismatch(release, `it is the checksum of ${owner}`);
}

function mismatch(release: string, reason: string, otherCause = ""): UsageError {
  return new UsageError(`etcd.sha256 does not match etcd ${release}: ${reason}`, {
    remedy: `change etcd.release and etcd.sha256 together; the checksums of etcd ${release} are in ${checksumsUrl(release)}${otherCause}`,
  });
}
