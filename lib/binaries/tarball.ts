import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { humanizeBytes } from "../common/messages";
import { withScratchFolder } from "./cache";
import { download, type DownloadOptions } from "./download";

export interface CachedTarballOptions extends Pick<DownloadOptions, "url" | "sha256" | "signal"> {
  readonly cacheDir: string;
  /** Called with a line for the user, e.g. about the progress. */
  readonly onLine: (line: string) => void;
}

/** A tarball in the cache with a valid checksum. */
export interface CachedTarball {
  readonly file: string;
  readonly from: "cache" | "download";
}

/** Interval between progress messages during a download. etcd's 20 to 30 MB can take minutes on a slow connection. */
const PROGRESS_EVERY_MS = 5_000;

/** Returns a download's path in the cache: `<cacheDir>/tarballs/<sha256>.tar.gz`, or `.zip` if `url` is a zip file. */
export function tarballPath(request: { cacheDir: string; sha256: string; url?: string }): string {
  const { cacheDir, sha256, url } = request;
  const extension = url?.endsWith(".zip") ? ".zip" : ".tar.gz";
  return join(cacheDir, "tarballs", `${sha256.toLowerCase()}${extension}`);
}

/**
 * Returns the tarball from the cache, or downloads it. Damaged files are downloaded again.
 *
 * @throws ExternalError if the download fails or the checksum is different
 */
export async function cachedTarball(request: CachedTarballOptions): Promise<CachedTarball> {
  const { url, sha256, cacheDir, signal, onLine } = request;
  const file = tarballPath(request);

  const kept = await sha256OfFile(file);
  if (kept === sha256.toLowerCase()) return { file, from: "cache" };
  if (kept !== undefined) {
    onLine(`${file} is damaged (its sha256 is ${kept}): downloading it again`);
    await rm(file, { force: true });
  }

  const folder = join(cacheDir, "tarballs");
  await withScratchFolder(folder, sha256.slice(0, 12), async (scratch) => {
    const fresh = join(scratch, "tarball");
    onLine(`downloading ${url}`);
    await download({ url, file: fresh, sha256, signal, onProgress: reportProgress(onLine) });
    await rename(fresh, file);
  });
  return { file, from: "download" };
}

function reportProgress(onLine: CachedTarballOptions["onLine"]): NonNullable<DownloadOptions["onProgress"]> {
  let last = performance.now();
  return (receivedBytes, totalBytes) => {
    if (performance.now() - last < PROGRESS_EVERY_MS) return;
    last = performance.now();
    const total = totalBytes === undefined ? "" : ` of ${humanizeBytes(totalBytes)}`;
    onLine(`  ${humanizeBytes(receivedBytes)}${total}`);
  };
}

/** sha256 of a file in hexadecimal; undefined if the file does not exist. */
export async function sha256OfFile(file: string): Promise<string | undefined> {
  const hash = createHash("sha256");
  try {
    await pipeline(createReadStream(file), hash);
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
    throw error;
  }
  return hash.digest("hex");
}
