/** What `restore` checks and prints before it asks for confirmation. */
import { managedUsers } from "../changes/member-users";
import { rootRoleRemedy } from "../changes/membership";
import type { TimeLimit } from "../changes/time-limit";
import { EndpointProblem, isAboutUser } from "../client";
import type { Cluster } from "../cluster/cluster";
import { effectiveSettings } from "../cluster/settings";
import { labelOf } from "../cluster/traits";
import { formatSize } from "../cluster/units";
import { commandFor, quotedCommand } from "../common/advice";
import { CdktfEtcdError, UsageError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { alarmsIn } from "./alarms";
import {
  describeChanges,
  describeLockout,
  presentAuthentication,
  readAuthentication,
  type Authentication,
  type Operator,
} from "./authentication";
import type { Backup, BackupFacts, Restore, RestoreMachines } from "./backup";
import { drill } from "./drill";
import { formatCount, formatTime } from "./select";
import { defragment, requireTemporarySpace, type Snapshot } from "./snapshot-file";
import { AccessDeniedError, sourceMembers, type BackupContext, type SourceMember } from "./take";

export interface RestoreContext extends BackupContext, TimeLimit {
  readonly cluster: Cluster;
  readonly machines: RestoreMachines;
  readonly operator: () => Operator;
  /** Hooks that check the etcd users in the backup, and update them after the restore. @default - none */
  readonly users?: RestoredUsers;
  /** Whether to skip all backups of the data that a restore replaces (`--without-undo`). @default false */
  readonly withoutUndo?: boolean | undefined;
  /** Asks for confirmation, and throws unless the user agrees. */
  readonly confirm: () => Promise<void>;
}

export interface RestoredUsers {
  /**
   * Checks the etcd users in a backup before it is restored, and prints which applications will lose access.
   *
   * @throws if an application's user seems to have a name that cdktf-etcd needs for `auth: true`, such as `operator`
   */
  review(snapshot: Snapshot, present?: Authentication): Promise<void>;
  /** Creates the members' users in the restored cluster, and enables authentication for `auth: true`. */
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

export interface Review extends Source {
  /** The cluster's revision before the restore, or 0 if it cannot be read. */
  readonly presentRevision: number;
}

/**
 * Checks that a backup can be restored to this cluster, and prints what would change. Returns the snapshot to restore,
 * which may have been defragmented, and the cluster's current revision.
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
  onLine(`checked ${snapshot.label}: revision ${snapshot.revision}, ${formatCount(keys, "key")}`);

  context.onStep?.("reading the present state");
  const { member, authentication } = (await readPresentState(facts, last, context)) ?? {};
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

  const inBackup = await readAuthentication(snapshot.file);
  const isEnabled = inBackup.isEnabled || cluster.auth === true;
  const managed = managedUsers(cluster);
  describeChanges(authentication, { ...inBackup, isEnabled }, managed).forEach((line) => onLine(line));
  await context.users?.review(snapshot, authentication);
  const lockout = describeLockout(authentication, inBackup, context.operator());
  if (lockout !== undefined) onLine(lockout);

  return { snapshot, facts, presentRevision: member?.revision ?? 0 };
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

/**
 * Inspects the running cluster before a restore overwrites it. Returns the best member from which to back up the
 * current data, and etcd's current users and roles. Returns undefined if no member can be read.
 */
async function readPresentState(
  { kind }: BackupFacts,
  last: Restore | undefined,
  context: RestoreContext,
): Promise<{ member: SourceMember; authentication: Authentication | undefined } | undefined> {
  try {
    return await context.withClient(async (client) => {
      const [member] = await sourceMembers(client);
      const authentication = await presentAuthentication(member, context).catch((error: unknown) => {
        if (!(error instanceof EndpointProblem)) throw error;
        if (isAboutUser(error.kind)) throw new AccessDeniedError(error.message);
        return undefined;
      });
      return { member, authentication };
    });
  } catch (error) {
    if (!(error instanceof CdktfEtcdError) || error instanceof UsageError) throw error;

    // The restore that is undone may have locked the user out. The stopped members still give their final state.
    if (error instanceof AccessDeniedError && kind !== "before-restore") {
      let remedy = rootRoleRemedy();
      if (last?.undo !== undefined) {
        remedy += `\nto undo the last restore, which needs no user, run: ${commandFor("restore")} --from ${last.undo}`;
      }
      throw new AccessDeniedError(error.message, { remedy });
    }

    context.onLine(`cannot read the present state: ${error.message}`);
    return undefined;
  }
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
  const loss = `${formatCount(count, "revision")} ${since}`;
  return present.hasQuorum ? loss : `at least ${loss}`;
}
