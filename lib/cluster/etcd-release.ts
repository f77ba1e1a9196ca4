import { type Diagnostic } from "../common/errors";
import table from "./etcd-releases.json";

/** CPU architecture, as in the names of etcd's release tarballs. */
export type Architecture = "amd64" | "arm64";

/** The parts of a release number like 3.6.14. */
interface Release {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
}

/**
 * A minor version of etcd that this package knows. The versions are copied from `lines` in etcd-releases.json, because
 * a type imported from JSON would force users to enable `resolveJsonModule`.
 */
export type ReleaseLine = "3.5" | "3.6" | "3.7";

/** Requirements for upgrading from one minor version of etcd to the next. */
interface LineSupport {
  /** Oldest patch release that can be upgraded to the next minor version, e.g. `3.6.11` for an upgrade to 3.7. */
  readonly leaveFrom?: string;
  /** URL of an etcd.io page, e.g. an upgrade guide. The error for a release that is too old to upgrade links to it. */
  readonly source: string;
}

/** For each minor version of etcd, the requirements for upgrading to the next one, as of 2026-11-22. */
export const LINE_SUPPORT: Readonly<Record<ReleaseLine, LineSupport>> = table.lines;

/** The minor versions of etcd that this package knows, such as `3.6`, oldest first. */
export const RELEASE_LINES: ReleaseLine[] = (
  Object.keys(table.lines) as (keyof typeof table.lines)[]
).toReversed();

/** Lower limit for `etcd.release`. Older releases are not maintained: https://etcd.io/blog/2026/june-patch-release/ */
export const OLDEST_SUPPORTED_RELEASE = "3.5.0";

/** Base URL of etcd's official release downloads. */
export const DEFAULT_DOWNLOAD_BASE_URL = "https://github.com/etcd-io/etcd/releases/download";

const NUMBER = "(0|[1-9]\\d*)";
export const RELEASE = new RegExp(`^${NUMBER}\\.${NUMBER}\\.${NUMBER}$`);
/** Matches a minor version, such as `3.6`. */
export const LINE = new RegExp(`^${NUMBER}\\.${NUMBER}$`);

const PINNED: Readonly<Record<string, Readonly<Record<Architecture, string>>>> = table.releases;

/** Whether the text is a release like `3.6.14`, and not `3.6`, `v3.6.14` or `3.6.0-rc.1`. */
export const isRelease = (text: string): boolean => RELEASE.test(text);

/** The version that a member reports. */
export interface ReportedVersion {
  /** Release number without a suffix, e.g. `3.7.0` for `3.7.0-rc.0`. */
  readonly release: string;
  readonly isPreRelease: boolean;
}

/** Parses a version that etcd reports, with an optional suffix (`3.5.16`, `3.7.0-rc.0`); undefined if invalid. */
export function parseVersion(text: string): ReportedVersion | undefined {
  const [, release, suffix = ""] = /^v?(\d+\.\d+\.\d+)(?:-(\S+))?/.exec(text) ?? [];
  return release === undefined
    ? undefined
    : { release, isPreRelease: /^(?:alpha|beta|rc|pre)\b/.test(suffix) };
}

/**
 * Parses a release (`3.6.14`) or a minor version (`3.6`). A minor version gets the patch number `Infinity`, so that it
 * sorts after all of its releases.
 *
 * @throws TypeError for anything else. Callers must validate the text before.
 */
export function parseReleaseOrLine(text: string): Release {
  if (!isRelease(text) && !LINE.test(text)) throw new TypeError(`not an etcd release: "${text}"`);
  const [major = 0, minor = 0, patch = Number.POSITIVE_INFINITY] = text.split(".").map(Number);
  return { major, minor, patch };
}

/**
 * Compares two releases for `Array.sort`: negative if `a` is older than `b`, zero if they are the same.
 *
 * @throws TypeError when either is not a release (`3.6.14`) or a minor version (`3.6`)
 */
export function compareReleases(a: string, b: string): number {
  const left = parseReleaseOrLine(a);
  const right = parseReleaseOrLine(b);
  const difference = left.major - right.major || left.minor - right.minor;
  if (difference !== 0 || left.patch === right.patch) return difference;
  return left.patch < right.patch ? -1 : 1;
}

