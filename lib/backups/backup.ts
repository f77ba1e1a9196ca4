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
 * - `imported`: a file that the user passed to `restore --from`.
 */
export type BackupKind = (typeof BACKUP_KINDS)[number];
export const BACKUP_KINDS = [
  "regular",
  "before-restore",
  "before-upgrade",
  "no-quorum",
  "suspect",
  "imported",
] as const;

export interface BackupFacts {
  readonly kind: BackupKind;
  /** When the backup was taken, as ISO 8601 in UTC with whole seconds: `2026-12-25T14:05:00Z`. */
  readonly time: string;
  readonly member: string;
  /**
   * The etcd revision of the backup. For an hourly backup with over 200,000 keys, this is a lower bound, because it is
   * read just before the snapshot is taken.
   */
  readonly revision: number;
  /** Number of keys. Before etcd 3.6, this may include old revisions and internal entries. */
  readonly keys: number;
  readonly release: string;
}

/** An etcd snapshot with its checksum, compressed with gzip. */
export interface Backup extends BackupFacts {
  /** The backup's ID within the backup store, e.g. a file path. Messages show {@link backupName} instead. */
  readonly id: string;
  /** Size of the compressed backup file. */
  readonly sizeBytes: number;
}

/**
 * Returns a backup's file name, for example `20261225T140500Z_r3214_k120_v3.6.14_etcd-0.db.gz`. Unless the backup's
 * kind is `regular`, the name starts with the kind, as in `before-upgrade_`.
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

/**
 * Whether two backups are the same: equal in revision, key count and time. If `given` is a user-supplied file, times
 * are not compared, because downloading a file changes its timestamp.
 */
export const isSameBackup = (known: BackupFacts, given: BackupFacts): boolean =>
  known.revision === given.revision &&
  known.keys === given.keys &&
  (given.kind === "imported" || known.time === given.time);

/** Storage for one cluster's backups, such as a folder or an S3 bucket. Its methods fail with `ExternalError`. */
export interface BackupStore {
  /** The folder or URL where the backups are stored, as shown in messages. */
  readonly location: string;
  /** Lists the backups, in any order. */
  list(): Promise<readonly Backup[]>;
  /**
   * Writes the compressed backup to a new file with mode 0600.
   *
   * @param offsetBytes number of bytes to skip at the start of the backup. @default 0
   */
  download(backup: Backup, file: string, offsetBytes?: number): Promise<void>;
  /** Adds a verified, gzipped snapshot file to the store. `list` shows it only once it is completely written. */
  add(file: string, facts: BackupFacts): Promise<Backup>;
  /** Returns the store's problems for `verify`, e.g. that the backups are on the members' own disks. */
  problems?(): Promise<readonly BackupProblem[]>;
}

export type BackupProblem = BackupReport["problems"][number];

/** The parameters and progress of a restore. Saved as JSON outside etcd, so that an interrupted restore can resume. */
export interface Restore {
  /** The backup to restore. A file that the user supplied is first added to the backup store. */
  readonly backup: Backup;
  /** The new `--initial-cluster-token`, which also identifies the restore. It is safe in file names. */
  readonly token: string;
  /** Hash of the restored members' names and peer URLs. An interrupted restore resumes only if they are unchanged. */
  readonly members: string;
  /** Revision of the restored cluster. */
  readonly revision: number;
  /** How much the revision is raised: the value for `etcdutl snapshot restore --mark-compacted --bump-revision`. */
  readonly bumpRevision: number;
  /**
   * How far the restore has progressed.
   *
   * - `stopping`: the new data directories are ready, but not yet in use. Members may be stopped.
   * - `switching`: the data directories are being swapped, so some members may already have the restored data.
   */
  readonly phase: "stopping" | "switching" | "done";
  /** Whether `up` has canceled the restore in the phase `stopping`, by starting the members with their old data. */
  readonly isCanceled?: boolean | undefined;
  /** When the restore ended or, until then, began, as ISO 8601. @default - the time that `revision` stands for */
  readonly time?: string | undefined;
  /** Name of the backup that the last finished restore before this one used. */
  readonly lastFinished?: string | undefined;
  /** Whether the users of the backup were asked for, with `--with-users`. @default false */
  readonly withUsers?: boolean | undefined;
  /** Whether the users and roles from before the restore stay. @default false */
  readonly keepsUsers?: boolean | undefined;
  /** Name of a backup with the users from before an unfinished restore that this one replaces. */
  readonly usersIn?: string | undefined;
  /**
   * Whether members may have got other users, from this restore or an unfinished one that it replaces. The undo then
   * has to bring back the earlier ones.
   *
   * @default true
   */
  readonly replacesUsers?: boolean | undefined;
  /** Whether authentication must be on afterwards, even if the backup has none. @default false */
  readonly keepsAuth?: boolean | undefined;
  /** Whether this restore, or an unfinished one that it replaces, enables authentication. @default false */
  readonly enablesAuth?: boolean | undefined;
  /**
   * Whether an earlier restore was interrupted while swapping the data directories, and this restore replaces it. In
   * that case, the members may start out with different data.
   */
  readonly replacesUnfinished?: boolean | undefined;
  /** Name of the pre-restore backup, which holds the replaced data. Restoring that backup undoes this restore. */
  readonly undo?: string | undefined;
  /**
   * Name of the safety backup of the old data, taken while the members were still running. Writes made between this
   * backup and their shutdown for the restore are not in it.
   */
  readonly liveUndo?: string | undefined;
  /** Whether the pre-restore backup is skipped (`--without-undo`). The old data directories are still kept. */
  readonly withoutUndo?: boolean | undefined;
  /**
   * The members' old database files that may have writes which are not backed up yet, newest first. They are needed to
   * undo this restore.
   */
  readonly unsaved?: readonly OldDatabase[] | undefined;
  /**
   * Whether undoing this restore may not bring back the cluster's last writes, because members were killed or had
   * damaged databases. The old write-ahead logs may still have those writes.
   */
  readonly undoMayLackWrites?: boolean | undefined;
  /**
   * Name of the backup that undoes an earlier, unfinished restore. Set only if that restore may have replaced some
   * members' data. After several unfinished restores in a row, this is the backup from before the first.
   */
  readonly firstUndo?: string | undefined;
}

