/** Backups, and what a target implements to store and restore them. */
import type { BackupReport } from "../verification/options";
import type { Snapshot } from "./snapshot-file";

/**
 * Why or from what source a backup was taken.
 *
 * - `regular`: from a member that had a quorum. Only these are pruned, and only these count as the latest backup.
 * - `before-restore`: the state that a restore replaced.
 * - `before-upgrade`: the state before a change to another minor version.
 * - `no-quorum`: from a member that may have been out of date.
 * - `suspect`: from a member whose data may be corrupt.
 * - `imported`: the file of `restore --from`.
 */
export type BackupKind =
  "regular" | "before-restore" | "before-upgrade" | "no-quorum" | "suspect" | "imported";

export interface BackupFacts {
  readonly kind: BackupKind;
  /** When the backup was taken, as ISO 8601 in UTC with whole seconds: `2026-12-25T14:05:00Z`. */
  readonly time: string;
  readonly member: string;
  /** Revision up to which the backup has all writes. It may have a few later ones: see `MAX_INSPECTED_KEYS`. */
  readonly revision: number;
  /** Number of keys. Before etcd 3.6, this may include old revisions and internal entries. */
  readonly keys: number;
  readonly release: string;
}

/** An etcd snapshot with its checksum, compressed with gzip. */
export interface Backup extends BackupFacts {
  /** Identifies the backup in its store, e.g. a path. Users see {@link backupName}. */
  readonly id: string;
  /** Compressed size. */
  readonly sizeBytes: number;
}

/**
 * Returns a backup's file name, for example `20261225T140500Z_r3214_k120_v3.6.14_etcd-0.db.gz`. Kinds other than
 * `regular` are a prefix.
 */
export function backupName({ kind, time, revision, keys, release, member }: BackupFacts): string {
  const prefix = kind === "regular" ? "" : `${kind}_`;
  return `${prefix}${time.replace(/[-:]/g, "")}_r${revision}_k${keys}_v${release}_${member}.db.gz`;
}

/** The highest revision that fits the 15 digits in a backup's name. Longer numbers could lose precision. */
export const MAX_REVISION = 10 ** 15 - 1;

const NAME =
  /^(?:(before-restore|before-upgrade|no-quorum|suspect|imported)_)?(\d{8}T\d{6}Z)_r(\d{1,15})_k(\d+)_v([\dA-Za-z.-]+)_([\w.-]+)\.db\.gz$/;

/** Parses a name from {@link backupName}. Returns undefined for any other name. */
export function parseBackupName(name: string): BackupFacts | undefined {
  const [, kind = "regular", stamp = "", revision, keys, release = "", member = ""] = NAME.exec(name) ?? [];
  const time = stamp.replace(/^(....)(..)(..)T(..)(..)/, "$1-$2-$3T$4:$5:");
  if (Number.isNaN(Date.parse(time))) return undefined;
  return { kind: kind as BackupKind, time, member, revision: Number(revision), keys: Number(keys), release };
}

/** Whether both describe the same backup. An imported file's time is ignored, because a new download changes it. */
export const isSameBackup = (known: BackupFacts, given: BackupFacts): boolean =>
  known.revision === given.revision &&
  known.keys === given.keys &&
  (given.kind === "imported" || known.time === given.time);

/** Where the backups of one cluster are. Failures are `ExternalError`s. */
export interface BackupStore {
  /** The store's folder or URL, for messages. */
  readonly location: string;
  /** Lists the backups, in any order. */
  list(): Promise<readonly Backup[]>;
  /**
   * Writes the compressed backup to a new file with mode 0600.
   *
   * @param offsetBytes how much of its start to skip. @default 0
   */
  download(backup: Backup, file: string, offsetBytes?: number): Promise<void>;
  /** Stores a compressed and checked snapshot. It is listed only when it is complete. */
  add(file: string, facts: BackupFacts): Promise<Backup>;
  /** Returns the store's problems for `verify`, e.g. that the backups are on the members' own disks. */
  problems?(): Promise<readonly BackupProblem[]>;
}

export type BackupProblem = BackupReport["problems"][number];

