/** What a target implements. The commands are sequences of these calls, and know nothing else about it. */
import type { App, TerraformStack } from "cdktf";
import type { BackupStore, Restore, RestoreMachines } from "../backups/backup";
import type { EtcdTools } from "../binaries/tools";
import type { BlockedMember } from "../changes/blocked";
import type { ClusterState, UnreachableMember } from "../changes/cluster-state";
import type { Step } from "../changes/compare";
import type { Machines } from "../changes/machines";
import type { MemberUsers } from "../changes/member-users";
import type { TimeLimit } from "../changes/time-limit";
import type { UserCredentials } from "../client";
import type { ClusterOutputs } from "../cluster/outputs";
import type { Diagnostic, UsageError } from "../common/errors";
import type { DefinitionOptions } from "../project/definition-file";
import type { Io } from "../project/io";
import type { MachineFile } from "../rendering/machine-layout";
import type { PlannedChange } from "../terraform/json-output";
import type { StateLocation } from "../terraform/state";
import type { MachineReports } from "../verification/options";
import type { TlsFileReader } from "../users/own-certificates";

/** The operations on one cluster that each deployment target (AWS, SSH or local) implements. */
export interface DeploymentTarget {
  readonly state: StateLocation;
  addStack(app: App): Promise<TerraformStack>;
  /** Returns a member's rendered configuration files, starting with the main one. */
  memberFiles(name: string): readonly MemberFile[];
  /**
   * Finds or downloads etcd and etcdutl binaries that run on this machine and match the cluster's minor version.
   *
   * @param withoutPackage do not fall back to Debian's or Ubuntu's etcd package. Ignored for local clusters.
   */
  findTools(signal: AbortSignal, withoutPackage?: boolean): Promise<EtcdTools>;
  // The lock must work even without a quorum. The mode `read` must leave nothing behind.
  /**
   * Runs `use` with a {@link Deployment}, an object for inspecting or changing the cluster.
   *
   * @param mode `change` holds the cluster's lock while `use` runs; `read` takes no lock
   * @throws {ExternalError} if another command holds the lock
   */
  open<T>(
    mode: "read" | "change",
    options: OpenOptions,
    io: Io,
    use: (deployment: Deployment) => Promise<T>,
  ): Promise<T>;
  // Opening the store must be fast, because `verify` calls this too.
  /** Runs `use` with access to the cluster's stored backups. Does not lock the cluster. */
  withBackups<T>(options: OpenOptions, io: Io, use: UseBackups<T>): Promise<T>;
  /** Returns what was found on each member's machine. Only over SSH. */
  inspectMachines?(io: Io): Promise<MachineReports>;
  /**
   * Returns the members' logs or, on AWS, the commands that show them. Works without a quorum or locking.
   *
   * @throws {UsageError} if the member does not exist
   */
  logs(request: LogRequest): Promise<readonly MemberLog[] | { readonly commands: readonly string[] }>;
}

export type UseBackups<T> = (store: BackupStore) => Promise<T>;

export interface LogRequest {
  /** Name of the member whose log is read; undefined for all members. */
  readonly member: string | undefined;
  /** Time of the earliest line that is needed. A target may return earlier lines too. */
  readonly since: Date | undefined;
  /** How many lines to read from the end of each log, if {@link since} is not set. */
  readonly lastLines: number;
  readonly follow: boolean;
  readonly signal: AbortSignal;
}

export interface MemberLog {
  readonly name: string;
  /** Content of the log. Iterating throws an `ExternalError` if the log cannot be read. */
  readonly chunks: AsyncIterable<Buffer>;
}

export type MemberFile = Omit<MachineFile, "mode">;

export interface OpenOptions extends DefinitionOptions, TimeLimit {
  /** An etcd user with the role `root`, for a cluster with authentication. */
  readonly user?: UserCredentials | undefined;
  /** Allow changes that cause an outage, such as restarting the only member. @default false */
  readonly allowDowntime?: boolean | undefined;
  /** Whether to lock a cluster on AWS against concurrent changes. This needs access to its bucket. @default true */
  readonly lock?: boolean | undefined;
  /**
   * Name or address of the machine to download a backup from. In a cluster deployed over SSH, several machines can hold
   * a copy of the same backup.
   *
   * @default - any machine, provided that all intact copies are identical
   */
  readonly machine?: string | undefined;
  /** Print the output of Terraform. @default false */
  readonly verbose?: boolean | undefined;
  /** The deployed cluster's outputs, such as its members and endpoints, if the caller has already read them. */
  readonly deployed?: ClusterOutputs | undefined;
}