/** Describes a stopped member's existing database file (`member/snap/db`), whose data a restore replaces. */
export interface OldDatabase {
  readonly member: string;
  /**
   * Address of the member's machine (SSH target only). It tells apart an old and a new machine with the same member
   * name.
   */
  readonly address?: string | undefined;
  /** The database's revision, as its machine reports it; undefined if the database is empty or damaged. */
  readonly revision?: number | undefined;
}

/** Parses a script's output, such as `"3214\n"`, as an etcd revision. Returns undefined if it is not one. */
export const parseRevision = (output: unknown): number | undefined =>
  typeof output === "string" && /^\d{1,15}\s*$/.test(output) ? Number(output) : undefined;

export interface StoppedMember {
  readonly state: StopState;
  /** The member's database; undefined if it has none. */
  readonly database: OldDatabase | undefined;
  /** The revision of the member's users; undefined if authentication is off, or its machine does not report it. */
  readonly authRevision?: number | undefined;
}

// A leftover `member/wal/*.tmp` file shows a kill, because etcd deletes that file on a clean shutdown (`filePipeline`
// in server/storage/wal).
/** Whether a stopped etcd shut down cleanly, was killed, or has no data. */
export type StopState = "clean" | "killed" | "no-data";

/** Returns whether a stopped etcd shut down cleanly, was killed or has no data, from the file names in `member/wal`. */
export function stopStateOf(names: readonly string[]): StopState {
  const has = (ending: string): boolean => names.some((name) => name.endsWith(ending));
  if (!has(".wal")) return "no-data";
  return has(".tmp") ? "killed" : "clean";
}

/**
 * The operations on the members' machines that a restore needs. Each target (local, SSH, AWS) implements them.
 *
 * A restore calls them in this order, and saves its progress with `write` after each step:
 *
 * 1. `prepare` creates the new data directories. The saved phase is then `stopping`.
 * 2. `stop` stops the members. The phase is then `switching`.
 * 3. `start` starts them with the restored data. The phase is then `done`.
 * 4. `copyOldDatabase` fetches any writes that the pre-restore backup missed. It can also run right after `stop`,
 *    e.g. if the cluster had no quorum.
 *
 * If the stopped members have newer users than the plan, `prepare` runs again before `start`, with a new token.
 *
 * A restore that was interrupted in the phase `switching` resumes at `start`. Otherwise, a new restore begins with a
 * new cluster token, and may first run step 4 for the previous one.
 */
export interface RestoreMachines {
  /** The members to restore. @default - those of the definition */
  readonly members?: readonly { readonly name: string }[];
  /** Size of the largest member database before the restore. May be 0 (unknown) until `prepare` has finished. */
  readonly databaseBytes: number;
  /** How many members run, as their machines report it by the end of `prepare`. @default - unknown */
  readonly runningMembers?: number;
  write(restore: Restore): Promise<void>;
  /**
   * Restores the snapshot into a new data directory for each member, next to the directory in use. Deletes directories
   * that earlier restore attempts prepared.
   */
  prepare(restore: Restore, snapshot: Snapshot): Promise<void>;
  /**
   * Stops all members, the leader last, including members that are no longer in the definition. Returns how each one
   * shut down, and its last revisions. To keep the outage short, implementations must find these without scanning the
   * whole database.
   */
  stop(restore: Restore): Promise<readonly StoppedMember[]>;
  /**
   * Swaps each member's data directory for the restored one, unless already swapped, and keeps the old directory. Then
   * starts all members, skipping etcd's initial corruption check.
   */
  start(restore: Restore, timeoutMs: number): Promise<void>;
  /** Returns the location of the data directories that a restore has moved aside, for use in messages. */
  oldDataOf(restore: Restore): string;
  /**
   * Copies the database that a member had before the restore to a new local file with mode 0600. Works even after the
   * member has switched to the restored data.
   */
  copyOldDatabase(restore: Restore, database: OldDatabase, file: string): Promise<void>;
}
