/**
 * Replaces the data of all members with a backup. A record outside of etcd ({@link Restore}) holds the phase.
 *
 * 1. Review: test the backup in a temporary etcd, choose a higher revision, and ask for confirmation.
 * 2. `prepare`: write the right users into the copy of the backup, create the new data directories, and save the
 *    review's live snapshot as the undo. The members still serve.
 * 3. `stop`: record `stopping`, stop all members, and record `switching`. If their databases have newer users than the
 *    plan, the new data is prepared again first.
 * 4. `finish`: move the old data aside, start the members with the new data, and record `done` when they serve it.
 * 5. Back up the old data if it has writes that the undo lacks, and then the restored cluster. Without a live snapshot
 *    from a member with a quorum, step 3 already backs up the old data.
 *
 * An interruption before `switching` leaves the old data in place: the printed command begins again, and `up` cancels
 * the restore. During `switching`, members may have either data: that command continues at step 4, and `up` refuses to
 * run until a restore has finished. After `done`, only the backups of step 5 can be missing.
 */
import { timeLimitMs } from "../changes/time-limit";
import { quorum } from "../cluster/cluster";
import { labelOf } from "../cluster/traits";
import { quotedCommand } from "../common/advice";
import { quoteForShell } from "../common/messages";
import { printWarning } from "../common/print";
import { formatTime } from "../common/time";
import { backupName, type Restore, type StoppedMember } from "./backup";
import { backupWithUsers, newestFirst, usersOfStopped, type StoppedState } from "./late-users";
import { membersHash, prepare, prepareAgain, PREPARE_IO, type Prepared } from "./prepare";
import { hasMixedData, restoreCommand, resumeCommand, resumes } from "./restore-record";
import { openSource, SOURCE_IO, type RestoreRequest } from "./restore-source";
import type { RestoreContext, Source } from "./restore-context";
import { review, type Review } from "./review";
import { chooseRevision, requireHigherRevision } from "./revision";
import { untilServing } from "./serving";
import { backupTime } from "./take";
import { completeUndo, newerThan, revisionOf, saveBothStates, saveFinalState, undoError } from "./undo";
import { offerWithoutUndo } from "./undo-error";
import { withAdvice } from "./with-advice";

/** The file and etcd operations of a restore, grouped so that simulation tests can replace them. */
const IO = { ...PREPARE_IO, ...SOURCE_IO, untilServing };
export type RestoreIo = typeof IO;
type Context = RestoreContext & { readonly io: RestoreIo };

/** How long the question may take, before the plan's snapshot is too old to become the undo. */
const MAX_QUESTION_MS = 60_000;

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
  const context = contextFor(source, { ...given, io });

  if (last !== undefined && isContinued(last, request, source, context)) {
    context.onLine(`continuing the restore of ${backupName(last.backup)}`);
    await context.users?.review(await io.readAuthentication(source.snapshot.file), last);
    io.rmSync(source.snapshot.file);
    return finish(last, source, context);
  }

  const reviewed = await review(source, last, context).catch(offerWithoutUndo);
  const revision = await chooseRevision(reviewed, last, context);
  const confirmed = await confirm(reviewed, context);

  const from = request.files?.map(quoteForShell).join(" ") ?? backupName(source.facts);
  const retry = restoreCommand(from, { ...context, startOver: request.startOver }, context.otherOptions);
  const prepared = await withAdvice(`no member was stopped; to retry, run: ${retry}`, context, () =>
    prepare(confirmed, revision, last, context),
  ).catch(offerWithoutUndo);

  const resume = resumeCommand(prepared.record, context.otherOptions);
  context.onLine(`if this is interrupted, continue with: ${resume}`);
  // During a takeover, there is no present data that `up` could keep.
  const mayBeNew = reviewed.shown.members.length === 0 && source.facts.kind === "imported";
  const cancel =
    hasMixedData(prepared.record) || mayBeNew
      ? ""
      : `\nto keep the present data instead, run ${quotedCommand("up")}`;
  const stopped = await withAdvice(
    `members may be stopped; to continue, run: ${resume}${cancel}`,
    context,
    () => stop(prepared, context),
  ).catch(offerWithoutUndo);

  return finish(stopped, reviewed, context);
}

/** Does a dry run of a restore: checks that the backup can be restored, and prints what would change. */
export async function dryRunRestore(
  request: RestoreRequest,
  last: Restore | undefined,
  { io = IO, ...given }: RestoreContext & Partial<Context>,
): Promise<void> {
  const source = await openSource(request, last, { ...given, io });
  const context = contextFor(source, { ...given, io });

  if (last !== undefined && isContinued(last, request, source, context)) {
    context.onLine(`dry run: this would continue the unfinished restore of ${backupName(last.backup)}`);
    return;
  }

  const reviewed = await review(source, last, context).catch(offerWithoutUndo);
  await chooseRevision(reviewed, last, context);
  context.onLine("dry run passed; no member was changed");
}

