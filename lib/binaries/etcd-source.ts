import {
  compareReleases,
  minorVersion,
  OLDEST_SUPPORTED_RELEASE,
  isRelease,
  type Architecture,
} from "../cluster/etcd-release";
import { tryOrUndefined } from "../common/errors";
import { readPart } from "../common/read-part";
import { runProgram } from "../common/run-program";

/** Where an etcd binary came from. */
export type EtcdOrigin = "given" | "members" | "path" | "cache" | "release" | "package";

/** The executables in an etcd release. Debian and Ubuntu do not package etcdutl. */
export type EtcdProgram = "etcd" | "etcdctl" | "etcdutl";

/** The etcd binary and release that a cluster's members run, or last ran. */
export interface MemberEtcd {
  /** The etcd release that the members need: exact (`3.6.14`), or a minor version (`3.6`) to allow any patch. */
  readonly release: string;
  /** Path of the binary, if known. The file may no longer exist. */
  readonly etcd: string | undefined;
  /** The etcd binary's exact release, if already known. @default - read from `etcd --version` */
  readonly knownRelease?: string | undefined;
}

/** Options for finding or downloading an etcd binary. */
export interface EtcdSearch {
  /** The executable to find: etcd, etcdctl or etcdutl. It must be in the same folder as the etcd binary. */
  readonly program: EtcdProgram;
  /** The etcd release (`3.6.14`) or minor version (`3.6`) to find. @default - any supported release */
  readonly release: string | undefined;
  /** The etcd binary and release that the members run, or last ran. Undefined if unknown, e.g. for a new cluster. */
  readonly members: MemberEtcd | undefined;
  /** Expected SHA-256 of the etcd release tarball for each CPU architecture, from the definition's `etcd.sha256`. */
  readonly sha256: Readonly<Partial<Record<Architecture, string>>>;
  readonly downloadBaseUrl: string;
  readonly cacheDir: string;
  /** This machine's CPU architecture. Undefined if it is neither amd64 nor arm64. */
  readonly architecture: Architecture | undefined;
  readonly signal: AbortSignal | undefined;
  /** Prints a progress message. */
  readonly onProgress: (line: string) => void;
}

export interface EtcdBinary {
  /** Absolute path of the binary. */
  readonly etcd: string;
  readonly release: string;
}

/** The result of a successful search: an etcd binary that runs on this machine and has the requested release. */
export interface FoundEtcd extends EtcdBinary {
  readonly origin: EtcdOrigin;
  /** A line for the user that names the binary's release, where it was found, and its path. */
  readonly detail: string;
}

/** Builds the result of a search for an etcd binary, with a message like `etcd 3.6.14 from PATH: /usr/bin/etcd`. */
export function foundEtcd(etcd: string, release: string, origin: EtcdOrigin, source: string): FoundEtcd {
  return { etcd, release, origin, detail: `etcd ${release} from ${source}: ${etcd}` };
}

/** The result of looking for an etcd binary in one place, such as PATH. `misses` says why candidates were not used. */
export interface SourceAnswer {
  readonly found?: FoundEtcd;
  readonly misses: readonly string[];
  /**
   * Whether to hide this source's "etcd binary not found" messages (`misses`), unless no other source has etcd either.
   * Set if finding nothing is normal, as with an empty cache.
   *
   * @default false
   */
  readonly isQuiet?: boolean;
}

export type EtcdFinder = (search: EtcdSearch) => Promise<SourceAnswer>;

/**
 * Returns a message such as `is etcd 3.5.21, not 3.6` if `release` does not match `wanted`, or else undefined.
 *
 * @param wanted an exact release, a minor version, or undefined for any supported release
 */