/**
 * Returns the minor version of an etcd release, e.g. `3.6` for `3.6.14`. The result is capped at the newest minor
 * version that cdktf-etcd knows, and is undefined for releases before 3.5.
 */
export function releaseLine(release: string): ReleaseLine | undefined {
  const exact = RELEASE_LINES.find((line) => line === minorVersion(release));
  if (exact !== undefined) return exact;
  return compareReleases(release, OLDEST_SUPPORTED_RELEASE) < 0 ? undefined : RELEASE_LINES.at(-1);
}

/** Releases with checksums in this package, newest first. */
export const PINNED_RELEASES: readonly string[] = Object.keys(PINNED).sort((a, b) => compareReleases(b, a));

/**
 * The minor version of etcd to deploy if `etcd.release` is not set. It stays fixed when this package adds newer
 * releases, so that a package update never moves an existing cluster to a different minor version.
 */
export const DEFAULT_LINE: ReleaseLine = "3.7";

/** The default etcd release: the newest patch of {@link DEFAULT_LINE} whose checksums are in this package. */
export const DEFAULT_RELEASE: string = newestPinned(DEFAULT_LINE)!;

/** The minor version of a release: `3.6` for `3.6.14`. */
export function minorVersion(release: string): string {
  const { major, minor } = parseReleaseOrLine(release);
  return `${major}.${minor}`;
}

/**
 * Returns an error if a cluster cannot switch directly from etcd release `from` to `to`. It can switch within a minor
 * version, or from a recent enough patch release to the next minor version.
 *
 * @returns undefined when etcd supports the change
 * @throws TypeError when an argument is neither a release nor a minor version
 * @see https://etcd.io/docs/v3.7/upgrades/upgrading-etcd/
 */
export function releaseChangeProblem(from: string, to: string): Diagnostic | undefined {
  if (compareReleases(minorVersion(to), minorVersion(from)) < 0) {
    return {
      message: `the cluster runs etcd ${from}; the older etcd ${to} cannot read its data`,
      remedy: `set etcd.release to ${from}`,
    };
  }
  const between = releasesBetween(from, to);
  if (between.length === 0) return undefined;
  const { leaveFrom, source } = lineSupport(from);
  const reason = canLeaveLine(from)
    ? "etcd supports one minor version at a time"
    : `only etcd ${leaveFrom} or later can be upgraded to the next minor version (${source})`;
  const steps = [...between, to].map((step) =>
    minorVersion(from) === "3.5" && panicsOnOldEntries(step) ? FIX_FOR_OLD_ENTRIES : step,
  );
  return {
    message: `the cluster runs etcd ${from} and cannot be upgraded to ${to} directly: ${reason}`,
    remedy: `upgrade in steps: set etcd.release to ${steps.join(" and deploy, then to ")}`,
  };
}

/** Whether a release panics on log entries that etcd 3.5 wrote. The fix is `legacyv2` in etcd's server/internal. */
export function panicsOnOldEntries(release: string): boolean {
  return minorVersion(release) === "3.7" && compareReleases(release, "3.7.4") < 0;
}

/** The release to use in place of a release that {@link panicsOnOldEntries}. */
export const FIX_FOR_OLD_ENTRIES: string = newestPinned("3.7")!;

/** First release from which a running cluster can be downgraded: https://etcd.io/docs/v3.7/downgrades/ */
const OLDEST_WITH_DOWNGRADE = "3.6.0";

/** Whether a running cluster can be downgraded from `from` to `to`: by one minor version, from 3.6 or later. */
export function canDowngrade(from: string, to: string): boolean {
  const current = parseReleaseOrLine(from);
  const previous = parseReleaseOrLine(to);
  return (
    compareReleases(from, OLDEST_WITH_DOWNGRADE) >= 0 &&
    current.major === previous.major &&
    current.minor - 1 === previous.minor
  );
}

