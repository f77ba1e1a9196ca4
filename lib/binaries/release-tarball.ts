/** Checks that `etcd.sha256` belongs to `etcd.release`. The cache finds a tarball by its checksum alone. */
import { basename } from "node:path";
import type { Cluster } from "../cluster/cluster";
import { checksumsUrl, releaseWithSha256, tarballName } from "../cluster/etcd-release";
import { tryOrUndefined, UsageError } from "../common/errors";
import { joinOr, oneLine } from "../common/messages";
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
const HEAD_BYTES = 4096;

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
  await checkTopFolder(tarball.file, release, [url]);
  return tarball;
}

/**
 * Compares the definition's checksums with the tarballs in the cache. Downloads nothing.
 *
 * @throws UsageError if a checksum belongs to a different release
 */
export async function checkChecksums({ release, sha256 }: Cluster["etcd"]): Promise<void> {
  if (release === undefined) return;
  // The checksum for an architecture that no member has may be a copy of the other one.
  const names = [tarballName(release, "amd64"), tarballName(release, "arm64")];

  for (const checksum of Object.values(sha256)) {
    if (releaseWithSha256(checksum) === release) continue;
    const file = tarballPath({ cacheDir: defaultCacheDir(), sha256: checksum });
    if ((await sha256OfFile(file)) === checksum) await checkTopFolder(file, release, names);
  }
}

/**
 * Checks that a tarball's top folder is named after the tarball, as `etcd-install` requires on AWS.
 *
 * @param names the names or URLs that the tarball may have
 * @throws UsageError if it has a different folder
 */
export async function checkTopFolder(file: string, release: string, names: readonly string[]): Promise<void> {
  const { Parser } = await import("tar");
  const found: string[] = [];
  const parser = new Parser({
    onReadEntry: (entry) => {
      found.push(entry.path.split("/")[0]!);
      entry.resume();
    },
  });
  const head = readPart(file, 0, HEAD_BYTES);
  // A file that is not a tarball has no entries.
  tryOrUndefined(() => parser.on("error", () => undefined).write(head));

  const expected = names.map((name) => basename(name, ".tar.gz"));
  if (found.some((folder) => expected.includes(folder))) return;
  if (found[0] === undefined) throw mismatch(release, "its file is not a tarball");
  throw mismatch(release, `its tarball has the folder "${oneLine(found[0])}", not ${joinOr(expected)}`);
}

function mismatch(release: string, reason: string, otherCause = ""): UsageError {
  return new UsageError(`etcd.sha256 does not match etcd ${release}: ${reason}`, {
    remedy: `change etcd.release and etcd.sha256 together; the checksums of etcd ${release} are in ${checksumsUrl(release)}${otherCause}`,
  });
}