export function releaseMismatch(release: string, wanted: string | undefined): string | undefined {
  if (wanted !== undefined) {
    const offered = isRelease(wanted) ? release : minorVersion(release);
    return offered === wanted ? undefined : `is etcd ${release}, not ${wanted}`;
  }

  const isTooOld = compareReleases(release, OLDEST_SUPPORTED_RELEASE) < 0;
  return isTooOld ? `is etcd ${release}, older than ${OLDEST_SUPPORTED_RELEASE}` : undefined;
}

/** Returns this machine's CPU architecture as etcd's downloads name it: `amd64`, `arm64`, or else undefined. */
export function hostArchitecture(): Architecture | undefined {
  if (process.arch === "x64") return "amd64";
  return process.arch === "arm64" ? "arm64" : undefined;
}

/** The release of a binary, or why it cannot be used. */
type ReleaseAnswer =
  | { readonly release: string; readonly problem?: undefined }
  | { readonly release?: undefined; readonly problem: string };

// On a busy machine, loading the binary (25 MB) can take a second.
const VERSION_TIMEOUT_MS = 20_000;

/**
 * Runs an etcd, etcdctl or etcdutl binary to read its release. Returns the release, or why the binary is unusable on
 * this machine.
 */
export async function readRelease(
  file: string,
  signal?: AbortSignal,
  program: EtcdProgram = "etcd",
): Promise<ReleaseAnswer> {
  const formatProblem = checkFormat(file);
  if (formatProblem !== undefined) return { problem: formatProblem };

  const result = await runProgram(file, [program === "etcd" ? "--version" : "version"], {
    // Without the caller's ETCD_* variables: etcd fails if one is invalid.
    // On arm64, etcd 3.4 needs ETCD_UNSUPPORTED_ARCH even to report that it is too old.
    env: { PATH: process.env["PATH"], HOME: process.env["HOME"], ETCD_UNSUPPORTED_ARCH: "arm64" },
    timeoutMs: VERSION_TIMEOUT_MS,
    signal,
  });

  const release = /^etcd(?:ctl|utl)? version: (\S+)$/im.exec(result.stdout)?.[1];
  if (release !== undefined && isRelease(release)) return { release };
  if (release !== undefined) return { problem: `is etcd "${release}", which is not a final release` };
  if (result.failure !== undefined) return { problem: `does not run on this machine: ${result.failure}` };
  return { problem: `is not etcd: "--version" does not print "etcd Version: ..."` };
}

/**
 * Returns the release of an etcd binary, e.g. `3.6.14`. Returns a problem instead if the binary does not run, or if its
 * release is unsupported or not the one that `search.release` asks for.
 *
 * @param known the binary's release, if already known. @default - read from `etcd --version`
 */
export async function matchingRelease(
  etcd: string,
  search: EtcdSearch,
  known?: string,
): Promise<ReleaseAnswer> {
  const answer: ReleaseAnswer =
    known === undefined ? await readRelease(etcd, search.signal) : { release: known };
  const problem = answer.release === undefined ? undefined : releaseMismatch(answer.release, search.release);
  return problem === undefined ? answer : { problem };
}

// e_machine of elf(5) for what Node calls process.arch.
const ELF_MACHINES: Readonly<Record<string, number>> = { x64: 62, arm64: 183 };

/**
 * Returns why Linux cannot execute a file, judging by its header; undefined if the header is fine. Without this check,
 * Node's execvp(3) would run an invalid file, such as an incomplete download, as a shell script.
 */
function checkFormat(file: string): string | undefined {
  if (process.platform !== "linux") return undefined;

  // If the file cannot be read, running it reports the reason. A short file is padded with zeros.
  const header = tryOrUndefined(() => Buffer.concat([readPart(file, 0, 20)], 20));
  if (header === undefined || header.toString("latin1", 0, 2) === "#!") return undefined;
  if (header.toString("latin1", 0, 4) !== "\x7fELF") return "is not an executable";

  const machine = ELF_MACHINES[process.arch];
  const same = machine === undefined || header.readUInt16LE(18) === machine;
  return same ? undefined : `is not built for ${process.arch}`;
}
