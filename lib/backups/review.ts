/** What `restore` checks and prints before it asks for confirmation. */
import type { ClusterState } from "../changes/cluster-state";
import { managedUsers } from "../changes/member-users";
import type { TimeLimit } from "../changes/time-limit";
import type { Cluster } from "../cluster/cluster";
import { effectiveSettings } from "../cluster/settings";
import { labelOf } from "../cluster/traits";
import { formatSize } from "../cluster/units";
import { commandFor, quotedCommand } from "../common/advice";
import { UsageError } from "../common/errors";
import { counted, joinAnd } from "../common/messages";
import { formatTime } from "../common/time";
import { planAccess, type AccessPlan, type PresentAccess } from "./access";
import { alarmsIn } from "./alarms";
import { readAuthentication, type Authentication } from "./auth-buckets";
import { describeChanges, describeLockout, rootsWithPassword, type Operator } from "./authentication";
import type { Backup, BackupFacts, Restore, RestoreMachines } from "./backup";
import { drill } from "./drill";
import { readPresentState, type PresentState } from "./present-state";
import { defragment, requireTemporarySpace, type Snapshot } from "./snapshot-file";
import type { BackupContext, SourceMember } from "./take";

export interface RestoreContext extends BackupContext, TimeLimit {
  readonly cluster: Cluster;
  readonly machines: RestoreMachines;
  readonly operator: () => Operator;
  /** Hooks that check the etcd users in the backup, and update them after the restore. @default - none */
  readonly users?: RestoredUsers;
  /** etcd's member list as an earlier command saved it. @default - unknown */
  readonly savedMembers?: ClusterState["listed"] | undefined;
  /** Whether the users of the backup replace the present ones (`--with-users`). @default false */
  readonly withUsers?: boolean | undefined;
  /** The options with which this run logs in, as words for any suggested `restore`. @default - none */
  readonly loginOptions?: readonly string[];
  /** The same, and the other options that a command needs to repeat this run, such as `--timeout`. @default - none */
  readonly otherOptions?: readonly string[];
  /** Whether to skip all backups of the data that a restore replaces (`--without-undo`). @default false */
  readonly withoutUndo?: boolean | undefined;
  /** Asks for confirmation, and throws unless the user agrees. */
  readonly confirm: () => Promise<void>;
}

export interface RestoredUsers {
  /**
   * Checks the etcd users before a restore, and prints which applications will lose access.
   *
   * @param users those that stay, or otherwise those of the backup
   * @throws if an application's user seems to have a name that cdktf-etcd needs for `auth: true`, such as `operator`
   */
  review(
    users: Authentication,
    plan: Pick<Restore, "keepsUsers" | "keepsAuth">,
    present?: Authentication,
  ): Promise<void>;
  /** Creates the users that the members or `auth: true` need, if the restored cluster lacks them. */
  apply(): Promise<void>;
  /**
   * Prints commands that fix etcd's users after a restore has reverted them, e.g. to give an application its access
   * back, or to delete the user of a removed member.
   */
  advise(): void;
}

export interface Source {
  readonly snapshot: Snapshot;
  readonly facts: BackupFacts | Backup;
}

export interface Review extends Source, Pick<PresentState, "whyUnreachable"> {
  /** The cluster's revision before the restore, or 0 if it cannot be read. */
  readonly presentRevision: number;
  readonly access: AccessPlan;
}

/**
 * Checks that a backup can be restored to this cluster, and prints what would change. Returns the snapshot to restore,
 * which may have been defragmented, the cluster's current revision, and the users that the members will get.
 */
export async function review(
  { snapshot: original, facts }: Source,
  last: Restore | undefined,
  context: RestoreContext,
): Promise<Review> {
  const { cluster, onLine, withoutUndo } = context;
  const undoBytes = (databaseBytes = 0): number => (withoutUndo ? 0 : databaseBytes);
  requireTemporarySpace(undoBytes(context.machines.databaseBytes), original);
  const snapshot = await fitIntoQuota(original, context);
  const { keys } = await drill(snapshot, context);
  onLine(`checked ${snapshot.label}: revision ${snapshot.revision}, ${counted(keys, "key")}`);

  context.onStep?.("reading the present state");
  const { member, whyUnreachable, ...present } = await readPresentState(facts, last, context);
  const inBackup = await readAuthentication(snapshot.file);
  const access = planAccess(inBackup, present, last, context);
  requireTemporarySpace(undoBytes(member?.sizeBytes), snapshot);

  const [defined, restored] = [cluster.members, context.machines.members ?? cluster.members].map((members) =>
    joinAnd(members.map(({ name }) => name).toSorted()),
  );
  onLine(`this stops cluster ${labelOf(cluster)}, and replaces the data of ${restored}`);
  if (defined !== restored) {
    onLine(`to change the members to ${defined}, run ${quotedCommand("up")} afterwards`);
  }

  onLine(`will be lost: ${describeLoss({ ...facts, revision: snapshot.revision }, member, last)}`);
  if (withoutUndo) onLine("warning: no undo is saved; the present data stays in the old data directories");
  if (member?.hasQuorum === false && member.revision > snapshot.revision) {
    onLine(
      `${member.name} has newer data; to keep it, first run \`${commandFor("backup take")} --without-quorum\``,
    );
  }

  for (const type of await alarmsIn(snapshot)) {
    const risk = type === "CORRUPT" ? "its data may be wrong" : "writes were rejected at that time";
    onLine(`warning: this backup was taken during the alarm ${type}, so ${risk}`);
  }

  await reviewAccess(access, inBackup, present, context);
  return { snapshot, facts, presentRevision: member?.revision ?? 0, access, whyUnreachable };
}

/**
 * Prints what the restore does to the users. If they stay, it prints how those of the backup differ.
 *
 * @throws {UsageError} if no administrator could log in afterwards
 */
async function reviewAccess(
  access: AccessPlan,
  inBackup: Authentication,
  { authentication: present, isCurrent }: PresentAccess,
  { cluster, savedMembers, users, operator, onLine }: RestoreContext,
): Promise<void> {
  const { restored, keepsUsers, keepsAuth, withUsers } = access;
  if (restored.isEnabled && cluster.tls === undefined && rootsWithPassword(restored).length === 0) {
    throw new UsageError("without TLS, no administrator could log in to the restored cluster", {
      remedy: `remove tls: false. To turn TLS off, first set auth: false, run ${quotedCommand("up")}, and take a new backup`,
    });
  }

  if (keepsUsers === true) {
    const managed = managedUsers(inBackup.isEnabled ? cluster : { ...cluster, auth: true });
    const changes = describeChanges(present, { ...inBackup, isEnabled: true }, managed, "would");
    onLine(`users, roles and passwords stay as they are${changes.length > 0 ? "; with --with-users:" : ""}`);
    changes.forEach((line) => onLine(`  ${line}`));
  } else {
    if (keepsAuth === true && !inBackup.isEnabled && cluster.clients === undefined) {
      onLine(
        `warning: this backup has no authentication, but the members start with it, so each application needs ${quotedCommand("grant")}`,
      );
    }
    if (!isCurrent && withUsers !== true && inBackup.isEnabled && savedMembers?.length !== 0) {
      onLine(
        `warning: without a quorum, the users of the backup replace the present ones; if the members are only stopped, first run ${quotedCommand("up")}`,
      );
    }
    describeChanges(present, restored, managedUsers(cluster)).forEach((line) => onLine(line));
  }

  await users?.review(keepsUsers === true ? restored : inBackup, access, present);
  const lockout = describeLockout(present, restored, operator());
  if (lockout !== undefined) onLine(lockout);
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