/** Adds the time limit, which depends on the size of the backup. */
const contextFor = ({ snapshot }: Source, context: Context): Context => ({
  ...context,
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

/** Asks for confirmation, and returns the review without what has become outdated meanwhile. */
async function confirm(reviewed: Review, context: Context): Promise<Review> {
  const askedAt = Date.now();
  await context.confirm();

  const { download, ...shown } = reviewed.shown;
  if (download === undefined || Date.now() - askedAt <= MAX_QUESTION_MS) return reviewed;
  context.io.rmSync(download.file);
  return { ...reviewed, shown };
}

/** Stops the members, makes sure that the prepared data has the right users, and records the phase `switching`. */
async function stop(prepared: Prepared, context: Context): Promise<Restore> {
  const { machines, signal } = context;
  signal.throwIfAborted();
  context.onStep?.("stopping the members");
  await machines.write(prepared.record);
  const members = await machines.stop(prepared.record);

  const sound = newestFirst(members).filter(
    ({ database }) => !prepared.running.corrupt.includes(database.member),
  );
  const found = await usersOfStopped(prepared.present, sound, prepared.record, context);
  const saved = await saveUrgentWrites(prepared, members, found, context);
  if (found.copy !== undefined) context.io.rmSync(found.copy.file, { force: true });
  const { record, access } = await prepareAgain({ ...prepared, record: saved }, found.present, context);

  const { keepsUsers, replacesUsers, keepsAuth, enablesAuth } = access;
  const usersIn = backupWithUsers(record, found.present);
  const switching: Restore = {
    ...record,
    keepsUsers,
    replacesUsers,
    keepsAuth,
    enablesAuth,
    usersIn,
    phase: "switching",
  };
  signal.throwIfAborted();
  await machines.write(switching);
  return switching;
}

/**
 * Returns the record with the databases that have later changes than the live undo. These are normally backed up after
 * the restore, to shorten the outage. If waiting is unsafe, this function backs them up now.
 */
async function saveUrgentWrites(
  { record, running }: Prepared,
  members: readonly StoppedMember[],
  { isAhead, copy }: StoppedState,
  context: Context,
): Promise<Restore> {
  const { machines } = context;
  // Each acknowledged write is in the logs of a quorum. Only a clean stop ensures that it is in their databases.
  const clean = members.filter(({ state }) => state === "clean").length;
  const killed = members.filter(({ state }) => state === "killed").length;
  const databases = newestFirst(members).map(({ database }) => database);
  // Later users do not show in the revision.
  const undo = isAhead ? undefined : record.undo;
  const unsaved = newerThan({ ...running, undo }, databases);
  const stopped: Restore = { ...record, undo, unsaved, undoMayLackWrites: clean < quorum(clean + killed) };

  if (record.withoutUndo === true) {
    // No backup will have these revisions, so the next run needs them from the record.
    await machines.write(stopped);
    return requireHigherRevision({ ...stopped, unsaved: undefined }, databases);
  }

  // Waiting requires a live undo from a member with a quorum, and no unexpectedly high revision.
  const hasLiveUndo = undo !== undefined && running.isCurrent === true;
  if (hasLiveUndo && unsaved.every(({ revision = 0 }) => revision < record.revision)) return stopped;

  const { record: final, failure } = await saveFinalState(stopped, context, { mayBeReplaced: false, copy });
  if (failure !== undefined) throw undoError(failure);
  const saved = revisionOf(final.undo) < revisionOf(record.undo) ? { ...final, undo: record.undo } : final;
  // Without the record, the next run could take the name of this undo for a forgery.
  if (revisionOf(saved.undo) >= record.revision) await machines.write(saved);
  return requireHigherRevision(saved);
}

async function finish(record: Restore, { snapshot }: Source, context: Context): Promise<Restore> {
  const { cluster, machines, io, onLine } = context;
  const databaseBytes = Math.max(machines.databaseBytes, snapshot.sizeBytes);
  const advice = [
    `the restore is not finished; to continue it, run: ${resumeCommand(record, context.otherOptions)}`,
    "if a member has lost its new data, add --start-over",
  ].join("\n");
  const [done, users] = await withAdvice(advice, context, async () => {
    context.onStep?.("starting the members");
    await machines.start(record, context.timeoutMs);
    await io.untilServing(record.revision, context);
    // A failure must not leave the restore unfinished, because `up` has to repair it.
    const [applied] = await Promise.allSettled([context.users?.apply(record)]);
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

  const result = await saveBothStates(done, databaseBytes, context).catch((error: unknown) => {
    if (users.status === "rejected") printWarning(users.reason as Error);
    throw error;
  });
  if (users.status === "rejected") throw users.reason;
  return result;
}
