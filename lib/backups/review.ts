/** What `restore` checks and prints before it asks for confirmation. */
import { effectiveSettings } from "../cluster/settings";
import { labelOf } from "../cluster/traits";
import { formatSize } from "../cluster/units";
import { commandFor, quotedCommand } from "../common/advice";
import { UsageError } from "../common/errors";
import { counted, joinAnd } from "../common/messages";
import { formatTime } from "../common/time";
import { planUsers, type UsersPlan, type BackupAccess, type PresentAccess } from "./access";
import { alarmsIn } from "./alarms";
import type { BackupFacts, Restore } from "./backup";
import { drill } from "./drill";
import { USERS_IO, usersThatCount } from "./late-users";
import { overlap } from "./overlap";
import { readPresentState, type PresentState } from "./present-state";
import type { RestoreContext, Source } from "./restore-context";
import { hasForeignUsers, isPending } from "./restore-record";
import { reviewAccess } from "./review-access";
import { defragment, type Snapshot } from "./snapshot-file";
import type { SourceMember } from "./take";
import { requireTemporarySpace } from "./temporary-space";
import type { UndoContext } from "./undo";

export interface Review extends Source {
  readonly inBackup: BackupAccess;
  /** What the running members have shown. */
  readonly shown: PresentState;
  /** The users that count as the present ones. */
  readonly present: PresentAccess;
  readonly access: UsersPlan;
}

/** The file and etcd operations of the review, grouped so that simulation tests can replace them. */
export const REVIEW_IO = {
  ...USERS_IO,
  requireTemporarySpace,
  fitIntoQuota,
  drill,
  readPresentState,
  alarmsIn,
};

/** A restore can bring back a released lock, whose lease its former holder still renews, and can drop a held one. */
const LOCK_WARNING =
  "warning: after the restore, restart clients that use locks or elections; for Patroni, see docs/patroni.md";

/**
 * Checks that a backup can be restored to this cluster, and prints what would change. Returns the snapshot to restore,
 * which may have been defragmented, the cluster's present state, and the users that the members will get.
 */
export async function review(
  { snapshot: original, facts }: Source,
  last: Restore | undefined,
  context: UndoContext & { readonly io: typeof REVIEW_IO },
): Promise<Review> {
  const { io, onLine, withoutUndo } = context;
  io.requireTemporarySpace(withoutUndo ? 0 : context.machines.databaseBytes, original.sizeBytes);
  const snapshot = await io.fitIntoQuota(original, context);
  const { revision, sizeBytes } = snapshot;
  const { kind } = facts;
  const testBackup = async (): Promise<void> => {
    const { keys } = await io.drill(snapshot, context);
    onLine(`checked ${snapshot.label}: revision ${revision}, ${counted(keys, "key")}`);
    context.onStep?.("reading the present state");
  };
  const [, shown] = await overlap(
    Math.max(sizeBytes, context.machines.databaseBytes),
    context,
    testBackup,
    (early) => io.readPresentState({ kind, sizeBytes }, last, early),
  );

  const present = await usersThatCount(shown, last, context);
  const inBackup = { kind, revision, authentication: await io.readAuthentication(snapshot.file) };
  const access = planUsers(inBackup, present, last, context);

  describeData({ ...facts, revision }, shown.members[0], last, context).forEach((line) => onLine(line));
  for (const type of await io.alarmsIn(snapshot)) {
    const risk = type === "CORRUPT" ? "its data may be wrong" : "writes were rejected at that time";
    onLine(`warning: this backup was taken during the alarm ${type}, so ${risk}`);
  }
  onLine(LOCK_WARNING);

  const mayFindUsers =
    !present.isCurrent &&
    context.withUsers !== true &&
    !hasForeignUsers(last) &&
    context.savedMembers?.length !== 0;
  const isConditional = mayFindUsers && access.keepsUsers !== true;
  if (isConditional) {
    onLine(
      "users, roles and passwords stay if the members' databases have their own; otherwise, this applies:",
    );
  }
  await reviewAccess(access, inBackup.authentication, present.authentication, {
    ...context,
    onLine: (line) => onLine(isConditional ? line.replace(/^/gm, "  ") : line),
  });
  return { snapshot, facts, inBackup, shown, present, access };
}

/** Returns the lines of the plan about the members and their keys. */
function describeData(
  backup: BackupFacts,
  member: SourceMember | undefined,
  last: Restore | undefined,
  { cluster, machines, withoutUndo }: RestoreContext,
): string[] {
  const [defined, restored] = [cluster.members, machines.members ?? cluster.members].map((members) =>
    joinAnd(members.map(({ name }) => name).toSorted()),
  );
  const lines = [`this stops cluster ${labelOf(cluster)}, and replaces the data of ${restored}`];
  if (defined !== restored) {
    lines.push(`to change the members to ${defined}, run ${quotedCommand("up")} afterwards`);
  }

  lines.push(`will be lost: ${describeLoss(backup, member, last)}`);
  if (backup.kind !== "before-restore" && member?.hasQuorum === true && !isPending(last)) {
    lines.push("to get back only some keys, with no outage and no loss, use --prefix");
  }
  if (withoutUndo) {
    lines.push("warning: no undo is saved; the present data stays in the old data directories");
  }
  if (member?.hasQuorum === false && member.revision > backup.revision) {
    lines.push(
      `${member.name} has newer data; to keep it, first run \`${commandFor("backup take")} --without-quorum\``,
    );
  }
  return lines;
}

/**
 * Returns a snapshot that fits etcd's storage quota, or throws. A snapshot of at least half the quota is defragmented
 * first, because its free pages count against the quota too.
 */
async function fitIntoQuota(original: Snapshot, context: RestoreContext): Promise<Snapshot> {
  const { cluster, tools, onLine } = context;
  const { quotaBackendBytes = Infinity } = effectiveSettings(cluster.etcd.settings, tools.release);
  // Half, so that the restored cluster does not start just below its quota.
  if (original.sizeBytes < quotaBackendBytes / 2) return original;

  onLine(`defragmenting a copy of ${original.label}`);
  const snapshot = await defragment(original, context);
  if (snapshot.sizeBytes < quotaBackendBytes) return snapshot;

  throw new UsageError(
    `${snapshot.label} is larger than the quota of ${formatSize(quotaBackendBytes)}: etcd would reject all writes`,
    {
      remedy: `set etcd.settings.quotaBackendBytes to ${2 * Math.ceil(snapshot.sizeBytes / 2 ** 20)}MiB or more`,
    },
  );
}

function describeLoss(
  { kind, time, revision }: BackupFacts,
  present: SourceMember | undefined,
  last: Restore | undefined,
): string {
  // The file may be from a different cluster.
  if (kind === "imported") return "all data that is not in this file";

  const since = `since ${formatTime(time)}`;
  const isAcrossRestore = last !== undefined && revision < last.revision;
  if (present === undefined || present.revision < revision || isAcrossRestore) return `all changes ${since}`;

  const count = present.revision - revision;
  if (!present.hasQuorum && count === 0) return `only writes that did not reach ${present.name}`;
  const loss = `${counted(count, "revision")} ${since}`;
  return present.hasQuorum ? loss : `at least ${loss}`;
}
