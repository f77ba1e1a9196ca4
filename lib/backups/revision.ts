/** Chooses the revision of a restored cluster. It must exceed all that clients have seen, or they miss changes. */
import { ExternalError } from "../common/errors";
import { backupName, MAX_REVISION, type Backup, type Restore } from "./backup";
import type { RestoreContext, Review } from "./review";

/** The bump that https://etcd.io/docs/v3.6/op-guide/recovery/ recommends. */
const REVISION_GAP = 1_000_000_000;
/** A margin of revisions: three years of 10,000 writes per second. */
const YEARS_OF_WRITES = 10 ** 12;
/** Maximum number of implausible backup names to print. A member can store thousands of files. */
const MAX_WARNINGS = 10;

const leavesRoom = (revision: number): boolean => revision + YEARS_OF_WRITES <= MAX_REVISION;

/**
 * The revision of a restored cluster. It follows the clock at 100,000 per second, which is faster than etcd can write.
 * So it is higher than all earlier ones even if they are unknown, because nothing is left but an old backup.
 */
export function restoredRevision(highestKnown: number, now = Date.now()): number {
  const byClock = (now - Date.UTC(2025, 0)) * 100;
  return byClock > highestKnown ? byClock : highestKnown + REVISION_GAP;
}

/** Whether a restore can go above this revision, and still leave room in the names of later backups. */
export function canBeExceeded(revision = 0): boolean {
  return leavesRoom(restoredRevision(revision));
}

/**
 * Chooses a revision above those of the members, the last restore, the snapshot and the stored backups. A member can
 * store a file with any name, so names that are far ahead of everything else only cause a warning.
 *
 * @throws {ExternalError} if the names of later backups could not hold the revision
 */
export async function chooseRevision(
  { snapshot, presentRevision }: Review,
  last: Restore | undefined,
  { store, onLine }: RestoreContext,
): Promise<number> {
  const backups = await store.list();
  const ofLastRestore = last === undefined ? 0 : highestSeenBy(last, backups);
  const known = Math.max(presentRevision, ofLastRestore, snapshot.revision);

  const limit = restoredRevision(known) + YEARS_OF_WRITES;
  const plausible = backups.filter(({ revision }) => revision <= limit);
  const ignored = backups.filter(({ revision }) => revision > limit);
  for (const name of ignored.slice(0, MAX_WARNINGS).map(backupName)) {
    onLine(`warning: ignoring the implausibly high revision in the name ${name}; the file may be forged`);
  }
  if (ignored.length > MAX_WARNINGS) onLine(`warning: ignoring ${ignored.length} such names in total`);

  const revision = restoredRevision(Math.max(known, highestRevision(plausible)));
  if (leavesRoom(revision)) return revision;

  const sources = `the backup is at ${snapshot.revision}, the members at ${presentRevision}, and the last restore at ${ofLastRestore}`;
  throw new ExternalError(`revision ${revision} is too high for the names of later backups: ${sources}`, {
    remedy: "use a different backup if this one is the cause; otherwise, restore it to a new cluster",
  });
}

/** The revision of a restore, or a higher one that it found in the stopped members. */
function highestSeenBy(restore: Restore, backups: readonly Backup[]): number {
  const undo = backups.filter((backup) => backupName(backup) === restore.undo);
  const found = [...undo, ...(restore.unsaved ?? [])];
  // A forged revision must not block restores after its member is gone. If it is still there, the stop finds it again.
  const usable = found.filter(({ revision }) => canBeExceeded(revision));
  return highestRevision([restore, ...usable]);
}

/** The highest revision, or 0. A store can have more backups than `Math.max` accepts arguments. */
function highestRevision(items: readonly { readonly revision?: number | undefined }[]): number {
  return items.reduce((highest, { revision = 0 }) => Math.max(highest, revision), 0);
}
