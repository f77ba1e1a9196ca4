/** Inspects the running members before a restore overwrites their data. */
import { rmSync } from "node:fs";
import { isAuthEnabled, readAuthRevision } from "../access/users";
import { rootRoleRemedy } from "../changes/membership";
import { EndpointProblem, isAboutUser, isOutOfReach, settle } from "../client";
import { quorum } from "../cluster/cluster";
import { quotedCommand } from "../common/advice";
import { CdktfEtcdError, ExternalError, UsageError } from "../common/errors";
import { humanizeBytes } from "../common/messages";
import type { PresentAccess } from "./access";
import { authenticationOf, readAuthentication, type Authentication } from "./auth-buckets";
import type { BackupFacts, Restore } from "./backup";
import { hasReplacedUsers, restoreCommand } from "./restore-record";
import type { RestoreContext } from "./restore-context";
import { saveSnapshotOf } from "./save-snapshot";
import { temporaryFile } from "./snapshot-file";
import { AccessDeniedError, backupTime, sourceMembers, type BackupContext, type SourceMember } from "./take";
import { hasTemporarySpace, requireTemporarySpace, USE_OTHER_TMPDIR } from "./temporary-space";

export interface PresentState extends PresentAccess {
  /** The members that respond, with the best source for a backup first. */
  readonly members: readonly SourceMember[];
  /** The unchecked snapshot of the first member, which becomes the undo; undefined if it is not kept. */
  readonly download?: { readonly file: string; readonly time: string } | undefined;
  /** Why this machine reaches no member, if the cause may be the network. */
  readonly whyUnreachable?: string | undefined;
}

export const WITH_USERS = "to restore the users of the backup instead, add --with-users";

/**
 * Returns the members that respond, and the users of the best one. If no member responds, the restore finds the users
 * in the databases after the stop.
 *
 * @param backup what is restored, and the size of its copy in the temporary folder
 * @throws {ExternalError} if the members deny access, or the temporary folder is too small
 */
export async function readPresentState(
  backup: Pick<BackupFacts, "kind"> & { readonly sizeBytes: number },
  last: Restore | undefined,
  context: RestoreContext,
): Promise<PresentState> {
  let members: readonly SourceMember[] = [];
  try {
    return await context.withClient(async (client) => {
      members = await sourceMembers(client);
      return { members, ...(await readUsers(members[0]!, backup.sizeBytes, context)) };
    });
  } catch (error) {
    const isProtected = error instanceof AccessDeniedError;
    if (!(error instanceof CdktfEtcdError) || error instanceof UsageError) throw error;
    if (members.length > 0 && !isProtected) throw error;
    // The restored members would reject it too. For the definition's certificate, a restore may install a new CA.
    if (isCertificateRejected(error) && context.operator().isCertificateGiven === true) throw error;

    // The restore that is undone may have locked the user out. The stopped members still give their final state.
    const isUndo = backup.kind === "before-restore" && context.withUsers === true;
    if (isProtected && !isUndo) throw new AccessDeniedError(error.message, { remedy: deniedRemedy(last) });

    context.onLine(`cannot read the present state: ${error.message}`);
    // Other problems come from a member, e.g. if it hangs, or after a change of `tls`.
    const isUnreachable = error instanceof EndpointProblem ? isOutOfReach(error.kind) : !isProtected;
    const whyUnreachable = isUnreachable ? error.message : undefined;
    return {
      members: [],
      authentication: undefined,
      revision: 0,
      isCurrent: false,
      isProtected,
      whyUnreachable,
    };
  }
}

/**
 * Refuses to stop a running cluster that this machine cannot reach, because the restore could not finish.
 *
 * @throws {ExternalError}
 */
export function requireRoute({ whyUnreachable }: PresentState, { machines, cluster }: RestoreContext): void {
  if (whyUnreachable === undefined || (machines.runningMembers ?? 0) < quorum(cluster.members.length)) return;
  throw new ExternalError(`the members run, but this machine does not reach them: ${whyUnreachable}`, {
    remedy: `see ${quotedCommand("verify")}`,
  });
}

const isCertificateRejected = (error: Error): boolean =>
  error instanceof EndpointProblem && error.kind.startsWith("client-certificate-");

function deniedRemedy(last: Restore | undefined): string {
  if (last?.undo === undefined || !hasReplacedUsers(last)) return rootRoleRemedy();
  const undo = restoreCommand(last.undo, { withUsers: true });
  return `${rootRoleRemedy()}\nto undo the last restore, which needs no user, run: ${undo}`;
}

/** Reads the users from a snapshot, because etcd's auth API omits password hashes, and needs a quorum. */
async function readUsers(
  member: SourceMember,
  backupBytes: number,
  context: RestoreContext,
): Promise<Omit<PresentState, "members">> {
  const { withUsers = false, withoutUndo = false } = context;
  const stateWith = (authentication: Authentication | undefined): PresentAccess => ({
    authentication,
    revision: member.revision,
    isCurrent: member.hasQuorum && authentication !== undefined,
  });

  if (!withoutUndo) {
    requireTemporarySpace(member.sizeBytes, backupBytes);
  } else if (await hasNeverHadUsers(member)) {
    return stateWith(authenticationOf({}));
  } else if (!hasTemporarySpace(member.sizeBytes)) {
    if (withUsers) return stateWith(undefined);
    throw new ExternalError(
      `cannot read the present users: no room for a copy of the database, which has ${humanizeBytes(member.sizeBytes)}`,
      { remedy: `${USE_OTHER_TMPDIR}\n${WITH_USERS}` },
    );
  }

  const download = { file: temporaryFile(context), time: backupTime() };
  const saved = await settle(saveSnapshotOf(member.client, download.file, context));
  // Damage may be the reason for the restore.
  const users = saved.ok ? await readAuthentication(download.file).catch(() => undefined) : undefined;

  // Later steps need room for one more copy, of this snapshot or of the backup.
  if (saved.ok && !withoutUndo && hasTemporarySpace(Math.max(member.sizeBytes, backupBytes))) {
    return { ...stateWith(users), download };
  }
  rmSync(download.file, { force: true });
  if (saved.ok) return stateWith(users);

  if (isAboutUser(saved.problem.kind)) throw new AccessDeniedError(saved.problem.message);
  context.onLine(`cannot read the present users: ${saved.problem.message}`);
  return stateWith(undefined);
}

async function hasNeverHadUsers({ client, hasQuorum }: SourceMember): Promise<boolean> {
  if (!hasQuorum) return false;
  const found = await settle(Promise.all([isAuthEnabled(client), readAuthRevision(client)]));
  return found.ok && !found.value[0] && found.value[1] <= 1;
}

/** Returns the revision of the running members' users; undefined if they do not report it. */
export function presentAuthRevision({ withClient, signal }: BackupContext): Promise<number | undefined> {
  return withClient((client) => client.hedged(readAuthRevision, { signal })).then(
    ({ value }) => value,
    (error: unknown) => {
      signal.throwIfAborted();
      if (error instanceof CdktfEtcdError) return undefined;
      throw error;
    },
  );
}
