/** Checks, unpacks and compresses snapshots on this machine. Only their owner can read the files. */
import { createWriteStream, mkdtempSync } from "node:fs";
import { appendFile, mkdir, rename, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { PassThrough } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import type { EtcdTools } from "../binaries/tools";
import type { NewMember } from "../changes/membership";
import { initialCluster } from "../cluster/cluster";
import { compareReleases, minorVersion, isRelease } from "../cluster/etcd-release";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import type { StepProgress } from "../common/heartbeat";
import { DELETE_OLD_DATA, explainSystemError, humanizeBytes, reasonOf } from "../common/messages";
import { runProgram, type ProgramResult } from "../common/run-program";
import { sideBySide } from "../common/side-by-side";
import { createWatchedFolder, type WatchedFolder } from "../common/watchdog";
import type { Authentication } from "./auth-buckets";
import {
  firstBytes,
  hashContent,
  isDamagedGzip,
  isDatabase,
  isGzip,
  SnapshotHash,
  type Checksum,
} from "./checksum";
import { CHUNK_BYTES, readChunks, scanFile, WRITE_OPTIONS } from "./chunks";
import { whileCompressing } from "./compress";
import { replaceBuckets, storageVersion, usedBytes } from "./database-format";
import { OVERHEAD_BYTES } from "./temporary-space";

/** Timeout for running etcdutl or etcd on a snapshot, long enough for the largest databases. */
export const TOOL_TIMEOUT_MS = 3_600_000;

export interface Workspace extends StepProgress {
  readonly tools: EtcdTools;
  /** A private folder for temporary files. */
  readonly folder: string;
}

type ToolContext = Pick<Workspace, "tools" | "signal">;

/** A local etcd snapshot file that has been verified. It is uncompressed, and ends with its checksum. */
export interface Snapshot {
  /** What the snapshot is called in messages, for example `the snapshot of etcd-0`. */
  readonly label: string;
  readonly file: string;
  readonly revision: number;
  readonly keys: number;
  readonly sizeBytes: number;
  /** Version of the file format, e.g. `3.6.0`. Releases before 3.6 do not write it. */
  readonly version: string | undefined;
  /** Whether this file differs from the stored backup, because it is defragmented or has other users. @default false */
  readonly isChanged?: boolean;
}

/** Whether data from etcd `version` is too new for the given etcd binaries, e.g. 3.6 data for 3.5 binaries. */
export const isNewerThanTools = (version: string | undefined, { release }: EtcdTools): boolean =>
  version !== undefined &&
  isRelease(version) &&
  compareReleases(minorVersion(version), minorVersion(release)) > 0;

export class DamagedSnapshotError extends ExternalError {
  constructor(label: string, reason: string) {
    super(`${label} is damaged or incomplete: ${reason}`, {
      remedy: `use a different backup; ${quotedCommand("backup")} lists them`,
    });
  }
}

function createTemporaryFolder(): WatchedFolder {
  try {
    return createWatchedFolder(join(tmpdir(), "etcd-backup-"));
  } catch (cause) {
    throw new ExternalError(`cannot create a temporary folder in ${tmpdir()}: ${reasonOf(cause)}`, {
      remedy: "set TMPDIR to a writable folder",
      cause,
    });
  }
}

/** Calls `use` with a private folder, which is removed afterwards, even if this process is killed. */
export async function withTemporaryFolder<T>(use: (folder: string) => Promise<T>): Promise<T> {
  const { path, remove } = createTemporaryFolder();
  // A second Ctrl-C exits at once.
  process.once("exit", remove);
  try {
    return await use(path);
  } catch (error) {
    throw explainFileError("cannot process the backup", error);
  } finally {
    process.off("exit", remove);
    remove();
  }
}

/**
 * Converts a file system error into an error for the user, like {@link explainSystemError}. If a disk is full, it adds
 * how much room the temporary folder needs.
 */
export function explainFileError(what: string, error: unknown): unknown {
  const hasAdvice = error instanceof ExternalError && error.remedy !== undefined;
  if (hasAdvice || !reasonOf(error).includes("no space left on device")) {
    return explainSystemError(what, error);
  }

  return new ExternalError(reasonOf(error), {
    remedy: `free some disk space; ${tmpdir()} (TMPDIR) needs room for two copies of the database, plus ${humanizeBytes(OVERHEAD_BYTES)}\non a member's disk, you can ${DELETE_OLD_DATA}`,
    cause: error,
  });
}

/** Returns an unused path in the temporary folder. */
export const temporaryFile = ({ folder }: Pick<Workspace, "folder">): string =>
  join(mkdtempSync(join(folder, "f")), "db");

/** Archive formats that third-party backup tools write, each as name, offset and magic bytes in hexadecimal. */
const ARCHIVES = [
  ["zip", 0, "504b0304"],
  ["zstd", 0, "28b52ffd"],
  ["xz", 0, "fd377a585a"],
  ["bzip2", 0, "425a68"],
  ["tar", 257, "7573746172"],
] as const;

/**
 * Copies a snapshot or etcd database file to the temporary folder, decompresses it if gzipped, and verifies it.
 *
 * @throws {ExternalError} with the reason why it cannot be used
 */
export async function unpack(source: string, label: string, workspace: Workspace): Promise<Snapshot> {
  const file = temporaryFile(workspace);
  workspace.onStep?.(`unpacking ${label}`);

  const isCompressed = isGzip(firstBytes(source));
  const decoder = isCompressed ? createGunzip({ chunkSize: CHUNK_BYTES }) : new PassThrough();
  const hash = new SnapshotHash();
  async function* hashed(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      hash.update(chunk);
      yield chunk;
    }
  }

  try {
    await pipeline(readChunks(source), decoder, hashed, createWriteStream(file, WRITE_OPTIONS), {
      signal: workspace.signal,
    });
  } catch (error) {
    throw isDamagedGzip(error) ? new DamagedSnapshotError(label, (error as Error).message) : error;
  }

  return checkSnapshot(file, label, workspace, hash.finish());
}

