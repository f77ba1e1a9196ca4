/** Keeps a restore from losing a change of the users that its plan has missed, such as a revocation. */
import { readAuthRevision } from "../access/users";
import { untilAccepted } from "../changes/membership";
import { ExternalError } from "../common/errors";
import type { AccessPlan } from "./access";
import type { Restore, StoppedMember } from "./backup";
import type { BackupContext } from "./take";
import { saveFinalState, type UndoContext } from "./undo";

async function presentAuthRevision({ withClient, signal }: BackupContext): Promise<number> {
  const { value } = await withClient((client) =>
    untilAccepted({ purpose: "check the users" }, signal, () => client.hedged(readAuthRevision, { signal })),
  );
  return value;
}

/** The etcd operations of these checks, grouped so that simulation tests can replace them. */
export const ACCESS_IO = { readAuthRevision: presentAuthRevision };
type Context = UndoContext & { readonly io: typeof ACCESS_IO };

/**
 * Asks the running members whether the users are still those of the plan, which costs no outage.
 *
 * @throws {ExternalError} if they have changed
 */
export async function requireSameUsers(
  { authRevision, usersIn }: AccessPlan,
  context: Context,
): Promise<void> {
  // Without authentication, no users have to stay. If they are from a backup, no quorum runs.
  if (authRevision === undefined || authRevision === 0 || usersIn !== undefined) return;
  if ((await context.io.readAuthRevision(context)) === authRevision) return;
  throw new ExternalError("the users or roles have changed since the plan");
}

/**
 * Compares the plan with the databases of the stopped members. These also have the changes of the last seconds, and
 * show whether authentication was on if no member has responded.
 *
 * @throws {ExternalError} if the plan is outdated. The saved record then lets the next run make the right one.
 */
export async function requireSameAccess(
  plan: AccessPlan,
  record: Restore,
  members: readonly StoppedMember[],
  context: Context,
): Promise<void> {
  const revisionOf = ({ database }: StoppedMember): number => database?.revision ?? 0;
  const [newest] = members.toSorted(
    (a, b) => revisionOf(b) - revisionOf(a) || (b.authRevision ?? 0) - (a.authRevision ?? 0),
  );
  if (newest?.database === undefined || newest.authRevision === undefined) return;

  const { machines, cluster } = context;
  if (!plan.restored.isEnabled && cluster.auth !== false) {
    await machines.write({ ...record, keepsAuth: true });
    throw new ExternalError("the stopped members have authentication, but this backup has none", {
      remedy: "the next run keeps it on, unless you set auth: false",
    });
  }
  if (plan.authRevision === undefined || newest.authRevision <= plan.authRevision) return;

  const outdated = { ...record, keepsUsers: true, usersIn: undefined };
  await machines.write(outdated);
  if (record.withoutUndo !== true) {
    const final = { ...outdated, undo: undefined, unsaved: [newest.database] };
    const saved = await saveFinalState(final, context, { mayBeReplaced: false });
    await machines.write({ ...outdated, usersIn: saved.record.undo });
  }
  throw new ExternalError("the users or roles changed while the members were stopping", {
    remedy: "the next run keeps that change",
  });
}
