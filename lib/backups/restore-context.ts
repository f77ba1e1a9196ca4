/** What the steps of a restore get from the command. */
import type { ClusterState } from "../changes/cluster-state";
import type { Administrators } from "../changes/member-users";
import type { TimeLimit } from "../changes/time-limit";
import type { Cluster } from "../cluster/cluster";
import type { Progress } from "../common/print";
import type { Authentication } from "./auth-buckets";
import type { Operator } from "./authentication";
import type { Backup, BackupFacts, Restore, RestoreMachines } from "./backup";
import type { Snapshot } from "./snapshot-file";
import type { BackupContext } from "./take";

export interface RestoreContext extends BackupContext, TimeLimit {
  readonly cluster: Cluster;
  readonly machines: RestoreMachines;
  readonly administrators: Administrators;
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

export interface Source {
  readonly snapshot: Snapshot;
  readonly facts: BackupFacts | Backup;
}

export interface RestoredUsers {
  /**
   * Checks the etcd users before a restore, and prints which applications will lose access. A later call replaces the
   * result of an earlier one.
   *
   * @param users those that stay, or otherwise those of the backup
   * @param onLine prints a line of the plan. @default - that of the restore
   * @throws if an application's user seems to have a name that cdktf-etcd needs for `auth: true`, such as `operator`
   */
  review(
    users: Authentication,
    plan: Pick<Restore, "keepsUsers" | "keepsAuth" | "enablesAuth">,
    present?: Authentication,
    onLine?: Progress["onLine"],
  ): Promise<void>;
  /** Creates the users that the members or `auth: true` need, and applies `clients` if the users are new. */
  apply(restore: Restore): Promise<void>;
  /**
   * Prints commands that fix etcd's users after a restore has reverted them, e.g. to give an application its access
   * back, or to delete the user of a removed member.
   */
  advise(): void;
}
