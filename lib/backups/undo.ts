/**
 * Saves the undo, which is a backup of the data that a restore replaces: first a snapshot of a running member, and then
 * the final state, which is the database of a stopped member.
 */
import { rmSync } from "node:fs";
import { EndpointProblem, type ClusterClient } from "../client";
import { minorVersion, PINNED_RELEASES } from "../cluster/etcd-release";
import { addToRunContext, quotedCommand } from "../common/advice";
import { CdktfEtcdError, ExternalError } from "../common/errors";
import { reasonOf } from "../common/messages";
import { backupName, parseBackupName, type Backup, type OldDatabase, type Restore } from "./backup";
import { overlap } from "./overlap";
import type { PresentState } from "./present-state";
import { hasMixedData, restoreCommand } from "./restore-record";
import type { RestoreContext } from "./restore-context";
import {
  DamagedSnapshotError,
  explainFileError,
  isNewerThanTools,
  temporaryFile,
  type Snapshot,
} from "./snapshot-file";
import { backupTime, checkAndStore, sourceMembers, takeBackup, type SourceMember } from "./take";
import { UndoError } from "./undo-error";

/** The file and etcd operations of the pre-restore backup, grouped so that simulation tests can replace them. */
export const UNDO_IO = { temporaryFile, rmSync, checkAndStore, sourceMembers, takeBackup };
export type UndoContext = RestoreContext & { readonly io: typeof UNDO_IO };

/**
 * Matches a disk I/O error (EIO), as Node, dd and gzip report it. A database with this error is skipped as damaged: a
 * retry would not help, and a broken disk must not block a restore.
 */
const READ_ERROR = /(i\/o|input\/output) error/i;

// With the default call timeout, the attempts take 15 s in total.
/** How many times a restore tries to reach a member to back up the current data, if requests time out. */
const STALL_ATTEMPTS = 3;

export interface RunningState extends Pick<Restore, "undo"> {
  /** Names of the members whose data may be corrupt, and so must not be used for the pre-restore backup. */
  readonly corrupt: readonly string[];
  /**
   * Whether the safety backup taken before a restore was up to date, because it came from a member with a quorum.
   *
   * @default false
   */
  readonly isCurrent?: boolean;
}

/** Returns the revision in the file name of a pre-restore backup, or -1 if there is no such backup. */
export const revisionOf = (undo: Restore["undo"]): number => parseBackupName(undo ?? "")?.revision ?? -1;

/** Returns a database's revision for sorting. An unknown revision ranks highest, because it may be the newest. */
const rankOf = ({ revision = Number.MAX_SAFE_INTEGER }: OldDatabase): number => revision;

/**
 * Returns the members' database files that may have newer writes than `undo`, the safety backup taken before a restore.
 * Sorts them newest first, and omits those of corrupt members.
 */
export function newerThan({ undo, corrupt }: RunningState, databases: readonly OldDatabase[]): OldDatabase[] {
  return databases
    .filter((database) => !corrupt.includes(database.member) && rankOf(database) > revisionOf(undo))
    .sort((a, b) => rankOf(b) - rankOf(a));
}

/** Whether data that a restore has replaced is in no backup yet. Until it moves data, the members still own theirs. */
export const hasUnsaved = (record: Restore): boolean =>
  (record.phase === "done" || hasMixedData(record)) && (record.unsaved ?? []).length > 0;

/**
 * Wraps a failure of the pre-restore backup in an {@link UndoError}, so that the user is offered `--without-undo`.
 * Unexpected errors are returned unchanged.
 */
export function undoError(cause: unknown): unknown {
  const error = explainFileError("cannot save the undo", cause);
  return error instanceof CdktfEtcdError
    ? new UndoError(error.message, { remedy: error.remedy, cause })
    : error;
}

/** Whether the error means that a request to an etcd member timed out. */
const isTimeout = (error: unknown): boolean =>
  // A timed-out password login is reported as `no-quorum`.
  error instanceof EndpointProblem && (error.kind === "timed-out" || error.kind === "no-quorum");

/**
 * Returns the members from which a safety backup of the current data can be taken before a restore replaces it. Retries
 * a few times if no member responds in time.
 */
