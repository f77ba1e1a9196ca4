/**
 * Replaces the data of all members with a backup. A record outside of etcd ({@link Restore}) holds the phase.
 *
 * 1. Review: test the backup in a temporary etcd, choose a higher revision, and ask for confirmation.
 * 2. `prepare`: create the new data directories, and save a live snapshot as the undo. The members still serve.
 * 3. `stop`: record `stopping`, stop all members, and record `switching`.
 * 4. `finish`: move the old data aside, start the members with the new data, and record `done` when they serve it.
 * 5. Back up the old data if it has writes that the undo lacks, and then the restored cluster. Without a live snapshot
 *    from a member with a quorum, step 3 already backs up the old data.
 *
 * An interruption before `switching` leaves the old data in place: the same command begins again, and `up` cancels the
 * restore. During `switching`, members may have either data: the same command continues at step 4, and `up` refuses to
 * run until a restore has finished. After `done`, only the backups of step 5 can be missing.
 */
import { createHash, randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { basename } from "node:path";
import { timeLimitMs } from "../changes/time-limit";
import { initialCluster, quorum } from "../cluster/cluster";
import { compareReleases } from "../cluster/etcd-release";
import { labelOf } from "../cluster/traits";
import { quotedCommand } from "../common/advice";
import { CdktfEtcdError, ExternalError, UsageError } from "../common/errors";
import { printWarning } from "../common/print";
import { backupName, isSameBackup, parseBackupName, type OldDatabase, type Restore } from "./backup";
import { findMistake, mistakeError } from "./repeat";
import { review, type RestoreContext, type Review, type Source } from "./review";
import { canBeExceeded, chooseRevision } from "./revision";
import { formatTime, selectBackup, type BackupQuery } from "./select";
import { untilServing } from "./serving";
import { explainFileError, requireTemporarySpace, unpack, type Snapshot } from "./snapshot-file";
import { backupTime, fetchSnapshot } from "./take";
import {
  completeUndo,
  hasUnsaved,
  newerThan,
  revisionOf,
  saveBothStates,
  saveFinalState,
  saveRunningState,
  UNDO_IO,
  undoAdvice,
  undoError,
  type RunningState,
} from "./undo";
import { offerWithoutUndo, UndoError } from "./undo-error";

export interface RestoreRequest extends BackupQuery {
  /** Paths of local snapshot or database files to restore from. The file with the highest revision is used. */
  readonly files?: readonly [string, ...string[]] | undefined;
  /** Whether to restore from scratch, even if a restore of this backup is half done or finished (`--start-over`). */
  readonly startOver?: boolean | undefined;
}

/** The file and etcd operations of a restore, grouped so that simulation tests can replace them. */
const IO = { ...UNDO_IO, fetchSnapshot, unpack, requireTemporarySpace, review, untilServing };
export type RestoreIo = typeof IO;
type Context = RestoreContext & { readonly io: RestoreIo };

/** The first release whose etcdutl has `--bump-revision`. */
const OLDEST_RELEASE = "3.5.10";

const hasMixedData = (record: Restore | undefined): boolean =>
  record?.phase === "switching" || (record?.phase === "stopping" && record.replacesUnfinished === true);

/**
 * Throws if an unfinished restore may have replaced the data of only some members.
 *
 * @throws {ExternalError} with the command that finishes the restore
 */
export function refuseDuringRestore(record: Restore | undefined): void {
  if (record !== undefined && hasMixedData(record)) throw unfinishedRestoreError(record);
}

export function unfinishedRestoreError(record: Restore): ExternalError {
  const cancel = hasMixedData(record) ? "" : `to cancel it, run ${quotedCommand("up")}; `;
  return new ExternalError("a restore of this cluster is not finished", {
    remedy: `${cancel}to finish it, run ${quotedCommand(`restore --from ${backupName(record.backup)}`)}`,
  });
}

/**
 * Restores all members from a backup, or resumes an interrupted restore. The old data directories are kept.
 *
 * @param last the saved progress of the previous restore. Read it while holding the cluster's lock.
 * @throws {UsageError} if the backup was probably chosen by mistake, unless `request.startOver` is set:
 * - The previous restore has already restored it, and the cluster is up.
 * - It was taken automatically so that the previous restore can be undone, but it is missing the latest writes.
 */
export async function restore(
  request: RestoreRequest,
  last: Restore | undefined,
  { io = IO, ...given }: RestoreContext & Partial<Context>,
): Promise<Restore> {
  const source = await openSource(request, last, { ...given, io });
  const context = { ...given, io, timeoutMs: timeLimitMs(given, source.snapshot.sizeBytes) };

  if (last !== undefined && isContinued(last, request, source, context)) {
    context.onLine(`continuing the restore of ${backupName(last.backup)}`);
    await context.users?.review(source.snapshot);
    io.rmSync(source.snapshot.file);
    return finish(last, request, context);
  }

  if (last !== undefined && request.startOver !== true) {
    const mistake = await findMistake(source.facts, last, context);
    if (mistake !== undefined) {
      io.rmSync(source.snapshot.file);
      throw mistakeError(mistake, await completeUndo(last, context), context);
    }
  }

  const reviewed = await io.review(source, last, context).catch(offerWithoutUndo);
  const revision = await chooseRevision(reviewed, last, context);
  await context.confirm();

  const [prepared, running] = await withAdvice(
    "no member was stopped; to retry, run the same command again",
    context,
    () => prepare(reviewed, revision, last, context),
  ).catch(offerWithoutUndo);

  // During a takeover, there is no present data that `up` could keep.
  const mayBeNew = reviewed.presentRevision === 0 && source.facts.kind === "imported";
  const cancel =
    hasMixedData(prepared) || mayBeNew ? "" : `, or ${quotedCommand("up")} to keep the present data`;
  const stopped = await withAdvice(
    `members may be stopped; run the same command again to continue${cancel}`,
    context,
    () => stop(prepared, running, context),
  ).catch(offerWithoutUndo);

  return finish(stopped, request, context);
}

/** Does a dry run of a restore: checks that the backup can be restored, and prints what would change. */
export async function dryRunRestore(
  request: RestoreRequest,
  last: Restore | undefined,
  { io = IO, ...given }: RestoreContext & Partial<Context>,
): Promise<void> {
  const context = { ...given, io };
  const source = await openSource(request, last, context);

  if (last !== undefined && isContinued(last, request, source, context)) {
    context.onLine(`dry run: this would continue the unfinished restore of ${backupName(last.backup)}`);
    return;
  }

  if (last !== undefined && request.startOver !== true) {
    const mistake = await findMistake(source.facts, last, context);
    if (mistake !== undefined) throw mistakeError(mistake, last, context);
  }

  const reviewed = await io.review(source, last, context).catch(offerWithoutUndo);
  await chooseRevision(reviewed, last, context);
  context.onLine("dry run passed; no member was changed");
}

const isContinued = (
  last: Restore,
  { startOver }: RestoreRequest,
  { facts }: Source,
  context: Context,
): boolean =>
  startOver !== true &&
  last.phase === "switching" &&
  last.members === membersHash(context) &&
  isSameBackup(last.backup, facts);

const membersHash = ({ cluster }: Context): string =>
  createHash("sha256").update(initialCluster(cluster.members).split(",").sort().join()).digest("hex");

async function openSource(
  { files, name, at }: RestoreRequest,
  last: Restore | undefined,
  context: Context,
): Promise<Source> {
  const { release } = context.tools;
  if (compareReleases(release, OLDEST_RELEASE) < 0) {
    throw new UsageError(
      `etcd ${release} cannot raise the revision in a restore, so clients would miss changes`,
      { remedy: `set etcd.release to ${OLDEST_RELEASE} or newer` },
    );
  }

  if (files === undefined) {
    const useUnfinished = last !== undefined && hasMixedData(last) && (name ?? at) === undefined;
    const facts = useUnfinished ? last.backup : await selectBackup(context.store, { name, at });
    return { facts, snapshot: await context.io.fetchSnapshot(facts, context) };
  }

  const snapshot = await unpackLatest(files, context);
  const { label: file, revision, keys, version = "unknown" } = snapshot;
  const origin = parseBackupName(basename(file)) ?? {
    time: backupTime(statSync(file).mtime),
    member: "unknown",
    release: version,
  };
  return { snapshot, facts: { ...origin, kind: "imported", revision, keys } };
}

/**
 * Unpacks snapshot or database files, and returns the one with the highest revision. Throws if any file is damaged,
 * because that file may be the newest.
 *
 * In a tie, the last file wins, as it is assumed to come from the member that stopped last. It may have newer leases or
 * users, which do not raise the revision.
 */
async function unpackLatest(
  [first, ...others]: readonly [string, ...string[]],
  context: Context,
): Promise<Snapshot> {
  const { io, onLine } = context;
  let latest = await io.unpack(first, first, context);
  for (const file of others) {
    const next = await io.unpack(file, file, context);
    const [skipped, kept] = next.revision < latest.revision ? [next, latest] : [latest, next];
    onLine(`skipping ${skipped.label}: revision ${skipped.revision}`);
    io.rmSync(skipped.file);
    latest = kept;
  }
  return latest;
}

/**
 * Runs the steps of a restore that need no downtime: creates the new data directories, and backs up the running cluster
 * so that the restore can be undone. `--without-undo` skips that backup.
 *
 * @returns the record that tracks the restore's progress, and the result of the backup
 */
async function prepare(
  { snapshot, facts, presentRevision }: Review,
  revision: number,
  previous: Restore | undefined,
  context: Context,
): Promise<[Restore, RunningState]> {
  const { cluster, machines, io, withoutUndo } = context;
  const last = previous && (await reportPrevious(previous, context));

  const record: Restore = {
    backup: "id" in facts ? facts : await io.storeSnapshot(snapshot, facts, context),
    token: `${cluster.name}-${randomBytes(6).toString("hex")}`,
    members: membersHash(context),
    revision,
    bumpRevision: revision - snapshot.revision,
    phase: "stopping",
    replacesUnfinished: hasMixedData(last),
    firstUndo: hasMixedData(last) ? (last?.firstUndo ?? last?.undo) : undefined,
    withoutUndo,
  };

  // Preparing deletes the data that the unfinished restore needs, so that one must not be continued any more.
  if (last?.phase === "switching") {
    await machines.write({ ...last, phase: "stopping", replacesUnfinished: true });
  }

  context.onStep?.("preparing the restored data");
  await machines.prepare(record, snapshot);
  io.rmSync(snapshot.file);
  if (withoutUndo === true) return [record, { corrupt: [] }];

  io.requireTemporarySpace(machines.databaseBytes);
  const running: RunningState = presentRevision === 0 ? { corrupt: [] } : await saveRunningState(context);
  return [requireHigherRevision({ ...record, undo: running.undo, liveUndo: running.undo }), running];
}

/**
 * Prints how to undo the previous restore if it was interrupted. First finishes backing up the data that it replaced.
 * Call this before starting a new restore, which overwrites the previous one's progress record.
 *
 * @returns the previous restore's updated progress record
 */
async function reportPrevious(previous: Restore, context: Context): Promise<Restore> {
  const hasIncompleteUndo = hasUnsaved(previous) && previous.withoutUndo !== true;
  if (previous.phase !== "switching" && !hasIncompleteUndo) return previous;

  const record = await completeUndo(previous, context);
  undoAdvice(record, context, "the previous restore").forEach((line) => context.onLine(line));
  return record;
}

/**
 * Throws unless the restored cluster would start at a higher etcd revision than the data that it replaces. Returns
 * `record` unchanged.
 */
function requireHigherRevision(record: Restore, databases: readonly OldDatabase[] = []): Restore {
  const undo = parseBackupName(record.undo ?? "");
  const ahead = [undo, ...databases].find((found) => (found?.revision ?? 0) >= record.revision);
  if (ahead === undefined) return record;

  const { member, revision } = ahead;
  const message = `${member} is at revision ${revision}, which is higher than expected`;
  // The revision must not move backward. The user can rerun the restore, which then tries a higher revision.
  if (canBeExceeded(revision)) throw new ExternalError(message);
  throw new ExternalError(message, {
    remedy: `this revision may be forged; before you restore again, make sure that ${member} is stopped, and move its data directory aside`,
  });
}

/**
 * Stops the members before their data is replaced with a backup, and returns the restore's updated progress record.
 *
 * Clients may have written more data since the restore took its safety backup. These writes are normally backed up
 * after the restore; if waiting is unsafe, this function backs them up now.
 */
async function stop(record: Restore, running: RunningState, context: Context): Promise<Restore> {
  const { machines, signal } = context;
  signal.throwIfAborted();
  context.onStep?.("stopping the members");
  await machines.write(record);
  const members = await machines.stop(record);

  // Each acknowledged write is in the logs of a quorum. Only a clean stop ensures that it is in their databases.
  const clean = members.filter(({ state }) => state === "clean").length;
  const killed = members.filter(({ state }) => state === "killed").length;
  const databases = members.flatMap(({ database }) => database ?? []);
  const unsaved = newerThan(running, databases);
  let stopped: Restore = { ...record, unsaved, undoMayLackWrites: clean < quorum(clean + killed) };

  // The final writes are normally backed up after the restore, to shorten the outage. That requires a pre-restore
  // backup from a member with a quorum, and no unexpectedly high revision.
  const canWait =
    running.isCurrent === true && unsaved.every(({ revision = 0 }) => revision < record.revision);
  if (record.withoutUndo === true) {
    // No backup will have these revisions, so the next run needs them from the record.
    await machines.write(stopped);
    stopped = requireHigherRevision({ ...stopped, unsaved: undefined }, databases);
  } else if (!canWait) {
    const saved = await saveFinalState(stopped, context, { mayBeReplaced: false });
    if (saved.failure !== undefined) throw undoError(saved.failure);
    // Without the record, the next run could take the name of this undo for a forgery.
    if (revisionOf(saved.record.undo) >= record.revision) await machines.write(saved.record);
    stopped = requireHigherRevision(saved.record);
  }

  signal.throwIfAborted();
  await machines.write({ ...stopped, phase: "switching" });
  return stopped;
}

async function finish(record: Restore, { startOver }: RestoreRequest, context: Context): Promise<Restore> {
  const { cluster, machines, io, onLine } = context;
  const done: Restore = { ...record, phase: "done" };
  const again = startOver === true ? "again without --start-over" : "again";
  const advice = `the restore is not finished; run the same command ${again} to continue it, or add --start-over if a member has lost its new data`;
  const users = await withAdvice(advice, context, async () => {
    context.onStep?.("starting the members");
    await machines.start(record, context.timeoutMs);
    await io.untilServing(record.revision, context);
    // A failure must not leave the restore unfinished, because `up` has to repair it.
    const [applied] = await Promise.allSettled([context.users?.apply()]);
    context.signal.throwIfAborted();
    await machines.write(done);
    return applied;
  });

  const { kind, time } = record.backup;
  // The time of a file may be that of its download.
  const source = kind === "imported" ? "from the file" : `to ${formatTime(time)}`;
  onLine(`restored cluster ${labelOf(cluster)} ${source}; its revision is now ${record.revision}`);
  // Applications may be locked out, and must not wait for the backups.
  context.users?.advise();

  const result = await saveBothStates(done, context).catch((error: unknown) => {
    if (users.status === "rejected") printWarning(users.reason as Error);
    throw error;
  });
  if (users.status === "rejected") throw users.reason;
  return result;
}

/** Runs `step`. If it is interrupted or fails with a user-facing error, adds `advice` to the suggested fix. */
async function withAdvice<T>(advice: string, { signal }: RestoreContext, step: () => Promise<T>): Promise<T> {
  try {
    return await step();
  } catch (cause) {
    const error = signal.aborted
      ? new ExternalError("interrupted")
      : explainFileError("cannot restore", cause);
    if (!(error instanceof CdktfEtcdError)) throw error;
    const Failure = cause instanceof UndoError && !signal.aborted ? UndoError : ExternalError;
    throw new Failure(error.message, {
      remedy: [error.remedy, advice].filter(Boolean).join("\n"),
      cause,
    });
  }
}
