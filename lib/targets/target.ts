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

/** Where a cluster is, and its Terraform configuration. */
export interface DeploymentTarget {
  readonly state: StateLocation;
  addStack(app: App): Promise<TerraformStack>;
  /** The configuration files of a member, the main file first. */
  memberFiles(name: string): readonly MemberFile[];
  /** Finds or downloads etcd and etcdutl for this machine, with the minor version that the definition asks for. */
  findTools(signal: AbortSignal, withoutPackage?: boolean): Promise<EtcdTools>;
  /**
   * Connects to the cluster's machines until `use` has settled.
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
   * The members' logs, without a lock or a quorum; or the commands that show them.
   *
   * @throws {UsageError} if the member does not exist
   */
  logs(request: LogRequest): Promise<readonly MemberLog[] | { readonly commands: readonly string[] }>;
}

export interface LogRequest {
  /** Undefined for all members. */
  readonly member: string | undefined;
  /** A log may also have earlier lines. */
  readonly since: Date | undefined;
  /** How many lines of each log are read without {@link since}. */
  readonly lastLines: number;
  readonly follow: boolean;
  readonly signal: AbortSignal;
}

export interface MemberLog {
  readonly name: string;
  /** Throws an `ExternalError` if the log cannot be read. */
  readonly chunks: AsyncIterable<Buffer>;
}

export type MemberFile = Omit<MachineFile, "mode">;

export interface OpenOptions extends DefinitionOptions, TimeLimit {
  /** For a cluster with authentication: a user with the role `root`. */
  readonly user?: UserCredentials | undefined;
  /** Restart members even with only one member or without a quorum. @default false */
  readonly allowDowntime?: boolean | undefined;
  /** If false, go on without a lock that needs credentials of its own. @default true */
  readonly lock?: boolean | undefined;
  /** The machine whose copy of a backup is used. @default - any, if they agree */
  readonly machine?: string | undefined;
  /** Print the output of Terraform. @default false */
  readonly verbose?: boolean | undefined;
  /** The outputs, if the caller has already read them. */
  readonly deployed?: ClusterOutputs | undefined;
}

/** An open cluster. It may not exist yet. */
export interface Deployment {
  /** They are not a problem for {@link preflight}. */
  readonly unreachable: readonly UnreachableMember[];
  /** The saved member list when the cluster was opened; undefined if only Terraform changes the addresses. */
  readonly savedMembers: ClusterState["listed"] | undefined;
  /** @throws {ExternalError} if the backups are part of the cluster, and it is not deployed */
  backups(): BackupStore;
  /** The latest restore. */
  readRestore(): Promise<Restore | undefined>;
  /** Releases members that an interrupted restore keeps stopped. It is {@link NO_WORK} if a step can start them. */
  cancelRestore(restore: Restore): Work;
  /**
   * Checks the machines and the project's CAs, before certificates are issued. Changes nothing.
   *
   * @param isRehearsal for `restore --dry-run`: an etcd that is to be taken over is only a warning, and the members'
   * release is downloaded to the cache
   * @throws {UsageError | ExternalError} with all problems
   */
  preflight(isRehearsal?: boolean): Promise<void>;
  /** Observes the cluster, after {@link preflight}. Changes nothing, and can be repeated. */
  survey(request: SurveyRequest): Promise<Survey>;
  /** After `preflight`. @param findLeader returns the leader's endpoint, if a member responds */
  restoreMachines(findLeader: () => Promise<string | undefined>): RestoreMachines;
  teardown(request: TeardownRequest): Promise<Teardown>;
  /**
   * For renewals without a survey. Undefined if only a deploy installs certificates.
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
  /** `roll` changes members, but no infrastructure. */
  readonly command: "up" | "roll";
  /** Members to restart even if nothing has changed. */
  readonly restart: readonly string[] | "all";
  /** Whether the work will not be run. */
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
  /** If the members cannot be reached, it is what the target expects of them. */
  readonly clusterState: ClusterState;
  /** Names of the members that must leave etcd first, because the infrastructure's work destroys their machines. */
  readonly leaving: readonly string[];
  /** The users that members need if authentication is enabled; undefined if they need none. */
  readonly users: MemberUsers | undefined;
  /** Files on this machine from which `restore` can recover lost data, the latest first. */
  readonly databases: () => readonly string[];
  /**
   * Plans what the target does besides these steps. Changes nothing.
   *
   * @param clusterState with the corrupt members, and those to restart
   * @throws {UsageError | ExternalError} if this target cannot carry out the steps safely
   */
  readonly prepare: (
    steps: readonly Step[],
    clusterState: ClusterState,
  ) => Promise<Preparation> | Preparation;
};

/** It is shown before the question, so that the plan and a dry run list everything that will happen. */
export interface Work<Input = void> {
  /** Lines for the plan. They need the user's consent. */
  readonly summary: readonly string[];
  /** Lines for the plan that need no consent, e.g. about downloads. */
  readonly notes: readonly string[];
  /** What Terraform changes. */
  readonly resources: readonly PlannedChange[];
  readonly run: (input: Input) => Promise<void> | void;
}

export const NO_WORK: Work<unknown> = { summary: [], notes: [], resources: [], run: () => undefined };

export interface Preparation {
  /** Comes before the steps. */
  readonly infrastructure: Work;
  /** Comes after the steps, and gets the last cluster state. */
  readonly cleanUp: Work<ClusterState>;
  /** The line of a step in the plan. */
  describe(step: Step): string;
  /** The cluster to verify at the end; undefined if a deploy has to follow first. */
  outputs(): Promise<ClusterOutputs | undefined> | ClusterOutputs | undefined;
}

export interface TeardownRequest {
  readonly deleteData: boolean;
  readonly deleteBackups: boolean;
}

export interface Teardown extends Work {
  readonly isDeployed: boolean;
}
