import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import {
  DEFAULT_DOWNLOAD_BASE_URL,
  minorVersion,
  newestPinned,
  OLDEST_SUPPORTED_RELEASE,
  pinningAdvice,
} from "../cluster/etcd-release";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { explainSystemError, joinOr } from "../common/messages";
import { findOnPath } from "../common/run-program";
import { defaultCacheDir } from "./cache";
import {
  hostArchitecture,
  readRelease,
  releaseMismatch,
  type EtcdProgram,
  type EtcdSearch,
  type EtcdFinder,
  type FoundEtcd,
  type MemberEtcd,
} from "./etcd-source";
import { expectedSha256, fromCache, hasDifferentChecksum } from "./from-cache";
import { fromPackage } from "./from-package";
import { fromMembers, fromPath, givenEtcd } from "./from-path";
import { fromRelease } from "./from-release";

export interface ResolveEtcdOptions {
  /**
   * The etcd release that the definition pins.
   *
   * @default - the release that the members run; for a new cluster, any supported release
   */
  readonly release?: string | undefined;
  /** The etcd binary and release that the members run, or last ran. @default - none, as for a new cluster */
  readonly members?: MemberEtcd | undefined;
  /** SHA-256 of the tarball of `release`, by architecture. @default - the checksum built into cdktf-etcd */
  readonly sha256?: EtcdSearch["sha256"] | undefined;
  /** Base URL from which releases are downloaded. @default - etcd's own releases */
  readonly downloadBaseUrl?: string | undefined;
  /** Folder for downloaded binaries. @default - `defaultCacheDir()` */
  readonly cacheDir?: string;
  /** Path of a binary to use. @default - search for one */
  readonly path?: string | undefined;
  /** Do not download anything. @default false */
  readonly offline?: boolean | undefined;
  /** Do not fall back to Debian's or Ubuntu's etcd package, which may be from an unstable suite. @default false */
  readonly withoutPackage?: boolean | undefined;
  /**
   * Whether etcd is needed only to check or restore backups. If so, errors do not suggest changing the members' etcd.
   *
   * @default false
   */
  readonly isForBackups?: boolean;
  /** Whether there is a cluster definition, so that error messages can suggest changing it. @default true */
  readonly hasDefinition?: boolean;
  readonly onProgress?: (line: string) => void;
  readonly signal?: AbortSignal | undefined;
}

/** The functions that find an etcd binary without downloading, in the order in which they are tried. */
const LOCAL_SOURCES: readonly EtcdFinder[] = [fromMembers, fromPath, fromCache];
const download: EtcdFinder = (search) => fromRelease({ ...search, release: releaseToDownload(search) });
const SOURCES: Readonly<Record<EtcdProgram, readonly EtcdFinder[]>> = {
  etcd: [...LOCAL_SOURCES, download, fromPackage],
  etcdctl: [fromCache, download, fromPackage],
  etcdutl: [fromCache, download],
};

/**
 * Finds an etcd binary to run on this machine, and downloads one if necessary.
 *
 * @throws ExternalError if none can be found or downloaded. It never falls back from a pinned release to another.
 */
export async function resolveEtcd(
  options: ResolveEtcdOptions = {},
  program: EtcdProgram = "etcd",
): Promise<FoundEtcd> {
  const search = searchFor(options, program);
  if (options.path !== undefined) return givenEtcd(options.path, search);
  return searchSources(search, options).catch((error: unknown) => {
    throw explainSystemError("cannot search for etcd", error);
  });
}

function searchFor(options: ResolveEtcdOptions, program: EtcdProgram): EtcdSearch {
  return {
    program,
    release: options.release ?? (options.path === undefined ? options.members?.release : undefined),
    members: options.members,
    sha256: (options.release && options.sha256) || {},
    downloadBaseUrl: options.downloadBaseUrl ?? DEFAULT_DOWNLOAD_BASE_URL,
    cacheDir: resolve(options.cacheDir ?? defaultCacheDir()),
    architecture: hostArchitecture(),
    signal: options.signal,
    onProgress: options.onProgress ?? (() => undefined),
  };
}

/** Returns the release to download. For a minor version such as "3.6", it is the newest patch with known checksums. */
function releaseToDownload({ release }: EtcdSearch): string | undefined {
  return newestPinned(release ?? "") ?? release;
}