/**
 * Returns the intermediate etcd releases that an upgrade from `from` to `to` must install, in order. The list is empty
 * if a direct upgrade works. Each entry is the newest known patch release, such as `3.6.14`, or only a minor version,
 * such as `3.8`, if cdktf-etcd knows no release of it.
 *
 * @throws TypeError when an argument is neither a release nor a minor version
 */
export function releasesBetween(from: string, to: string): string[] {
  const current = parseReleaseOrLine(from);
  const next = parseReleaseOrLine(to);
  if (next.major !== current.major) return [];
  return Array.from({ length: Math.max(0, next.minor - current.minor) }, (_, index) => index)
    .filter((index) => index > 0 || !canLeaveLine(from))
    .map((index) => {
      const line = `${current.major}.${current.minor + index}`;
      return newestPinned(line) ?? line;
    });
}

function canLeaveLine(release: string): boolean {
  return compareReleases(release, lineSupport(release).leaveFrom ?? "0.0") >= 0;
}

/** Returns the upgrade requirements of the release's minor version; empty if this package does not know it. */
function lineSupport(release: string): Partial<LineSupport> {
  const line = minorVersion(release);
  return Object.hasOwn(LINE_SUPPORT, line) ? LINE_SUPPORT[line as ReleaseLine] : {};
}

/** sha256 of the release's tarball, 64 hexadecimal digits; undefined when this package does not know the release. */
export function pinnedSha256(release: string, architecture: Architecture): string | undefined {
  return Object.hasOwn(PINNED, release) ? PINNED[release]?.[architecture] : undefined;
}

/** Returns the pinned release that has a tarball with this checksum, if any. */
export function releaseWithSha256(sha256: string): string | undefined {
  return PINNED_RELEASES.find((release) => Object.values(PINNED[release]!).includes(sha256));
}

/** File name of a release's tarball, e.g. `etcd-v3.6.14-linux-arm64.tar.gz`. */
export function tarballName(release: string, architecture: Architecture): string {
  return `etcd-v${release}-linux-${architecture}.tar.gz`;
}

/**
 * Returns the download URL of a release's tarball.
 *
 * @param downloadBaseUrl mirror, with or without a slash at its end
 */
export function tarballUrl(
  release: string,
  architecture: Architecture,
  downloadBaseUrl: string = DEFAULT_DOWNLOAD_BASE_URL,
): string {
  return `${downloadBaseUrl.replace(/\/+$/, "")}/v${release}/${tarballName(release, architecture)}`;
}

/** Returns the URL of a release's `SHA256SUMS` file. */
export function checksumsUrl(release: string, downloadBaseUrl: string = DEFAULT_DOWNLOAD_BASE_URL): string {
  return `${downloadBaseUrl.replace(/\/+$/, "")}/v${release}/SHA256SUMS`;
}

/** Returns the newest release of a minor version (`3.6`) whose checksums are in this package, if any. */
export function newestPinned(line: string): string | undefined {
  return PINNED_RELEASES.find((release) => minorVersion(release) === line);
}

/** Returns advice for a release without known checksums: the YAML to add, with a placeholder for each checksum. */
export function pinningAdvice(
  release: string,
  architectures: readonly Architecture[],
  downloadBaseUrl?: string,
): string {
  const line = releaseLine(release);
  const pinned = line === undefined ? undefined : newestPinned(line);
  // An older release may have the flaw that the user wants to fix.
  const isNewer = pinned !== undefined && compareReleases(pinned, release) > 0;
  return [
    `add its SHA-256 checksum, published in ${checksumsUrl(release, downloadBaseUrl)}:`,
    "  etcd:",
    `    release: ${release}`,
    "    sha256:",
    ...architectures.map(
      (architecture) => `      ${architecture}: <sha256 of ${tarballName(release, architecture)}>`,
    ),
    ...(isNewer ? [`or set etcd.release to ${pinned}, whose checksums are included`] : []),
  ].join("\n");
}

/**
 * Size limit for the database (bytes in use), above which routine checks skip comparing the members' data hashes. The
 * limit exists because hashing blocks writes: 2 GB take seconds, or over a minute if not in the page cache. See
 * `hashByRev` in https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/mvcc/kvstore.go
 */
export const MAX_HASHED_BYTES = 64 * 2 ** 20;
