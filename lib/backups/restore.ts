/**
 * Replaces the data of all members with a backup. A record outside of etcd ({@link Restore}) holds the phase.
 *
 * 1. Review: test the backup in a temporary etcd, choose a higher revision, and ask for confirmation.
 * 2. `prepare`: write the right users into the copy of the backup, create the new data directories, and save a live
 *    snapshot as the undo. The members still serve.
 * 3. `stop`: record `stopping`, stop all members, and record `switching`.
 * 4. `finish`: move the old data aside, start the members with the new data, and record `done` when they serve it.
 * 5. Back up the old data if it has writes that the undo lacks, and then the restored cluster. Without a live snapshot
 *    from a member with a quorum, step 3 already backs up the old data.
 *
 * An interruption before `switching` leaves the old data in place: the printed command begins again, and `up` cancels
 * the restore. During `switching`, members may have either data: that command continues at step 4, and `up` refuses to
 * run until a restore has finished. After `done`, only the backups of step 5 can be missing.
 */
import { createHash, randomBytes } from "node:crypto";
import { timeLimitMs } from "../changes/time-limit";
import { initialCluster, quorum } from "../cluster/cluster";
import { labelOf } from "../cluster/traits";
import { addToRunContext, quotedCommand } from "../common/advice";
import { CdktfEtcdError, ExternalError } from "../common/errors";
import { quoteForShell } from "../common/messages";
import { printWarning } from "../common/print";
import { formatTime } from "../common/time";
import { impliesUsers } from "./access";
import { readAuthentication } from "./auth-buckets";
import { backupName, parseBackupName, type OldDatabase, type Restore } from "./backup";
import { drill } from "./drill";
import { ACCESS_IO, requireSameAccess, requireSameUsers } from "./late-users";
import { requireDown } from "./present-state";
import { hasMixedData, lastFinished, restoreCommand, resumeCommand, resumes } from "./restore-record";
import { openSource, SOURCE_IO, type RestoreRequest } from "./restore-source";
import { review, type RestoreContext, type Review, type Source } from "./review";
import { canBeExceeded, chooseRevision } from "./revision";
import { untilServing } from "./serving";
import { explainFileError, replaceUsers, requireTemporarySpace } from "./snapshot-file";
import { backupTime } from "./take";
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

/** The file and etcd operations of a restore, grouped so that simulation tests can replace them. */
const IO = {
  ...UNDO_IO,
  ...ACCESS_IO,
  ...SOURCE_IO,
  requireTemporarySpace,
  review,
  replaceUsers,
  drill,
  untilServing,
};
export type RestoreIo = typeof IO;
type Context = RestoreContext & { readonly io: RestoreIo };

/**
 * Restores all members from a backup, or resumes an interrupted restore. The old data directories are kept.
 *
 * @param last the saved progress of the previous restore. Read it while holding the cluster's lock.
 * @throws {UsageError} if the command is probably repeated by mistake, or names the wrong backup: see repeat.ts
 */
export async function restore(
  request: RestoreRequest,
  last: Restore | undefined,
  { io = IO, ...given }: RestoreContext & Partial<Context>,
): Promise<Restore> {
  const source = await openSource(request, last, { ...given, io }, completeUndo);
  const context = contextFor(source, request, last, { ...given, io });

  if (last !== undefined && isContinued(last, request, source, context)) {
    context.onLine(`continuing the restore of ${backupName(last.backup)}`);
    await context.users?.review(await readAuthentication(source.snapshot.file), last);
    io.rmSync(source.snapshot.file);
    return finish(last, context);
  }

  const reviewed = await io.review(source, last, context).catch(offerWithoutUndo);
  const revision = await chooseRevision(reviewed, last, context);
  await context.confirm();

  const from = request.files?.map(quoteForShell).join(" ") ?? backupName(source.facts);
  const retry = restoreCommand(from, { ...context, startOver: request.startOver }, context.otherOptions);
  const [prepared, running] = await withAdvice(
    `no member was stopped; to retry, run: ${retry}`,
    context,
    () => prepare(reviewed, revision, last, context),
  ).catch(offerWithoutUndo);

  const resume = resumeCommand(prepared, context.otherOptions);
  context.onLine(`if this is interrupted, continue with: ${resume}`);
  // During a takeover, there is no present data that `up` could keep.
  const mayBeNew = reviewed.presentRevision === 0 && source.facts.kind === "imported";
  const cancel =
    hasMixedData(prepared) || mayBeNew
      ? ""
      : `\nto keep the present data instead, run ${quotedCommand("up")}`;
  const stopped = await withAdvice(
    `members may be stopped; to continue, run: ${resume}${cancel}`,
    context,
    () => stop(prepared, running, reviewed, context),
  ).catch(offerWithoutUndo);

  return finish(stopped, context);
}

/** Does a dry run of a restore: checks that the backup can be restored, and prints what would change. */
export async function dryRunRestore(
  request: RestoreRequest,
  last: Restore | undefined,
  { io = IO, ...given }: RestoreContext & Partial<Context>,
): Promise<void> {
  const source = await openSource(request, last, { ...given, io });
  const context = contextFor(source, request, last, { ...given, io });

  if (last !== undefined && isContinued(last, request, source, context)) {
    context.onLine(`dry run: this would continue the unfinished restore of ${backupName(last.backup)}`);
    return;
  }

  const reviewed = await io.review(source, last, context).catch(offerWithoutUndo);
  await chooseRevision(reviewed, last, context);
  context.onLine("dry run passed; no member was changed");
}