/** An etcdctl or etcdutl binary that runs on this machine. */
interface FoundProgram {
  /** Absolute path of the program. */
  readonly file: string;
  readonly release: string;
}

/**
 * Finds an etcdctl or etcdutl binary with the cluster's minor version: next to the etcd binary, in PATH or in the
 * cache. Otherwise, downloads it.
 *
 * @throws ExternalError if it can be neither found nor downloaded
 */
export async function resolveProgram(
  program: "etcdctl" | "etcdutl",
  { path, ...options }: ResolveEtcdOptions,
): Promise<FoundProgram> {
  const { release: pinned, members, signal } = options;
  const wanted = pinned ?? members?.release;
  const isOutdated = hasDifferentChecksum(members?.etcd ?? "", searchFor(options, program));
  const besideEtcd = [path, isOutdated ? undefined : members?.etcd].flatMap((etcd) =>
    etcd === undefined ? [] : [join(dirname(resolve(etcd)), program)],
  );

  for (const file of [...besideEtcd.filter(existsSync), ...findOnPath(program)]) {
    const { release } = await readRelease(file, signal, program);
    if (release !== undefined && releaseMismatch(release, wanted && minorVersion(wanted)) === undefined) {
      return { file, release };
    }
  }

  const { etcd, release } = await resolveEtcd(options, program);
  return { file: join(dirname(etcd), program), release };
}

async function searchSources(search: EtcdSearch, options: ResolveEtcdOptions): Promise<FoundEtcd> {
  const tried: string[] = [];
  for (const source of options.offline ? LOCAL_SOURCES : SOURCES[search.program]) {
    if (search.signal?.aborted) throw new ExternalError("interrupted while searching for etcd");
    if (source === fromPackage && options.withoutPackage === true) continue;

    const { found, misses, isQuiet = false } = await source(search);
    tried.push(...misses);
    if (search.program === "etcd" && !isQuiet) misses.forEach(search.onProgress);
    if (found !== undefined) return found;
  }

  const wanted = search.release ?? `${OLDEST_SUPPORTED_RELEASE} or newer`;
  const isKept = options.release === undefined && options.members !== undefined;
  const note = isKept ? " (the release that the members run)" : "";
  const lines = [`${search.program} ${wanted} not found${note}:`, ...tried.map((miss) => `  - ${miss}`)];
  throw new ExternalError(lines.join("\n"), { remedy: remedyFor(search, options) });
}

function remedyFor(search: EtcdSearch, options: ResolveEtcdOptions): string {
  const { release, members, offline, isForBackups = false } = options;
  if (offline) {
    return `run ${quotedCommand("up")}, which downloads it before it stops a member, or install it in PATH`;
  }

  const programs = isForBackups ? "etcd and etcdutl" : search.program;
  const install = `install ${[programs, search.release].filter(Boolean).join(" ")} in PATH`;
  if (options.hasDefinition === false) return install;

  const isForMembers = search.program === "etcd" && !isForBackups;
  const pinning = search.program === "etcd" ? adviceToPin(search) : undefined;
  const ways = [install];
  if (isForMembers) ways.push("set local.etcdPath");
  // Without a checksum, nothing is downloaded from a mirror either.
  if (pinning === undefined && ["linux", "darwin"].includes(process.platform)) {
    ways.push("set etcd.downloadBaseUrl to a reachable mirror");
  }

  // Backups and other programs must not be a reason to change the release of a cluster.
  if (isForMembers && members !== undefined) ways.push("set etcd.release to upgrade all members");
  else if (isForMembers && release !== undefined) {
    ways.push("remove etcd.release to use any supported release");
  }
  return pinning === undefined ? joinOr(ways) : `${pinning}\notherwise, ${joinOr(ways)}`;
}

/** Returns advice to add the release's checksum to the cluster definition; undefined if it is known or not needed. */
function adviceToPin(search: EtcdSearch): string | undefined {
  const { architecture, downloadBaseUrl } = search;
  const release = releaseToDownload(search);
  if (process.platform !== "linux" || architecture === undefined) return undefined;
  if (release === undefined || expectedSha256(search, release) !== undefined) return undefined;
  return `to download etcd ${release}, ${pinningAdvice(release, [architecture], downloadBaseUrl)}`;
}
