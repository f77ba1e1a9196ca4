/** Chooses the revision of a restored cluster. It must exceed all that clients have seen, or they miss changes. */
import { ExternalError } from "../common/errors";
import {
  backupName,
  MAX_REVISION,
  parseBackupName,
  type Backup,
  type OldDatabase,
  type Restore,
} from "./backup";
import type { RestoreContext } from "./restore-context";
import type { Review } from "./review";

/**
 * Safety margin that a restore may add to the last known etcd revision, so that clients do not see revisions go back.
 * The value is recommended in https://etcd.io/docs/v3.6/op-guide/recovery/.
 */
const REVISION_GAP = 1_000_000_000;
/** Headroom for etcd's revision number: about how far it grows in three years of 10,000 writes per second. */
const YEARS_OF_WRITES = 10 ** 12;
/** Maximum number of warnings about backup file names with an implausibly high revision. There could be thousands. */
const MAX_WARNINGS = 10;

const CLOCK_START_MS = Date.UTC(2025, 0);
const REVISIONS_PER_MS = 100;

const leavesRoom = (revision: number): boolean => revision + YEARS_OF_WRITES <= MAX_REVISION;

/**
 * Returns the etcd revision at which a restored cluster starts, always above `highestKnown`. It normally comes from the
 * clock: 100,000 revisions per second since the start of 2025. etcd cannot write that fast, so the result exceeds the
 * old cluster's revision even if that is unknown.
 */
export function restoredRevision(highestKnown: number, now = Date.now()): number {
  const byClock = (now - CLOCK_START_MS) * REVISIONS_PER_MS;
  return byClock > highestKnown ? byClock : highestKnown + REVISION_GAP;
}

/** Returns the time at which the clock gives a restore this revision, as ISO 8601. */
export const timeOfRevision = (revision: number): string =>
  new Date(CLOCK_START_MS + revision / REVISIONS_PER_MS).toISOString();

/**
 * Whether a restore can start the cluster above this etcd revision. False if the revision is so high that a few years
 * of writes could exceed 15 digits, the limit for revisions in backup file names.
 */
export function canBeExceeded(revision = 0): boolean {
  return leavesRoom(restoredRevision(revision));
}

/**
 * Chooses the etcd revision at which the restored cluster starts. It is higher than any revision known from the
 * members, the last restore, the snapshot and the stored backups. An implausibly high revision in a backup's file name
 * is ignored with a warning, because it may be forged.
 *
 * @throws {ExternalError} if the revision is too close to the 15-digit limit of backup file names
 */
export async function chooseRevision(
  { snapshot, shown }: Review,
  last: Restore | undefined,
  { store, onLine }: RestoreContext,
): Promise<number> {
  const presentRevision = shown.revision;
  const backups = await store.list();
  const ofLastRestore = last === undefined ? 0 : highestSeenBy(last, backups);
  const known = Math.max(presentRevision, ofLastRestore, snapshot.revision);

  // The names are not trusted, because a member can store a file with any name.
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

/**
 * Returns the highest etcd revision that the cluster had just before or just after a past restore. Implausibly high
 * revisions from before that restore are ignored.
 */
function highestSeenBy(restore: Restore, backups: readonly Backup[]): number {
  const undo = backups.filter((backup) => backupName(backup) === restore.undo);
  const found = [...undo, ...(restore.unsaved ?? [])];
  // A forged revision must not block restores after its member is gone. If it is still there, the stop finds it again.
  const usable = found.filter(({ revision }) => canBeExceeded(revision));
  return highestRevision([restore, ...usable]);
}

/** Returns the highest revision among `items`, or 0. Works for lists too long to spread into `Math.max`. */
function highestRevision(items: readonly { readonly revision?: number | undefined }[]): number {
  return items.reduce((highest, { revision = 0 }) => Math.max(highest, revision), 0);
}

/**
 * Throws unless the restored cluster would start at a higher etcd revision than the data that it replaces. Returns
 * `record` unchanged.
 */
export function requireHigherRevision(record: Restore, databases: readonly OldDatabase[] = []): Restore {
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