/** Adds the settings that depend on the backup. */
const contextFor = (
  { facts, snapshot }: Source,
  { startOver }: RestoreRequest,
  last: Restore | undefined,
  context: Context,
): Context => ({
  ...context,
  withUsers: context.withUsers === true || impliesUsers(facts, last, startOver),
  timeoutMs: timeLimitMs(context, snapshot.sizeBytes),
});

const isContinued = (
  last: Restore,
  { startOver }: RestoreRequest,
  { facts }: Source,
  context: Context,
): boolean =>
  startOver !== true &&
  last.phase === "switching" &&
  last.members === membersHash(context) &&
  resumes(facts, last) &&
  !(last.keepsUsers === true && context.withUsers === true);

const membersHash = ({ cluster }: Context): string =>
  createHash("sha256").update(initialCluster(cluster.members).split(",").sort().join()).digest("hex");

/**
 * Runs the steps of a restore that need no downtime: creates the new data directories, and backs up the running cluster
 * so that the restore can be undone. `--without-undo` skips that backup.
 *
 * @returns the record that tracks the restore's progress, and the result of the backup
 */
async function prepare(
  { snapshot: original, facts, presentRevision, access, whyUnreachable }: Review,
  revision: number,
  previous: Restore | undefined,
  context: Context,
): Promise<[Restore, RunningState]> {
  const { cluster, machines, io, withoutUndo } = context;
  const last = previous && (await reportPrevious(previous, context));

  // A file is stored before its copy gets other users.
  const backup = "id" in facts ? facts : await io.storeSnapshot(original, facts, context);
  let snapshot = original;
  if (access.changesBackup) {
    snapshot = await io.replaceUsers(original, access.restored, context);
    await io.drill(snapshot, context);
  }

  const { withUsers, keepsUsers, replacesUsers, keepsAuth } = access;
  const firstUndo = hasMixedData(last) ? (last?.firstUndo ?? last?.undo) : undefined;
  const record: Restore = {
    backup,
    token: `${cluster.name}-${randomBytes(6).toString("hex")}`,
    members: membersHash(context),
    revision,
    bumpRevision: revision - snapshot.revision,
    phase: "stopping",
    time: backupTime(),
    lastFinished: lastFinished(last),
    replacesUnfinished: hasMixedData(last),
    firstUndo: firstUndo === backupName(backup) ? undefined : firstUndo,
    withoutUndo,
    withUsers,
    keepsUsers,
    replacesUsers,
    keepsAuth,
  };

  // Preparing deletes the data that the unfinished restore needs, so that one must not be continued any more.
  if (last?.phase === "switching") {
    await machines.write({ ...last, phase: "stopping", replacesUnfinished: true });
  }

  context.onStep?.("preparing the restored data");
  await machines.prepare(record, snapshot);
  io.rmSync(snapshot.file);
  requireDown(whyUnreachable, machines.runningMembers ?? 0, context);

  if (withoutUndo !== true) io.requireTemporarySpace(machines.databaseBytes);
  const savesUndo = withoutUndo !== true && presentRevision > 0;
  const running: RunningState = savesUndo ? await saveRunningState(context) : { corrupt: [] };
  await requireSameUsers(access, context);

  const currentUndo = running.isCurrent === true ? running.undo : undefined;
  const usersIn = access.changesBackup ? (access.usersIn ?? currentUndo) : backupName(backup);
  const prepared = { ...record, undo: running.undo, liveUndo: running.undo };
  return [
    requireHigherRevision({ ...prepared, usersIn: keepsUsers === true ? usersIn : undefined }),
    running,
  ];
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
async function stop(
  record: Restore,
  running: RunningState,
  { access }: Review,
  context: Context,
): Promise<Restore> {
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
  await requireSameAccess(access, stopped, members, context);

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

async function finish(record: Restore, context: Context): Promise<Restore> {
  const { cluster, machines, io, onLine } = context;
  const advice = [
    `the restore is not finished; to continue it, run: ${resumeCommand(record, context.otherOptions)}`,
    "if a member has lost its new data, add --start-over",
  ].join("\n");
  const [done, users] = await withAdvice(advice, context, async () => {
    context.onStep?.("starting the members");
    await machines.start(record, context.timeoutMs);
    await io.untilServing(record.revision, context);
    // A failure must not leave the restore unfinished, because `up` has to repair it.
    const [applied] = await Promise.allSettled([context.users?.apply()]);
    context.signal.throwIfAborted();
    const finished: Restore = { ...record, phase: "done", time: backupTime() };
    await machines.write(finished);
    return [finished, applied] as const;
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
  // A second Ctrl-C exits without an error, and prints only this.
  addToRunContext({ afterInterruption: advice });
  try {
    return await step();
  } catch (cause) {
    addToRunContext({ afterInterruption: undefined });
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
