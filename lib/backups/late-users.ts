/** Finds the present users where no running member shows them: in stopped databases, and in an earlier undo. */
import { isDeepStrictEqual } from "node:util";
import { quorum } from "../cluster/cluster";
import { CdktfEtcdError, ExternalError } from "../common/errors";
import { reasonOf } from "../common/messages";
import type { PresentAccess } from "./access";
import { readAuthentication, type Authentication } from "./auth-buckets";
import type { OldDatabase, Restore, StoppedMember } from "./backup";
import { WITH_USERS } from "./present-state";
import { earlierUsersIn, hasForeignUsers, hasMixedData } from "./restore-record";
import { selectBackup } from "./select";
import { DamagedSnapshotError, explainFileError } from "./snapshot-file";
import { fetchSnapshot } from "./take";
import { copyDatabase, labelOf, revisionOf, type DatabaseCopy, type UndoContext } from "./undo";

/** The file operations of this module, grouped so that simulation tests can replace them. */
export const USERS_IO = { readAuthentication, fetchSnapshot };
type Context = UndoContext & { readonly io: typeof USERS_IO };

/**
 * Returns the users that count as the present ones, given those that the running members show. These differ if an
 * unfinished restore may have replaced the data of members.
 *
 * @throws {ExternalError} if the users from before that restore cannot be read
 */
export async function usersThatCount(
  shown: PresentAccess,
  last: Restore | undefined,
  context: Context,
): Promise<PresentAccess> {
  if (last === undefined || !hasMixedData(last) || context.withUsers === true) return shown;

  const name = earlierUsersIn(last);
  if (!hasForeignUsers(last) && (shown.isCurrent || name === undefined)) return shown;

  const isProtected = shown.isProtected === true || shown.authentication?.isEnabled === true;
  // Otherwise, that restore has found no users, or only those of a minority.
  const hadUsers = last.keepsUsers === true || last.withUsers === true;
  if (name === undefined) {
    if (hadUsers || last.withoutUndo === true) throw unsavedUsersError("no backup has them");
    return { authentication: undefined, revision: 0, isCurrent: false, isProtected };
  }

  const { io, store } = context;
  try {
    const { file, revision } = await io.fetchSnapshot(await selectBackup(store, { name }), context);
    const authentication = await io.readAuthentication(file).finally(() => io.rmSync(file));
    return { authentication, revision, isCurrent: hadUsers, isProtected, savedIn: name };
  } catch (error) {
    throw error instanceof ExternalError ? unsavedUsersError(error.message) : error;
  }
}

/**
 * Returns the name of the backup with the present users, for a later restore that replaces this one; undefined if none
 * is known to have them. An outdated one could bring back a deleted user.
 *
 * @param record in the phase `stopping`, with its final undo
 */
export function backupWithUsers(record: Restore, present: PresentAccess): string | undefined {
  const { undo, usersIn } = record;
  if (hasForeignUsers(record)) return usersIn;
  if (record.withoutUndo === true) return present.savedIn;

  // Since an unfinished restore saved the users, all but an outdated database may have been lost.
  return isFromQuorum(present) || revisionOf(undo) > revisionOf(usersIn) ? undo : usersIn;
}

/** The users may have changed since an undo was saved, even if a quorum had them at that time. */
const isFromQuorum = ({ isCurrent, savedIn }: PresentAccess): boolean => isCurrent && savedIn === undefined;

const unsavedUsersError = (reason: string): ExternalError =>
  new ExternalError(`cannot read the users from before the unfinished restore: ${reason}`, {
    remedy: WITH_USERS,
  });

type MemberWithData = StoppedMember & { readonly database: OldDatabase };

/** Returns the members that have a database, newest first. A change of the users does not raise the keys' revision. */
export const newestFirst = (members: readonly StoppedMember[]): MemberWithData[] =>
  members.filter((member): member is MemberWithData => member.database !== undefined).sort(byAge);

const byAge = (a: MemberWithData, b: MemberWithData): number =>
  (b.database.revision ?? 0) - (a.database.revision ?? 0) || (b.authRevision ?? 0) - (a.authRevision ?? 0);

export interface StoppedState {
  readonly present: PresentAccess;
  /** Whether the newest database has a change of the users that the plan has not seen. */
  readonly isAhead: boolean;
  /** The database that was copied to read the users. The caller deletes it. */
  readonly copy?: DatabaseCopy;
}

