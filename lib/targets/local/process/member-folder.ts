import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import type { EtcdBinary } from "../../../binaries/etcd-source";
import type { ActualMember } from "../../../changes/cluster-state";
import { parseRelease } from "../../../cluster/etcd-release";
import { ExternalError, orUndefined } from "../../../common/errors";
import { reasonOf } from "../../../common/messages";
import { readPart } from "../../../common/read-part";

/** Files of a local member. */
export interface MemberFolder {
  readonly memberName: string;
  readonly path: string;
  /** All settings as `ETCD_*` variables, in the format of systemd. */
  readonly envFile: string;
  readonly logFile: string;
  /** `ETCD_DATA_DIR`. It is kept when the member stops. */
  readonly dataDir: string;
  /** The release that last used the data, and the path of its binary. */
  readonly dataReleaseFile: string;
  /** The record of the member's process. */
  readonly recordFile: string;
}

/** @param stateDir the cluster's folder, e.g. `.cdktf-etcd/<cluster>` */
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

/** If a file belongs to another user, for example after `sudo cdktf-etcd up`. */
export const OWNER_REMEDY =
  'run the command as the owner of the files, or change their owner: sudo chown -R "$(id -un)" .cdktf-etcd';

/** @returns undefined if there is no data, or its release is unknown */
export function dataReleaseOf(folder: MemberFolder): EtcdBinary | undefined {
  if (!hasData(folder)) return undefined;
  const text = orUndefined(() => readFileSync(folder.dataReleaseFile, "utf8")) ?? "";
  const [release = "", etcd = ""] = text.split("\n");
  return parseRelease(release) === undefined ? undefined : { release, etcd };
}

/**
 * Written to a separate file, because the process record is deleted when the member stops. The file also shows that the
 * member has had a write-ahead log.
 */
export function writeDataRelease(folder: MemberFolder, { release, etcd }: EtcdBinary): void {
  writeFileSync(folder.dataReleaseFile, `${release}\n${etcd}\n`);
}

export function hasData(folder: MemberFolder): boolean {
  return namesIn(folder.dataDir).length > 0;
}

/** Names of the files of the write-ahead log. */
export const logFilesOf = (folder: MemberFolder): string[] => namesIn(join(folder.dataDir, "member", "wal"));

/** Whether there is a write-ahead log. Without one, etcd starts as a new member and ignores the other data. */
export function hasLog(folder: MemberFolder): boolean {
  return logFilesOf(folder).some((name) => name.endsWith(".wal"));
}

/** Whether etcd has logged that it has joined a quorum: `serve` in etcd's server/embed/serve.go. */
export const wasReady = ({ logFile }: MemberFolder): boolean =>
  existsSync(logFile) && readFileSync(logFile).includes("ready to serve client requests");

/** etcd creates its write-ahead log some time after its start. Before that, it has nothing to lose. */
export function dataStateOf(folder: MemberFolder, isRunning: boolean): ActualMember["data"] {
  if (hasLog(folder)) return "kept";
  if (existsSync(folder.dataReleaseFile)) return "lost";
  return isRunning && (!existsSync(folder.logFile) || wasReady(folder)) ? "lost" : "none";
}

/**
 * The beginning of the write-ahead log, which differs between members: etcd writes the IDs of the member and its
 * cluster there (`Create` in https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/wal/wal.go).
 *
 * @returns undefined if the log is missing or incomplete
 */
export function logStartOf(folder: MemberFolder): string | undefined {
  const path = join(folder.dataDir, "member", "wal");
  const [first] = namesIn(path)
    .filter((name) => name.endsWith(".wal"))
    .sort();
  if (first === undefined) return undefined;
  const bytes = 64;
  const start = readPart(join(path, first), 0, bytes);
  return start.length < bytes ? undefined : start.toString("latin1");
}

/** For names of files and folders. */
const timestamp = (): string => new Date().toISOString().slice(0, 19).replaceAll(":", "-");

/**
 * Moves data away that etcd cannot start with.
 *
 * @param to the new path. @default - one with the time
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
 * Databases of the member, including those in data that was moved away. They contain all keys, even if the write-ahead
 * log is missing.
 */
export function databasesOf(folder: MemberFolder): string[] {
  return namesIn(folder.path)
    .filter((name) => name.startsWith(basename(folder.dataDir)))
    .map((name) => databaseIn(join(folder.path, name)))
    .filter((file) => existsSync(file) && !isBlank(file));
}

/** A start that fails turns an empty file into a database of 16 MiB, which does not even list the members. */
const isBlank = (database: string): boolean =>
  statSync(database).size < 17 * 2 ** 20 && !readFileSync(database).includes("peerURLs");

export const databaseIn = (dataDir: string): string => join(dataDir, "member", "snap", "db");

/** @throws ExternalError if the data belongs to another user, so that it does not look like missing data */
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
