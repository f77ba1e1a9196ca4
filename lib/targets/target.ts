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

/** The entry point to one cluster on its target: AWS, SSH or local. */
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
   * @param mode `change` holds the cluster's only lock, which works without a quorum. `read` leaves nothing behind.
   * @throws {ExternalError} if another run has the lock
   */
  open<T>(
    mode: "read" | "change",
    options: OpenOptions,
    io: Io,
    use: (deployment: Deployment) => Promise<T>,
  ): Promise<T>;
  /** Opens only the backups, without a lock. `verify` calls this too, so it must be cheap. */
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
  /** How many lines of each log are read without {@link since}. */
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
  /** Restart members even with only one member or without a quorum. @default false */
  readonly allowDowntime?: boolean | undefined;
  /** Whether to take the cluster's lock on AWS, where it needs credentials for the bucket. @default true */
  readonly lock?: boolean | undefined;
  /** The machine whose copy of a backup is used. @default - any, if they agree */
  readonly machine?: string | undefined;
  /** Print the output of Terraform. @default false */
  readonly verbose?: boolean | undefined;
  /** The outputs, if the caller has already read them. */
  readonly deployed?: ClusterOutputs | undefined;
}

/** Access to a cluster while {@link DeploymentTarget.open} runs. The cluster may not be deployed yet. */
export interface Deployment {
  /** Members whose machines cannot be reached. {@link preflight} does not fail because of them. */
  readonly unreachable: readonly UnreachableMember[];
  /** The saved member list when the cluster was opened; undefined on AWS, where only Terraform changes addresses. */
  readonly savedMembers: ClusterState["listed"] | undefined;
  /**
   * Returns the store with the cluster's backups.
   *
   * @throws {ExternalError} if the backups are part of the cluster, and it is not deployed
   */
  backups(): BackupStore;
  /** Reads the record of the latest restore, finished or not; undefined if there is none. */
  readRestore(): Promise<Restore | undefined>;
  /**
   * Returns the work that cancels an interrupted restore, which keeps the members stopped. Returns {@link NO_WORK} if
   * an ordinary step can start them.
   */
  cancelRestore(restore: Restore): Work;
  /**
   * Checks the machines and the project's CAs, before certificates are issued. Changes nothing.
   *
   * @param isDryRun for `restore --dry-run`: an etcd that is to be taken over is only a warning, and the members'
   * release is downloaded to the cache
   * @throws {UsageError | ExternalError} with all problems
   */
  preflight(isDryRun?: boolean): Promise<void>;
  /** Observes the cluster, after {@link preflight}. Changes nothing, and can be repeated. */
  survey(request: SurveyRequest): Promise<Survey>;
  /**
   * Returns the operations that a restore runs on the machines. Call {@link preflight} first.
   *
   * @param findLeader returns the leader's endpoint, if a member responds
   */
  restoreMachines(findLeader: () => Promise<string | undefined>): RestoreMachines;
  teardown(request: TeardownRequest): Promise<Teardown>;
  /**
   * Returns an installer for renewed certificates, which needs no survey; undefined if only a deploy installs them.
   *
   * @throws {UsageError} if `pki/` has different CAs from the members, or older certificates
   */
  certificates(): MemberCertificates | undefined;
}

export interface MemberCertificates {
  /** Names of the deployed members, which the definition may no longer have. */
  readonly members: readonly string[];
  /** Installs renewed certificates from `pki/` without a restart. It changes no names and no CAs. */
  install(): Promise<{ readonly installed: readonly string[]; readonly problems: readonly Diagnostic[] }>;
}

export interface SurveyRequest {
  /** The command that is running. `roll` changes members, but no infrastructure. */
  readonly command: "up" | "roll";
  /** Members to restart even if nothing has changed. */
  readonly restart: readonly string[] | "all";
  /** Whether the plan is only shown, and not applied. */
  readonly dryRun: boolean;
  /** In a dry run, the certificates that a real run would have issued by now. */
  readonly plannedCertificates: readonly string[];
}

/**
 * What this run can change:
 * - `all`: the infrastructure and the members
 * - `removals`: only members that leave, because a deploy has to follow
 * - `infrastructure`: no members, because they are not reachable, or Terraform has yet to create them
 */
type Scope =
  | { readonly scope: "all" | "removals"; readonly machines: Machines }
  | { readonly scope: "infrastructure"; readonly machines: undefined };

export type Survey = Scope & {
  /** The observed state of the cluster. If the members cannot be reached, this is the state that the target assumes. */
  readonly clusterState: ClusterState;
  /** Names of the members that must leave etcd first, because the infrastructure change destroys their machines. */
  readonly leaving: readonly string[];
  /** The etcd users that members need if authentication is enabled; undefined if they need none. */
  readonly users: MemberUsers | undefined;
  /** Lists the database files on this machine from which `restore` can recover lost data, the latest first. */
  readonly databases: () => readonly string[];
  /**
   * Plans what the target does before and after the members' steps. Changes nothing.
   *
   * @param clusterState the survey's state, plus which members are corrupt and which must restart
   * @throws {UsageError | ExternalError} if this target cannot carry out the steps safely
   */
  readonly prepare: (
    steps: readonly Step[],
    clusterState: ClusterState,
  ) => Promise<Preparation> | Preparation;
};

/**
 * An action of a target, with its description for the plan. The description is shown before the user confirms, so that
 * the plan and a dry run list everything that will happen.
 */
export interface Work<Input = void> {
  /** Lines for the plan about changes that need the user's consent. */
  readonly summary: readonly string[];
  /** Lines for the plan that need no consent, e.g. about downloads. */
  readonly notes: readonly string[];
  /** What Terraform changes. */
  readonly resources: readonly PlannedChange[];
  readonly run: (input: Input) => Promise<void> | void;
}

export const NO_WORK: Work<unknown> = { summary: [], notes: [], resources: [], run: () => undefined };

export interface Preparation {
  /** Work that runs before the members' steps, e.g. applying Terraform's plan. */
  readonly infrastructure: Work;
  /** Work that runs after the members' steps. It receives the latest cluster state. */
  readonly cleanUp: Work<ClusterState>;
  /** Returns the line that describes a step in the plan. */
  describe(step: Step): string;
  /** Returns the outputs of the cluster to verify at the end; undefined if a deploy has to follow first. */
  outputs(): Promise<ClusterOutputs | undefined> | ClusterOutputs | undefined;
}

export interface TeardownRequest {
  readonly deleteData: boolean;
  readonly deleteBackups: boolean;
}

export interface Teardown extends Work {
  readonly isDeployed: boolean;
}