async function sourcesAfterStall(client: ClusterClient, { io, signal, onLine }: UndoContext) {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await io.sourceMembers(client);
    } catch (error) {
      // Timeouts are likely: the restore has just written to every member's disk, and in etcd 3.6 even a status
      // request waits for a busy disk. Rerunning the restore would only cause the same load again.
      if (!isTimeout(error) || attempt === STALL_ATTEMPTS) throw error;
      signal.throwIfAborted();
      onLine("no member has responded in time; trying again");
    }
  }
}

/** Backs up a running member. It uses the snapshot from which the plan has read the users, if that was kept. */
export async function saveRunningState(
  { members, download }: PresentState,
  context: UndoContext,
): Promise<RunningState> {
  const { io } = context;
  try {
    if (download === undefined) {
      return await context.withClient(async (client) =>
        saveFirstOf(await sourcesAfterStall(client, context), context, (member) =>
          io.takeBackup(member, "before-restore", context),
        ),
      );
    }

    const { file, time } = download;
    return await saveFirstOf(members, context, ({ name, release }) => {
      const facts = { kind: "before-restore", time, member: name, release } as const;
      return io.checkAndStore(file, `the snapshot of ${name}`, () => facts, context);
    });
  } catch (cause) {
    throw undoError(cause);
  } finally {
    if (download !== undefined) io.rmSync(download.file, { force: true });
  }
}

async function saveFirstOf(
  members: readonly SourceMember[],
  { onLine }: UndoContext,
  save: (member: SourceMember) => Promise<Backup | undefined>,
): Promise<RunningState> {
  const member = members[0]!;
  const corrupt = member.isSuspect ? [] : members.flatMap(({ name, isSuspect }) => (isSuspect ? name : []));

  try {
    const name = backupName((await save(member))!);
    onLine(`saved the present state as ${name}`);
    return { undo: name, corrupt, isCurrent: member.hasQuorum };
  } catch (error) {
    // Damage may be the reason for the restore, and a login with a password needs a quorum.
    const isExpected =
      error instanceof DamagedSnapshotError || (error instanceof EndpointProblem && !member.hasQuorum);
    if (!isExpected) throw error;
    onLine(`warning: cannot save the state of ${member.name}: ${error.message}`);
    return { corrupt };
  }
}

/** A stopped member's database in the temporary folder. */
export interface DatabaseCopy {
  readonly database: OldDatabase;
  readonly file: string;
}

export const labelOf = ({ member }: OldDatabase): string => `the database of ${member}`;

/** @throws {DamagedSnapshotError} if the member's disk cannot read the database */
export async function copyDatabase(
  record: Restore,
  database: OldDatabase,
  file: string,
  { machines, onStep }: UndoContext,
): Promise<void> {
  onStep?.(`copying ${labelOf(database)}`);
  await machines.copyOldDatabase(record, database, file).catch((error: unknown) => {
    throw READ_ERROR.test(reasonOf(error))
      ? new DamagedSnapshotError(labelOf(database), reasonOf(error))
      : error;
  });
}

interface FinalState {
  /**
   * The restore's progress record, for the caller to save. It names the newest backup of the pre-restore data, and is
   * set even if a later backup attempt has failed.
   */
  readonly record: Restore;
  /**
   * Why backing up the stopped members' data, which a restore replaces, has failed. A damaged database does not count
   * as a failure; it causes a warning.
   */
  readonly failure?: unknown;
}

/**
 * Backs up the newest usable database of the members that a restore has stopped, so that undoing the restore does not
 * lose their last writes.
 *
 * @param options.mayBeReplaced set to false if no member has switched to the restored data yet
 * @param options.copy a database that need not be copied again
 * @returns the restore's updated progress, and the error if the backup failed
 * @throws only if the command is interrupted
 */
