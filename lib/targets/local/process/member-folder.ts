import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import type { EtcdBinary } from "../../../binaries/etcd-source";
import type { ActualMember } from "../../../changes/cluster-state";
import { LOG_HEADER_BYTES, memberIdInLog } from "../../../changes/log-header";
import { isRelease } from "../../../cluster/etcd-release";
import { ExternalError, tryOrUndefined } from "../../../common/errors";
import { reasonOf } from "../../../common/messages";
import { readPart } from "../../../common/read-part";

/** Paths of the files of a member of a local cluster. */
export interface MemberFolder {
  readonly memberName: string;
  readonly path: string;
  /** Path of the member's etcd configuration: `ETCD_*` variables in systemd's `EnvironmentFile` format. */
  readonly envFile: string;
  readonly logFile: string;
  /** etcd's data directory (`ETCD_DATA_DIR`). It is kept when the member stops. */
  readonly dataDir: string;
  /** File that records which etcd release and binary last ran on the member's data. */
  readonly dataReleaseFile: string;
  /** JSON file that describes the member's etcd process, e.g. its PID and start time. */
  readonly recordFile: string;
}

/**
 * Returns the paths of a member's files.
 *
 * @param stateDir the cluster's folder, e.g. `.cdktf-etcd/<cluster>`
 */
export function memberFolder(stateDir: string, memberName: string): MemberFolder {
  const path = join(membersFolder(stateDir), memberName);
  return {
    memberName,
    path,
    envFile: join(path, "etcd.env"),
    logFile: join(path, "etcd.log"),
    dataDir: join(path, "data"),
    dataReleaseFile: join(path, "data-release"),
    recordFile: join(path, "process.json"),
  };
}

/** The parent of all member folders. */
export function membersFolder(stateDir: string): string {
  // Absolute, because etcd runs in another working directory.
  return resolve(stateDir, "members");
}

/** Advice for a file that belongs to another user, for example after `sudo cdktf-etcd up`. */
export const OWNER_REMEDY =
  'run the command as the owner of the files, or change their owner: sudo chown -R "$(id -un)" .cdktf-etcd';

/** Returns the etcd release and binary that last used the member's data; undefined without data, or if unknown. */
export function dataReleaseOf(folder: MemberFolder): EtcdBinary | undefined {
  if (!hasData(folder)) return undefined;
  const text = tryOrUndefined(() => readFileSync(folder.dataReleaseFile, "utf8")) ?? "";
  const [release = "", etcd = ""] = text.split("\n");
  return isRelease(release) ? { release, etcd } : undefined;
}

/** Writes the member's `data-release` file, which names the etcd release and binary that last ran on its data. */
export function writeDataRelease(folder: MemberFolder, { release, etcd }: EtcdBinary): void {
  writeFileSync(folder.dataReleaseFile, `${release}\n${etcd}\n`);
}

export function hasData(folder: MemberFolder): boolean {
  return namesIn(folder.dataDir).length > 0;
}

/** Names of the files of the write-ahead log. */
export const walFilesOf = (folder: MemberFolder): string[] => namesIn(join(folder.dataDir, "member", "wal"));

/** Whether there is a write-ahead log. Without one, etcd starts as a new member and ignores the other data. */
export function hasWal(folder: MemberFolder): boolean {
  return walFilesOf(folder).some((name) => name.endsWith(".wal"));
}

/** Whether the member's log file contains etcd's "ready to serve client requests" message (server/embed/serve.go). */
export const wasReady = ({ logFile }: MemberFolder): boolean =>
  // etcd logs this message only after the member has joined a quorum.
  existsSync(logFile) && readFileSync(logFile).includes("ready to serve client requests");

/**
 * Returns whether the member has its data (`kept`), had data that is now gone (`lost`), or has none yet (`none`). A
 * starting member that has not yet created its write-ahead log counts as `none`.
 */
export function dataStateOf(folder: MemberFolder, isRunning: boolean): ActualMember["data"] {
  if (hasWal(folder)) return "kept";
  // Unlike `process.json`, this file is kept when the member stops, so it proves that the member once had data.
  if (existsSync(folder.dataReleaseFile)) return "lost";
  return isRunning && (!existsSync(folder.logFile) || wasReady(folder)) ? "lost" : "none";
}

/** Returns the ID of the member that wrote the write-ahead log; undefined if the log is missing or damaged. */
export function logMemberIdOf(folder: MemberFolder): string | undefined {
  const path = join(folder.dataDir, "member", "wal");
  const [first] = namesIn(path)
    .filter((name) => name.endsWith(".wal"))
    .sort();
  return first === undefined ? undefined : memberIdInLog(readPart(join(path, first), 0, LOG_HEADER_BYTES));
}

/** Returns the current time in a form that suits file names. */
const timestamp = (): string => new Date().toISOString().slice(0, 19).replaceAll(":", "-");

/**
 * Renames the member's data directory, so that the data is kept but etcd no longer uses it.
 *
 * @param to the new path. @default - the old path with a timestamp
 * @returns the new path; undefined if the member has no data
 */
export function setDataAside(folder: MemberFolder, to?: string): string | undefined {
  if (!hasData(folder)) return undefined;
  const first = to ?? `${folder.dataDir}-${timestamp()}`;
  let path = first;
  for (let count = 2; existsSync(path); count += 1) path = `${first}-${count}`;
  renameSync(folder.dataDir, path);
  rmSync(folder.dataReleaseFile, { force: true });
  return relative("", path);
}

/**
 * Returns the paths of the member's non-empty etcd database files, from which keys could be recovered. Searches its
 * current data directory and renamed old ones.
 */
export function databasesOf(folder: MemberFolder): string[] {
  // Keys can be recovered even without the write-ahead log.
  return namesIn(folder.path)
    .filter((name) => name.startsWith(basename(folder.dataDir)))
    .map((name) => databaseIn(join(folder.path, name)))
    .filter((file) => existsSync(file) && !isBlank(file));
}

/**
 * Whether an etcd database file has no content, not even a member list. The size alone does not show this, because a
 * failed start of etcd grows an empty file to 16 MiB.
 */
const isBlank = (database: string): boolean =>
  statSync(database).size < 17 * 2 ** 20 && !readFileSync(database).includes("peerURLs");

export const databaseIn = (dataDir: string): string => join(dataDir, "member", "snap", "db");

/**
 * Lists the entries of a folder; empty if the folder does not exist.
 *
 * @throws ExternalError if the folder cannot be read, which must not be mistaken for missing data
 */
function namesIn(path: string): string[] {
  try {
    return readdirSync(path);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? error.code : undefined;
    if (code === "ENOENT" || code === "ENOTDIR") return [];
    throw new ExternalError(`cannot read ${relative("", path)}: ${reasonOf(error)}`, {
      remedy: OWNER_REMEDY,
      cause: error,
    });
  }
}