/**
 * Operations to inspect, change, restore or remove a cluster, which need not be deployed yet. They are only valid
 * inside the callback of {@link DeploymentTarget.open}.
 */
export interface Deployment {
  /** Members whose machines do not respond to SSH, which is not an error in itself. Empty locally and on AWS. */
  readonly unreachable: readonly UnreachableMember[];
  /** Members whose machines need a repair by the user, such as a disk that is not mounted. @default - none */
  readonly blocked?: readonly BlockedMember[];
  /** etcd's member list as an earlier command saved it; undefined on AWS, where Terraform's state has the members. */
  readonly savedMembers: ClusterState["listed"] | undefined;
  /**
   * Whether nothing is left of earlier members, so that `up` would create an empty cluster. Undefined on AWS, where the
   * members refuse that themselves.
   */
  readonly isNew?: boolean;
  /**
   * Whether a first run has begun, but no run has seen the members form a quorum, so they have a record without a
   * member list. Undefined on AWS.
   */
  readonly isUnfinished?: boolean;
  /** Reads the user's own certificates and CAs from the machines. Only over SSH, after {@link preflight}. */
  readonly readTlsFiles?: TlsFileReader;
  /**
   * Makes the next `cdktf deploy` apply `clients`, even if they are what Terraform has last seen. Only on AWS: a local
   * plan compares the users themselves.
   */
  markClientsDue?(): Promise<void>;
  /**
   * Returns the store with the cluster's backups.
   *
   * @param options.leavesReserve whether to refuse a backup that takes the disk space that a running etcd needs
   * @throws {ExternalError} on AWS, if the cluster's bucket has not been deployed
   */
  backups(options?: { readonly leavesReserve?: boolean }): BackupStore;
  /**
   * Reads the saved progress of the latest restore, finished or not; undefined if there is none. On AWS without the
   * lock, an unreadable bucket gives a warning and undefined, too.
   */
  readRestore(): Promise<Restore | undefined>;
  /**
   * Returns a task that restarts the members that an interrupted restore has stopped, and saves the record `canceled`.
   * Locally and over SSH, it has no summary and only saves the record, because `up` starts stopped members anyway.
   */
  cancelRestore(canceled: Restore): Work;
  /**
   * Checks the prerequisites of a deploy or restore, such as the local CA files, without changing the cluster. Call
   * this before issuing certificates, because issuing would replace missing CAs with new ones.
   *
   * @param isDryRun true for `restore --dry-run`. On the SSH target, a dry run:
   * - warns instead of failing if a machine has an etcd installation that cdktf-etcd does not manage
   * - also downloads the etcd release to the local cache
   * @throws {UsageError | ExternalError} if a check fails
   */
  preflight(isDryRun?: boolean): Promise<void>;
  /**
   * Reads the cluster's current state, from which changes are planned. It changes nothing, and can be repeated. Call
   * {@link preflight} first.
   */
  survey(request: SurveyRequest): Promise<Survey>;
  /**
   * Returns an object with the steps for restoring a backup on the members' machines, such as stopping etcd. Call
   * {@link preflight} first.
   *
   * @param findLeader returns the leader's endpoint, if a member responds
   */
  restoreMachines(findLeader: () => Promise<string | undefined>): RestoreMachines;
  teardown(request: TeardownRequest): Promise<Teardown>;
  /**
   * Returns an object that installs renewed certificates on the members; undefined on AWS, where a deploy does that.
   *
   * @throws {UsageError} on the SSH target, if `pki/` has different CAs from the members, or older certificates
   * @throws {ExternalError} on the SSH target, if users other than root can write to a member's `/etc/etcd`
   */
  certificates(): MemberCertificates | undefined;
}

export interface MemberCertificates {
  /** Names of the deployed members, including any that have since been removed from the definition. */
  readonly members: readonly string[];
  /**
   * Copies renewed certificates from the local `pki/` folder to the members, without restarting etcd. It cannot be used
   * to change CAs or SANs.
   *
   * @returns the names of the updated members, and any problems
   */
  install(): Promise<{ readonly installed: readonly string[]; readonly problems: readonly Diagnostic[] }>;
}