/**
 * Verifies an uncompressed snapshot file, and returns its revision, key count and size. Also accepts a plain copy of
 * etcd's database file, and turns it into a snapshot by appending a checksum.
 *
 * @param checksum the result of hashing the file while it was written. @default - the file is hashed now
 */
export async function checkSnapshot(
  file: string,
  label: string,
  workspace: Workspace,
  checksum?: Checksum,
): Promise<Snapshot> {
  workspace.onStep?.(`checking ${label}`);

  const start = firstBytes(file);
  if (!isDatabase(start)) {
    const [format] = ARCHIVES.find(([, at, magic]) => start.toString("hex", at).startsWith(magic)) ?? [];
    if (format === undefined) throw new DamagedSnapshotError(label, "it is not an etcd v3 snapshot");
    throw new ExternalError(`${label} is in the ${format} format`, {
      remedy: "extract the snapshot, and use that file",
    });
  }

  const requireWhole = async (): Promise<Checksum> => {
    const result = checksum ?? (await hashContent(scanFile(file, workspace.signal)));
    if (result.state === "broken") throw new DamagedSnapshotError(label, "wrong checksum");
    if (result.state === "no-checksum" && (await stat(file)).size < usedBytes(start)) {
      throw new DamagedSnapshotError(label, "unexpected end of file");
    }
    return result;
  };

  // etcdutl loads one page at a time, which is several times slower unless the hash has just read them in sequence.
  const [{ state, digest }, snapshot] = await sideBySide(
    requireWhole(),
    (signal) => readStatus(file, label, { ...workspace, signal }),
    workspace.signal,
  );
  if (state === "no-checksum") await appendFile(file, digest);
  return { ...snapshot, version: snapshot.version ?? (await storageVersion(file)) };
}