/** The record of a restore. It is stored as JSON outside of etcd. */
export interface Restore {
  /** The backup to restore. It is always in the store, even if it came from a file. */
  readonly backup: Backup;
  /** The new `--initial-cluster-token`, which also identifies the restore. It is safe in file names. */
  readonly token: string;
  /** Hash of the names and peer URLs that the new data contains. */
  readonly members: string;
  /** Revision of the restored cluster. */
  readonly revision: number;
  /** How much the revision is raised: the value for `etcdutl snapshot restore --mark-compacted --bump-revision`. */
  readonly bumpRevision: number;
  /**
   * How far the restore has progressed.
   *
   * - `stopping`: the new data is prepared. Members may be stopped, and all have their old data.
   * - `switching`: members may have the new data.
   */
  readonly phase: "stopping" | "switching" | "done";
  /** Whether an earlier restore ended while `switching`, so that members may have different data. */
  readonly replacesUnfinished?: boolean | undefined;
  /** Name of the backup that undoes the restore. */
  readonly undo?: string | undefined;
  /** Name of the backup taken while the members still ran. It serves as `undo` until their final state is saved. */
  readonly liveUndo?: string | undefined;
  /** Whether the replaced data is kept only in the old data directories. */
  readonly withoutUndo?: boolean | undefined;
  /** The databases with writes that `undo` lacks so far, newest first. */
  readonly unsaved?: readonly OldDatabase[] | undefined;
  /** Whether too many members were killed or damaged, so that the last writes may only be in their write-ahead logs. */
  readonly undoMayLackWrites?: boolean | undefined;
  /** `undo` of the first of the unfinished restores that this one replaces. */
  readonly firstUndo?: string | undefined;
}

/** The file `member/snap/db` of a member that a restore has stopped. */
export interface OldDatabase {
  readonly member: string;
  /** Address of the member's machine over SSH, where a former machine can have the same member name. */
  readonly address?: string | undefined;
  /** The database's revision, as its machine reports it; undefined if the database is empty or damaged. */
  readonly revision?: number | undefined;
}

/** Parses the output of `last_revision` on a machine. Returns undefined if it is not a revision. */
export const parseRevision = (output: unknown): number | undefined =>
  typeof output === "string" && /^\d{1,15}\s*$/.test(output) ? Number(output) : undefined;

export interface StoppedMember {
  readonly state: StopState;
  /** The member's database; undefined if it has none. */
  readonly database: OldDatabase | undefined;
}

/**
 * How a member's etcd has ended. It keeps the next file of its log as `member/wal/*.tmp`, and deletes that when it
 * stops cleanly (`filePipeline` in server/storage/wal).
 */
export type StopState = "clean" | "killed" | "no-data";

/** Returns how a member's etcd has ended, from the names of the files in `member/wal`. */
export function stopStateOf(names: readonly string[]): StopState {
  const has = (ending: string): boolean => names.some((name) => name.endsWith(ending));
  if (!has(".wal")) return "no-data";
  return has(".tmp") ? "killed" : "clean";
}

/**
 * Restores the members of a cluster. The order of the calls is `prepare`, `write` (stopping), `stop`, `write`
 * (switching), `start`, `write` (done), `copyOldDatabase`, and `write` (done) with the final undo. Without a live
 * snapshot from a member with a quorum, `copyOldDatabase` directly follows `stop`.
 *
 * After an interruption, the next run repeats `start` if the phase is `switching`. In any other phase, or for a
 * different backup, it begins again with a new token. Before that, it may call `copyOldDatabase` and `write` for the
 * last restore, to complete its undo.
 */
export interface RestoreMachines {
  /** The members to restore. @default - those of the definition */
  readonly members?: readonly { readonly name: string }[];
  /** Size of the largest present database. Until `prepare` has ended, it may be 0 for unknown. */
  readonly databaseBytes: number;
  write(restore: Restore): Promise<void>;
  /**
   * Creates the new data directory of each member beside the one in use, and deletes those prepared for other tokens.
   */
  prepare(restore: Restore, snapshot: Snapshot): Promise<void>;
  /** Stops all members, including those that are no longer defined, and the leader last. Scans no database. */
  stop(restore: Restore): Promise<readonly StoppedMember[]>;
  /**
   * Moves the old data aside and the new data in, where this is not done yet, and starts all members without their
   * initial corruption check.
   */
  start(restore: Restore, timeoutMs: number): Promise<void>;
  /** Returns where `start` has moved the old data, for messages. */
  oldDataOf(restore: Restore): string;
  /** Copies a member's old database to a new file with mode 0600, whether or not `start` has moved it aside. */
  copyOldDatabase(restore: Restore, database: OldDatabase, file: string): Promise<void>;
}
