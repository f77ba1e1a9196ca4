import { resolve } from "node:path";
import { TARBALL_VARIABLE, type TarballRequest } from "../cluster/bucket";
import { quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import type { Progress } from "../common/print";
import { defaultCacheDir, placeFile } from "./cache";
import { checkTopFolder, releaseTarball } from "./release-tarball";
import { sha256OfFile, tarballPath, type CachedTarball } from "./tarball";

/**
 * Downloads the etcd tarball that Terraform is about to upload to S3, unless it is already downloaded. Terraform runs
 * this during a deploy, and passes the URL, checksum and path in an environment variable.
 */
export async function fetchRequestedTarball(options: Progress): Promise<void> {
  const text = process.env[TARBALL_VARIABLE];
  if (text === undefined) {
    throw new UsageError("this command is a step of a deploy on AWS, and is run by Terraform", {
      remedy: `run ${quotedCommand("up")}`,
    });
  }

  const request = JSON.parse(text) as TarballRequest;
  await fetchTarball({ ...request, sha256: request.sha256.toLowerCase() }, options);
}

/**
 * Downloads an etcd release tarball to `file`, so that Terraform can upload it to the cluster's S3 bucket.
 *
 * @throws {UsageError} if the checksum is not that of the release
 * @throws {ExternalError} if it cannot be downloaded
 */
export async function fetchTarball(
  { file, ...request }: TarballRequest,
  { signal, onLine }: Progress,
): Promise<void> {
  const target = resolve(file);
  if ((await sha256OfFile(target)) === request.sha256) {
    await checkTopFolder(target, request.release, [file]);
    onLine(`${file}: already downloaded`);
    return;
  }

  const tarball = await downloadTarball(request, { signal, onLine });
  await placeFile(tarball.file, target);
  const source =
    tarball.from === "cache" ? `from the cache, ${tarball.file}` : `downloaded from ${request.url}`;
  onLine(`${file}: ${source}`);
}

/**
 * Downloads a release tarball to the cache, unless it is there.
 *
 * @throws {UsageError} if the checksum is not that of the release
 * @throws {ExternalError} if it cannot be downloaded
 */
export async function downloadTarball(
  { release, url, sha256 }: Omit<TarballRequest, "file">,
  { signal, onLine }: Progress,
): Promise<CachedTarball> {
  const cacheDir = resolve(defaultCacheDir());
  return releaseTarball(release, { url, sha256, cacheDir, signal, onLine }).catch((error: unknown) => {
    if (!(error instanceof ExternalError) || signal.aborted) throw error;
    throw new ExternalError(`cannot download etcd: ${error.message}`, {
      remedy: `set HTTPS_PROXY if this network needs a proxy, set etcd.downloadBaseUrl to a reachable mirror, or download the file yourself to ${tarballPath({ cacheDir, sha256 })} (sha256 ${sha256})`,
      cause: error,
    });
  });
}