export async function saveFinalState(
  { unsaved = [], ...record }: Restore,
  context: UndoContext,
  { mayBeReplaced = true, copy }: { mayBeReplaced?: boolean; copy?: DatabaseCopy | undefined } = {},
): Promise<FinalState> {
  const { io } = context;
  let { undo } = record;
  const isMissing = (database: OldDatabase): boolean => rankOf(database) > revisionOf(undo);
  const failedCopies = new Map<OldDatabase, unknown>();
  const failWith = (failure: unknown): FinalState => ({
    record: { ...record, undo, unsaved: unsaved.filter(isMissing) },
    failure,
  });

  for (const database of unsaved) {
    if (!isMissing(database)) break;
    const label = labelOf(database);
    const factsOf = ({ revision, version }: Snapshot) => {
      if (revision <= revisionOf(undo)) return undefined;
      // Without an old data directory, the machine has sent the restored data.
      if (mayBeReplaced && revision >= record.revision) {
        throw new DamagedSnapshotError(label, "its old data directory is missing");
      }
      const release = releaseOf(undo, version, context);
      return { kind: "before-restore", time: backupTime(), member: database.member, release } as const;
    };

    const file = copy?.database === database ? copy.file : io.temporaryFile(context);
    try {
      if (file !== copy?.file) {
        await copyDatabase(record, database, file, context).catch((error: unknown) => {
          if (!(error instanceof DamagedSnapshotError)) failedCopies.set(database, error);
          throw error;
        });
      }

      const saved = await io.checkAndStore(file, label, factsOf, context);
      if (saved === undefined) continue;
      undo = backupName(saved);
      context.onLine(`saved the final state of ${database.member} as ${undo}`);
    } catch (error) {
      context.signal.throwIfAborted();
      if (!(error instanceof DamagedSnapshotError || failedCopies.has(database))) return failWith(error);
      context.onLine(`warning: ${reasonOf(error)}`);
    } finally {
      io.rmSync(file, { force: true });
    }
  }

  for (const [database, error] of failedCopies) if (isMissing(database)) return failWith(error);
  const lacksWrites = unsaved.some(({ revision = -1 }) => revision > revisionOf(undo));
  return { record: { ...record, undo, undoMayLackWrites: lacksWrites || record.undoMayLackWrites } };
}

/**
 * After a restore, backs up the restored cluster, and prints how to undo the restore. If the replaced data has writes
 * that are not backed up yet, backs it up first, unless `withoutUndo` is set.
 *
 * @param databaseBytes size of the replaced or the restored database, whichever is larger
 * @returns `done`, updated with any new backup of the replaced data
 */
export async function saveBothStates(
  done: Restore,
  databaseBytes: number,
  context: UndoContext,
): Promise<Restore> {
  const [record, failure] = await overlap(
    databaseBytes,
    context,
    () => saveReplacedState(done, context),
    (early) => saveRestoredState(early).catch(reasonOf),
  );
  if (failure !== undefined) {
    context.onLine(
      `warning: cannot back up the restored cluster: ${failure}; run ${quotedCommand("backup take")}`,
    );
  }
  return record;
}

/** Takes a regular backup. Otherwise, the latest one would have the data that was just replaced. */
function saveRestoredState(context: UndoContext): Promise<void> {
  const { io } = context;
  return context.withClient(async (client) => {
    const [member] = await io.sourceMembers(client);
    await io.takeBackup(member, member.hasQuorum ? "regular" : "no-quorum", context);
  });
}

async function saveReplacedState(done: Restore, context: UndoContext): Promise<Restore> {
  const { machines, signal, onLine } = context;
  const restoredAdvice = `the data is restored, so do not restore again; run ${quotedCommand("backup take")}, then ${quotedCommand("verify")}`;
  const adviceFor = (state: Restore): string => [...undoAdvice(state, context), restoredAdvice].join("\n");
  addToRunContext({ afterInterruption: adviceFor(done) });

  let record = done;
  try {
    if (hasUnsaved(done) && context.withoutUndo !== true) {
      // After a kill, this line is all that the user has.
      laterWritesAdvice(done, context).forEach((line) => onLine(`saving the final state; ${line}`));
      const saved = await saveFinalState(done, context);
      record = saved.record;
      addToRunContext({ afterInterruption: adviceFor(record) });
      await machines.write(record);
      if (saved.failure !== undefined) throw saved.failure as Error;
    }
  } catch (cause) {
    signal.throwIfAborted();
    // The advice of the cause may be to repeat the command, which can restore again.
    const remedy = adviceFor(record);
    throw new ExternalError(`cannot save the final state: ${reasonOf(cause)}`, { remedy, cause });
  }
  undoAdvice(record, context).forEach((line) => onLine(line));
  addToRunContext({ afterInterruption: restoredAdvice });
  return record;
}

