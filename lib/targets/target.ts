/** What a target implements. The commands are sequences of these calls, and know nothing else about it. */
import type { App, TerraformStack } from "cdktf";
import type { BackupStore, Restore, RestoreMachines } from "../backups/backup";
import type { EtcdTools } from "../binaries/tools";
import type { ClusterState, UnreachableMember } from "../changes/cluster-state";
import type { Step } from "../changes/compare";
import type { Machines } from "../changes/machines";
import type { MemberUsers } from "../changes/member-users";
import type { TimeLimit } from "../changes/time-limit";
import type { UserCredentials } from "../client";
import type { ClusterOutputs } from "../cluster/outputs";
import { type Diagnostic } from "../common/errors";
import type { DefinitionOptions } from "../project/definition-file";
import type { Io } from "../project/io";
import type { MachineFile } from "../rendering/machine-layout";
import type { PlannedChange } from "../terraform/json-output";
import type { StateLocation } from "../terraform/state";

/** The operations on one cluster that each deployment target (AWS, SSH or local) implements. */
export interface DeploymentTarget {
  readonly state: StateLocation;
  addStack(app: App): Promise<TerraformStack>;
  /** The configuration files of a member, the main file first. */
  memberFiles(name: string): readonly MemberFile[];
  /** Finds or downloads etcd and etcdutl for this machine, with the minor version that the definition asks for. */
  findTools(signal: AbortSignal, withoutPackage?: boolean): Promise<EtcdTools>;
  /**
   * Connects to the cluster's machines, runs `use`, and disconnects.
   *
   * @param mode `change` holds the cluster's lock, which needs no quorum, while `use` runs; `read` takes no lock
   * @throws {ExternalError} if another run has the lock
   */
  open<T>(
    mode: "read" | "change",
    options: OpenOptions,
    io: Io,
    use: (deployment: Deployment) => Promise<T>,
  ): Promise<T>;
  /** Runs `use` with the cluster's backup store, without locking the cluster. It must be fast, as `verify` uses it. */
  withBackups<T>(options: OpenOptions, io: Io, use: (store: BackupStore) => Promise<T>): Promise<T>;
  /**
   * Returns the members' logs or, on AWS, the commands that show them. Needs neither the lock nor a quorum.
   *
   * @throws {UsageError} if the member does not exist
   */
  logs(request: LogRequest): Promise<readonly MemberLog[] | { readonly commands: readonly string[] }>;
}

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
   * Name or address of the SSH machine from which backups are downloaded.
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
  /** Members whose machines cannot be reached. {@link preflight} does not fail because of them. */
  readonly unreachable: readonly UnreachableMember[];
  /** etcd's member list as an earlier command saved it; undefined on AWS, where Terraform's state has the members. */
  readonly savedMembers: ClusterState["listed"] | undefined;
  /**
   * Returns the store with the cluster's backups.
   *
   * @throws {ExternalError} on AWS, if the cluster's bucket has not been deployed
   */
  backups(): BackupStore;
  /** Reads the saved progress of the latest restore, finished or not; undefined if there is none. */
  readRestore(): Promise<Restore | undefined>;
  /**
   * Returns the action that cancels an interrupted restore, and restarts the members that the restore has stopped. The
   * local and SSH targets return {@link NO_WORK}, because `up` starts their stopped members anyway.
   */
  cancelRestore(restore: Restore): Work;
  /**
   * Checks that the machines and the local CA files are ready for a deploy or restore. Call this before issuing
   * certificates. It does not change the cluster.
   *
   * @param isDryRun set by `restore --dry-run`. The SSH target then only warns about an etcd installation that
   * cdktf-etcd does not manage, and downloads the etcd release to the local cache.
   * @throws {UsageError | ExternalError} with all problems
   */
  preflight(isDryRun?: boolean): Promise<void>;
  /** Reads the cluster's current state, from which changes are planned. Read-only; call {@link preflight} first. */
  survey(request: SurveyRequest): Promise<Survey>;
  /**
   * Returns the operations that a restore runs on the machines. Call {@link preflight} first.
   *
   * @param findLeader returns the leader's endpoint, if a member responds
   */
  restoreMachines(findLeader: () => Promise<string | undefined>): RestoreMachines;
  teardown(request: TeardownRequest): Promise<Teardown>;
  /**
   * Returns an object that installs renewed certificates on the members; undefined on AWS, where a deploy does that.
   *
   * @throws {UsageError} if `pki/` has different CAs from the members, or older certificates
   */
  certificates(): MemberCertificates | undefined;
}

export interface MemberCertificates {
  /** Names of the deployed members, including any that have since been removed from the definition. */
  readonly members: readonly string[];
  /**
   * Installs renewed certificates from `pki/` without a restart, and returns the updated members and any problems. It
   * never changes the CAs, or the host names that a member's certificate covers.
   */
  install(): Promise<{ readonly installed: readonly string[]; readonly problems: readonly Diagnostic[] }>;
}

export interface SurveyRequest {
  /** The command that is running. `roll` changes members, but no infrastructure. */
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
 * - `removals`: it can only remove members; the user must deploy before any other change
 * - `infrastructure`: only Terraform's resources, because the members are unreachable or do not exist yet
 */
type Scope =
  | { readonly scope: "all" | "removals"; readonly machines: Machines }
  | { readonly scope: "infrastructure"; readonly machines: undefined };

export type Survey = Scope & {
  /** The observed state of the cluster. If members on AWS are unreachable, it is derived from Terraform's plan. */
  readonly clusterState: ClusterState;
  /** Names of the members that must leave etcd first, because the infrastructure change destroys their machines. */
  readonly leaving: readonly string[];
  /** The etcd users that members need if authentication is enabled; undefined if they need none. */
  readonly users: MemberUsers | undefined;
  /** Lists the database files on this machine from which `restore` can recover lost data, the latest first. */
  readonly databases: () => readonly string[];
  /**
   * Plans the target-specific actions around the member changes in `steps`, such as applying Terraform's plan or
   * cleaning up. Returns the actions without running them.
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
  /** Lines that describe this action's changes, which the user is asked to confirm. */
  readonly summary: readonly string[];
  /** Informational lines about this action, e.g. about downloads. They are shown, but need no confirmation. */
  readonly notes: readonly string[];
  /** The Terraform resources that this action creates, updates, replaces or deletes. */
  readonly resources: readonly PlannedChange[];
  readonly run: (input: Input) => Promise<void> | void;
}

export const NO_WORK: Work<unknown> = { summary: [], notes: [], resources: [], run: () => undefined };

export interface Preparation {
  /**
   * The action that runs before members are added or restarted, e.g. applying Terraform's plan. On AWS, members whose
   * instances it destroys are removed from etcd first.
   */
  readonly infrastructure: Work;
  /** The action that runs after all member changes, e.g. to clean up removed members. It gets the latest state. */
  readonly cleanUp: Work<ClusterState>;
  /** Returns a line for the user that describes a planned change to one member, such as a restart. */
  describe(step: Step): string;
  /**
   * Returns the cluster's outputs, such as its endpoints, for the health check after the change. Returns undefined if
   * the user must still deploy to complete the change.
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
