/** The steps of a restore that need no downtime: it creates the new data directories, and saves the undo. */
import { createHash, randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { initialCluster } from "../cluster/cluster";
import { planUsers, type PresentAccess } from "./access";
import type { Restore } from "./backup";
import { usersThatCount } from "./late-users";
import { overlap } from "./overlap";
import { presentAuthRevision, requireRoute, type PresentState } from "./present-state";
import { earlierUsersIn, hasForeignUsers, hasMixedData, lastFinished } from "./restore-record";
import type { RestoreContext } from "./restore-context";
import { REVIEW_IO, type Review } from "./review";
import { reviewAccess } from "./review-access";
import { requireHigherRevision } from "./revision";
import { replaceUsers, type Snapshot } from "./snapshot-file";
import { backupTime, storeSnapshot } from "./take";
import { completeUndo, hasUnsaved, saveRunningState, UNDO_IO, undoAdvice, type RunningState } from "./undo";

/** The file and etcd operations of these steps, grouped so that simulation tests can replace them. */
export const PREPARE_IO = { ...UNDO_IO, ...REVIEW_IO, storeSnapshot, replaceUsers, presentAuthRevision };
export type PrepareContext = RestoreContext & { readonly io: typeof PREPARE_IO };

/** A restore whose new data directories are ready. */
export interface Prepared extends Pick<Review, "inBackup" | "present" | "access"> {
  readonly record: Restore;
  readonly running: RunningState;
  /** The record that this restore replaces. */
  readonly last: Restore | undefined;
}

export const membersHash = ({ cluster }: RestoreContext): string =>
  createHash("sha256").update(initialCluster(cluster.members).split(",").sort().join()).digest("hex");

const newToken = ({ cluster }: RestoreContext): string => `${cluster.name}-${randomBytes(6).toString("hex")}`;

/** Creates the new data directories, and backs up the running cluster, unless `--without-undo` skips that. */
export async function prepare(
  { snapshot, facts, inBackup, shown, present, access }: Review,
  revision: number,
  previous: Restore | undefined,
  context: PrepareContext,
): Promise<Prepared> {
  const { machines, io, withUsers, withoutUndo } = context;
  const last = previous && (await reportPrevious(previous, context));
  const unfinished = hasMixedData(last) ? last : undefined;

  // A file is stored before its copy gets other users.
  const backup = "id" in facts ? facts : await io.storeSnapshot(snapshot, facts, context);
  const usersIn = earlierUsersIn(last);
  const record: Restore = {
    backup,
    token: newToken(context),
    members: membersHash(context),
    revision,
    bumpRevision: revision - snapshot.revision,
    phase: "stopping",
    time: backupTime(),
    lastFinished: lastFinished(last),
    replacesUnfinished: unfinished !== undefined,
    // If no backup has the earlier users, a later undo only has the data of an unfinished restore.
    firstUndo: usersIn === undefined ? undefined : (unfinished?.firstUndo ?? unfinished?.undo),
    withoutUndo,
    withUsers,
    keepsAuth: access.keepsAuth,
    // Until the phase `switching`, these describe the data that the members have.
    keepsUsers: access.keepsUsers === true || unfinished?.keepsUsers,
    enablesAuth: unfinished?.enablesAuth,
    replacesUsers: hasForeignUsers(last),
    usersIn,
  };
  const copy = await withPlannedUsers(snapshot, { inBackup, access }, context);

  // Preparing deletes the data that the unfinished restore needs, so that one must not be continued any more.
  if (last?.phase === "switching") {
    await machines.write({ ...last, phase: "stopping", replacesUnfinished: true, usersIn });
  }

  const planned = { record, inBackup, present, access, last, running: { corrupt: [] } };
  const create = async (): Promise<void> => {
    await createData(record, copy, context);
    requireRoute(shown, context);
  };
  // A new snapshot must wait, because the members may not respond while their disks are busy.
  const keptBytes = shown.download === undefined ? 0 : Math.max(copy.sizeBytes, shown.members[0]!.sizeBytes);
  const [, prepared] = await overlap(keptBytes, context, create, (early) => withUndo(planned, shown, early));
  if (!(await haveUsersChanged(shown, context))) return prepared;

  // The stopped databases would show the change too, but then the outage would last as long as all of this.
  context.onLine("the users or roles have changed since the plan");
  const latest = await io.readPresentState({ kind: facts.kind, sizeBytes: 0 }, last, context);
  if (!latest.isCurrent) {
    if (latest.download !== undefined) io.rmSync(latest.download.file);
    // The stopped databases then decide.
    return { ...prepared, present: { ...present, isCurrent: hasForeignUsers(last) && present.isCurrent } };
  }
  const saved = await withUndo(prepared, latest, context);
  return prepareAgain(saved, await usersThatCount(latest, last, context), context);
}

/**
 * Plans the users again, from what is now known about the present ones. If the members would get different users, it
 * replaces the prepared data.
 */
export async function prepareAgain(
  prepared: Prepared,
  present: PresentAccess,
  context: PrepareContext,
): Promise<Prepared> {
  const { io } = context;
  const { inBackup, last } = prepared;
  const access = planUsers(inBackup, present, last, context);
  const isSameData = isDeepStrictEqual(access.restored, prepared.access.restored);
  if (!isSameData || access.keepsUsers !== prepared.access.keepsUsers) {
    await reviewAccess(access, inBackup.authentication, present.authentication, context);
  }
  if (isSameData) return { ...prepared, present, access };

  context.onLine(`preparing the data again${access.keepsUsers === true ? ", with the present users" : ""}`);
  // Machines on AWS keep what they have prepared for a token.
  const record = { ...prepared.record, token: newToken(context) };
  const snapshot = await io.fitIntoQuota(await io.fetchSnapshot(record.backup, context), context);
  await createData(record, await withPlannedUsers(snapshot, { inBackup, access }, context), context);
  return { ...prepared, record, present, access };
}

/** Writes the planned users into the copy of the backup, unless it has them, and tests the result. */
async function withPlannedUsers(
  snapshot: Snapshot,
  { inBackup, access }: Pick<Review, "inBackup" | "access">,
  context: PrepareContext,
): Promise<Snapshot> {
  if (isDeepStrictEqual(access.restored, inBackup.authentication)) return snapshot;

  const changed = await context.io.replaceUsers(snapshot, access.restored, context);
  await context.io.drill(changed, context);
  return changed;
}

/** Creates the members' new data directories, and deletes the snapshot. */
async function createData(record: Restore, snapshot: Snapshot, context: PrepareContext): Promise<void> {
  context.onStep?.("preparing the restored data");
  await context.machines.prepare(record, snapshot);
  context.io.rmSync(snapshot.file);
}

async function withUndo(prepared: Prepared, shown: PresentState, context: PrepareContext): Promise<Prepared> {
  if (context.withoutUndo === true) return prepared;
  if (shown.download === undefined) context.io.requireTemporarySpace(context.machines.databaseBytes);
  if (shown.members.length === 0) return prepared;

  const running = await saveRunningState(shown, context);
  const record = requireHigherRevision({ ...prepared.record, undo: running.undo, liveUndo: running.undo });
  return { ...prepared, record, running };
}

async function haveUsersChanged(
  { authentication, isCurrent }: PresentState,
  context: PrepareContext,
): Promise<boolean> {
  if (!isCurrent) return false;
  const revision = await context.io.presentAuthRevision(context);
  return revision !== undefined && revision > authentication!.revision;
}

/**
 * Prints how to undo the previous restore if it was interrupted. First finishes backing up the data that it replaced.
 * Call this before starting a new restore, which overwrites the previous one's progress record.
 *
 * @returns the previous restore's updated progress record
 */
async function reportPrevious(previous: Restore, context: PrepareContext): Promise<Restore> {
  const hasIncompleteUndo = hasUnsaved(previous) && previous.withoutUndo !== true;
  if (previous.phase !== "switching" && !hasIncompleteUndo) return previous;

  const record = await completeUndo(previous, context);
  undoAdvice(record, context, "the previous restore").forEach((line) => context.onLine(line));
  return record;
}