/**
 * Backs up the old data that the previous restore left on disk, if it has writes that are not backed up yet. A failure
 * only prints a warning, so that a lost disk cannot block a new restore.
 *
 * @returns the previous restore's updated progress record
 */
export async function completeUndo(last: Restore, context: UndoContext): Promise<Restore> {
  if (!hasUnsaved(last) || context.withoutUndo === true) return last;
  const warn = (error: unknown): void => {
    context.signal.throwIfAborted();
    context.onLine(`warning: cannot complete the undo of the last restore: ${reasonOf(error)}`);
  };

  const { record, failure } = await saveFinalState(last, context);
  if (failure !== undefined) warn(failure);
  if (record.undo !== last.undo || !hasUnsaved(record)) await context.machines.write(record).catch(warn);
  return record;
}

/**
 * Returns the etcd release to put in the file name of a pre-restore backup. This is the release of the local etcd
 * binaries, unless the backed-up data is from a newer minor version.
 */
function releaseOf(undo: Restore["undo"], fileVersion: string | undefined, { tools }: UndoContext): string {
  // After a restore to an older release, the replaced data is newer than the binaries.
  const known = [parseBackupName(undo ?? "")?.release, fileVersion];
  return known.find((version) => isNewerThanTools(version, tools)) ?? tools.release;
}

/**
 * Returns instructions for the user on how to get back the data that a restore has replaced, as lines of text.
 *
 * @param which what the text calls the restore, e.g. `the previous restore`
 */
export function undoAdvice(record: Restore, context: UndoContext, which = "this"): string[] {
  const { undo, firstUndo, undoMayLackWrites = false } = record;
  const lines = undo === undefined ? [] : [`to undo ${which}, ${howToRestore(undo, record, context)}`];

  if (record.withoutUndo === true) {
    const withUsers = record.replacesUsers !== false ? "add --with-users, and " : "";
    lines.push(
      `no undo was saved; to undo ${which}, ${withUsers}pass member/snap/db of the old data directories to --from: ${context.machines.oldDataOf(record)}`,
    );
  }
  // If the backup taken before the restore lacks the latest writes, the user needs to know where to find them.
  lines.push(...laterWritesAdvice(record, context));
  if ((undo !== undefined || record.withoutUndo === true) && undoMayLackWrites) {
    lines.push(
      `warning: the undo may lack the last writes, because members were killed or damaged; the write-ahead logs in the old data directories have them: ${context.machines.oldDataOf(record)}`,
    );
  }
  if (firstUndo !== undefined && firstUndo !== backupName(record.backup)) {
    lines.push(`to undo the unfinished restore as well, ${howToRestore(firstUndo, record, context)}`);
  }
  return lines;
}

/** Returns a message with the location of the pre-restore data directories, if their backup may lack some writes. */
function laterWritesAdvice(record: Restore, { machines }: UndoContext): string[] {
  if (!hasUnsaved(record)) return [];
  return [`the writes after ${record.undo} are in the old data directories: ${machines.oldDataOf(record)}`];
}

function howToRestore(
  name: string,
  { replacesUsers = true, keepsAuth }: Restore,
  { cluster, tools, loginOptions }: UndoContext,
): string {
  // The restore may have turned authentication on in an open cluster, and the next one would keep it on.
  const wasOpen = replacesUsers && keepsAuth === false && cluster.auth !== false;
  const command = restoreCommand(name, { withUsers: replacesUsers }, loginOptions);
  const run = `${wasOpen ? "set auth: false, then " : ""}run: ${command}`;
  const { release = tools.release } = parseBackupName(name) ?? {};
  if (!isNewerThanTools(release, tools)) return run;

  // The version of a file format is not that of a patch release.
  const pinned = PINNED_RELEASES.find((candidate) => minorVersion(candidate) === minorVersion(release));
  const wanted = release.endsWith(".0") ? (pinned ?? release) : release;
  const hasPath = cluster.target === "local" && cluster.local.etcdPath !== undefined;
  const alsoPath = hasPath ? " and local.etcdPath to its binary" : "";
  return `set etcd.release to ${wanted}${alsoPath}, then ${run}`;
}