/** Shrinks a snapshot with `etcdutl defrag`, and returns it at a new path. The original path no longer exists. */
export async function defragment({ file, label }: Snapshot, workspace: Workspace): Promise<Snapshot> {
  workspace.onStep?.(`defragmenting ${label}`);
  const dataDir = temporaryFile(workspace);
  const database = join(dataDir, "member", "snap", "db");
  await mkdir(dirname(database), { recursive: true });
  await rename(file, database);

  const { failure } = await runEtcdutl(["defrag", `--data-dir=${dataDir}`], workspace);
  if (failure !== undefined) throw new ExternalError(`cannot defragment ${label}: ${failure}`);
  return { ...(await checkSnapshot(database, label, workspace)), isChanged: true };
}

/** Replaces the users and roles in a snapshot's file, and checks the file again. */
export async function replaceUsers(
  snapshot: Snapshot,
  { buckets }: Authentication,
  workspace: Workspace,
): Promise<Snapshot> {
  await replaceBuckets(snapshot.file, buckets);
  const { sizeBytes } = await checkSnapshot(snapshot.file, `the copy of ${snapshot.label}`, workspace);
  // The revision and the key count stay those of the backup, so that a temporary etcd is compared with them.
  return { ...snapshot, sizeBytes, isChanged: true };
}

async function runEtcdutl(args: readonly string[], { tools, signal }: ToolContext): Promise<ProgramResult> {
  // ETCDCTL_* variables of the shell would conflict with the flags.
  const env = { PATH: process.env["PATH"] };
  const result = await runProgram(tools.etcdutl, args, { env, signal, timeoutMs: TOOL_TIMEOUT_MS });
  return { ...result, failure: result.failure && (errorIn(result.stderr) ?? result.failure) };
}

/** Runs `etcdutl snapshot status`, which checks the structure of the database, but not its checksum. */
async function readStatus(file: string, label: string, workspace: Workspace): Promise<Snapshot> {
  const args = ["snapshot", "status", file, "--write-out=json"];
  const { stdout, failure, exitCode } = await runEtcdutl(args, workspace);
  // A program that timed out or was killed has found nothing.
  if (exitCode === undefined) throw new ExternalError(`cannot check ${label} with etcdutl: ${failure}`);
  if (failure !== undefined) throw new DamagedSnapshotError(label, failure);

  const { revision, totalKey, totalSize, version } = JSON.parse(stdout) as {
    revision: number;
    totalKey: number;
    totalSize: number;
    version?: string;
  };
  return {
    label,
    file,
    revision,
    keys: totalKey,
    sizeBytes: totalSize,
    version: version === "" ? undefined : version,
  };
}

/** Extracts the error message from the output of etcd or etcdutl, without the stack trace; undefined if none. */
export const errorIn = (output: string): string | undefined =>
  /^(?:Error|panic|fatal error): (.*)/m.exec(output)?.[1] ??
  /"level":"fatal".*?"error":"(.*?)"[,}]/.exec(output)?.[1];

/** Calls `use` with the path of a gzipped copy of the snapshot, and deletes the copy afterwards. */
export function withCompressed<T>(
  { file }: Snapshot,
  signal: AbortSignal,
  use: (file: string) => Promise<T>,
): Promise<T> {
  return whileCompressing(file, signal, async ({ finish }) => use(await finish()));
}

/** The flags of `etcdutl snapshot restore` for one member, without `--data-dir`. */
export function restoreFlags(
  { name, peerUrl }: NewMember,
  members: readonly NewMember[],
  { token, bumpRevision }: { readonly token: string; readonly bumpRevision: number },
): string[] {
  return [
    `--name=${name}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=${initialCluster(members)}`,
    `--initial-cluster-token=${token}`,
    ...(bumpRevision === 0 ? [] : [`--bump-revision=${bumpRevision}`, "--mark-compacted"]),
  ];
}

/** Creates an etcd data directory by running `etcdutl snapshot restore`. `label` is used in error messages. */
export async function createDataDir(
  label: string,
  args: readonly string[],
  workspace: ToolContext,
): Promise<void> {
  const { failure } = await runEtcdutl(["snapshot", "restore", ...args], workspace);
  if (failure !== undefined) throw new ExternalError(`cannot restore ${label}: ${failure}`);
}