export interface SurveyRequest {
  /** The running command: `up` deploys the whole definition, and `roll` restarts or replaces members one at a time. */
  readonly command: "up" | "roll";
  /** Members to restart even if nothing has changed. */
  readonly restart: readonly string[] | "all";
  /** Whether the plan is only shown, and not applied. */
  readonly dryRun: boolean;
  /** Paths of the certificates that a dry run pretends to have issued, so that its plan matches that of a real run. */
  readonly plannedCertificates: readonly string[];
}

/**
 * Which parts of the cluster the current command can change:
 * - `all`: the infrastructure and the members
 * - `removals`: it can only remove members; other changes must wait until the user deploys the Terraform stack
 * - `infrastructure`: only Terraform's resources, because the members are unreachable or do not exist yet
 */
type Scope =
  | { readonly scope: "all" | "removals"; readonly machines: Machines }
  | { readonly scope: "infrastructure"; readonly machines: undefined };

export type Survey = Scope & {
  /** The cluster's current and desired members. If AWS members are unreachable, this comes from Terraform's plan. */
  readonly clusterState: ClusterState;
  /** Names of the members to remove from etcd before Terraform destroys their EC2 instances. */
  readonly leaving: readonly string[];
  /**
   * The etcd users that the members' machines log in as, e.g. to take backups. Undefined if cdktf-etcd does not manage
   * these users, and before the first deploy on AWS.
   */
  readonly users: MemberUsers | undefined;
  /**
   * Lists a local cluster's database files, newest first, as possible sources for `restore`. Empty on other targets.
   */
  readonly databases: () => readonly string[];
  /**
   * Returns the actions to run before and after the member changes in `steps`, such as applying Terraform's plan and
   * cleaning up. This call itself changes nothing.
   *
   * @param clusterState the observed state, including which members are corrupt and which must restart
   * @throws {UsageError | ExternalError} if this target cannot carry out the steps safely
   */
  readonly prepare: (
    steps: readonly Step[],
    clusterState: ClusterState,
  ) => Promise<Preparation> | Preparation;
};

/**
 * A pending action, such as applying Terraform's plan, with a description of what it will do. The user sees the
 * description in a dry run, and before the confirmation prompt.
 */
export interface Work<Input = void> {
  /** Lines of text that tell the user what will change, shown before the confirmation prompt. */
  readonly summary: readonly string[];
  /** Informational lines about this action, e.g. about downloads. They are shown, but need no confirmation. */
  readonly notes: readonly string[];
  /** The resource changes in the Terraform plan that is about to be applied; empty if there is no such plan. */
  readonly resources: readonly PlannedChange[];
  readonly run: (input: Input) => Promise<void> | void;
}

export const NO_WORK: Work<unknown> = { summary: [], notes: [], resources: [], run: () => undefined };

export interface Preparation {
  /** The action that prepares the machines before members are added or restarted, e.g. by applying Terraform's plan. */
  readonly infrastructure: Work;
  /** The action that runs after all member changes, with the resulting cluster state, e.g. to clean up old machines. */
  readonly cleanUp: Work<ClusterState>;
  /**
   * What the target needs for restarts that are not among the planned steps.
   * @default - nothing: such a restart is like any other
   */
  readonly laterRestarts?: {
    /** Returns why these members cannot be restarted; undefined if they can. */
    refusal(names: readonly string[]): UsageError | undefined;
    prepare(names: readonly string[]): Promise<void>;
  };
  /** Returns a line for the user that describes a planned change to one member, such as a restart. */
  describe(step: Step): string;
  /**
   * Returns the cluster's outputs, such as its endpoints, for the final health check of `up` or `roll`. Returns
   * undefined if `roll` only removed members on AWS, because the user must then still deploy the stack.
   */
  outputs(): Promise<ClusterOutputs | undefined> | ClusterOutputs | undefined;
}

export interface TeardownRequest {
  readonly deleteData: boolean;
  readonly deleteBackups: boolean;
}

export interface Teardown extends Work {
  readonly isDeployed: boolean;
}