/**
 * Returns the present users as the stopped members have them. It copies a database only if the plan has not seen a
 * quorum, or has missed a change, because that prolongs the outage.
 *
 * @param members from {@link newestFirst}
 * @throws {ExternalError} if the newest database is intact, but cannot be copied
 */
export async function usersOfStopped(
  planned: PresentAccess,
  members: readonly MemberWithData[],
  record: Restore,
  context: Context,
): Promise<StoppedState> {
  const [newest] = members;
  const isProtected = planned.isProtected === true || newest?.authRevision !== undefined;
  const known = { ...planned, isProtected };
  if (hasForeignUsers(record)) return { present: known, isAhead: false };

  const isAhead = newest !== undefined && hasLaterUsers(newest, planned.authentication);
  if (context.withUsers === true) {
    return { present: { ...known, isCurrent: planned.isCurrent && !isAhead }, isAhead };
  }

  const hasSeenQuorum = isFromQuorum(planned);
  const candidates = members.filter((one) => !hasSeenQuorum || hasLaterUsers(one, planned.authentication));
  const found = hasSeenQuorum && !isAhead ? undefined : await readNewest(candidates, record, context);
  if (found === undefined) {
    const areLost =
      planned.authentication === undefined && hasMixedData(record) && record.keepsUsers === true;
    if (areLost) throw unsavedUsersError("neither a backup nor a member has them");
    return { present: known, isAhead };
  }

  const { member, authentication, copy } = found;
  const left = members.slice(members.indexOf(member)).filter(isReadable);
  const size = context.savedMembers?.length || context.cluster.members.length;
  const isCurrent = planned.isCurrent || left.length >= quorum(size);
  const revision = member.database.revision ?? 0;
  const newer = isKnown(authentication, revision, planned)
    ? { ...planned, revision: Math.max(revision, planned.revision) }
    : { authentication, revision };
  return { present: { ...newer, isCurrent, isProtected }, isAhead, copy };
}

/** Whether a database has the users of the plan, or older ones. A member may have lost its data since the plan. */
function isKnown(found: Authentication, revision: number, planned: PresentAccess): boolean {
  const { authentication: seen } = planned;
  if (seen === undefined || (found.isEnabled && !seen.isEnabled)) return false;
  // The counter of the users says nothing across a restore, which raises the revision.
  return isDeepStrictEqual(found, seen) || (revision <= planned.revision && found.revision <= seen.revision);
}

/** Enabling authentication does not raise the revision of the users. */
const hasLaterUsers = ({ authRevision }: StoppedMember, seen: Authentication | undefined): boolean =>
  authRevision !== undefined && (seen?.isEnabled !== true || authRevision > seen.revision);

const isReadable = ({ database, authRevision }: MemberWithData): boolean =>
  (database.revision ?? authRevision) !== undefined;

/** Reads the users of the first database whose users are not damaged. */
async function readNewest(
  members: readonly MemberWithData[],
  record: Restore,
  context: Context,
): Promise<{ member: MemberWithData; authentication: Authentication; copy: DatabaseCopy } | undefined> {
  const { io } = context;
  let failed: { member: MemberWithData; cause: unknown } | undefined;

  for (const member of members) {
    // An older database could bring back a deleted user.
    if (failed !== undefined && byAge(failed.member, member) !== 0) break;

    const { database } = member;
    const file = io.temporaryFile(context);
    try {
      await copyDatabase(record, database, file, context);
      const authentication = await io.readAuthentication(file).catch((error: unknown) => {
        throw new DamagedSnapshotError(labelOf(database), reasonOf(error));
      });
      return { member, authentication, copy: { database, file } };
    } catch (cause) {
      io.rmSync(file, { force: true });
      context.signal.throwIfAborted();
      if (cause instanceof DamagedSnapshotError) context.onLine(`warning: ${cause.message}`);
      else failed = { member, cause };
    }
  }
  if (failed === undefined) return undefined;

  const error = explainFileError(`cannot copy ${labelOf(failed.member.database)}`, failed.cause);
  if (!(error instanceof CdktfEtcdError)) throw error;
  throw new ExternalError(`cannot read the present users: ${error.message}`, {
    remedy: [error.remedy, WITH_USERS].filter(Boolean).join("\n"),
    cause: error,
  });
}
