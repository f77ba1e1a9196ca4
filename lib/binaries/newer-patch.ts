import {
  checksumsUrl,
  minorVersion,
  newestPinned,
  parseReleaseOrLine,
  tarballName,
  type Architecture,
} from "../cluster/etcd-release";
import { ExternalError } from "../common/errors";
import { fetchChecksums, isNotFound } from "./download";

/** A patch release of etcd, with the checksums that the download server lists for its tarballs. */
export interface Patch {
  /** Release number, e.g. `3.6.18`. */
  readonly release: string;
  /** SHA-256 of each Linux tarball, as 64 hexadecimal digits. */
  readonly sha256: Readonly<Record<Architecture, string>>;
}

/** The result of a search for later patches. */
interface PatchSearch {
  /** The newest patch that was found; undefined if none was. */
  readonly newest: Patch | undefined;
  /** Why the search may have missed a later patch, e.g. a timeout or no `SHA256SUMS` at all; otherwise undefined. */
  readonly problem: string | undefined;
}

const SEARCH_TIMEOUT_MS = 5000;

/** Some patches were never released, so the search ends only after this many missing ones, as in `pin-releases`. */
const MISSING_IN_A_ROW = 3;

/**
 * Looks for later patches of a release's minor version, by requesting the `SHA256SUMS` of one patch after another. The
 * search ends after 5 s. A failed request does not throw, but is returned as the `problem`.
 *
 * @throws the reason of `signal`, if it is aborted
 */
export async function findNewerPatch(
  release: string,
  downloadBaseUrl: string,
  signal: AbortSignal,
): Promise<PatchSearch> {
  const line = minorVersion(release);
  const { patch: current } = parseReleaseOrLine(release);
  // A mirror may lack many patches, so the search goes at least as far as the ones that this package knows.
  let lastKnown = Math.max(current, parseReleaseOrLine(newestPinned(line) ?? release).patch);

  const timeout = AbortSignal.timeout(SEARCH_TIMEOUT_MS);
  const stop = AbortSignal.any([signal, timeout]);
  let newest: Patch | undefined;
  let problem: string | undefined;

  // The search starts with the release itself, to recognize a mirror that has no such files.
  for (let patch = current; patch <= lastKnown + MISSING_IN_A_ROW; patch += 1) {
    try {
      newest = await fetchPatch(`${line}.${patch}`, downloadBaseUrl, stop);
      lastKnown = Math.max(lastKnown, patch);
      problem = undefined;
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof ExternalError)) throw error;
      if (timeout.aborted) {
        problem = `${downloadBaseUrl}: timed out after ${SEARCH_TIMEOUT_MS / 1000} s`;
        break;
      }
      // The search goes on after other errors too, because a mirror on S3 can deny access to a missing file.
      if (patch === current || !isNotFound(error)) problem ??= error.message;
    }
  }
  return { newest: newest?.release === release ? undefined : newest, problem };
}

/** @throws ExternalError if the release's `SHA256SUMS` cannot be downloaded, or lacks an architecture */
async function fetchPatch(release: string, downloadBaseUrl: string, signal: AbortSignal): Promise<Patch> {
  const url = checksumsUrl(release, downloadBaseUrl);
  const checksums = await fetchChecksums(url, signal);

  const checksumOf = (architecture: Architecture): string => {
    const name = tarballName(release, architecture);
    const checksum = checksums.get(name);
    if (checksum === undefined) throw new ExternalError(`${url} has no checksum of ${name}`);
    return checksum;
  };
  return { release, sha256: { amd64: checksumOf("amd64"), arm64: checksumOf("arm64") } };
}
