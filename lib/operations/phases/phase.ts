/** What the phases in `../sequence.ts` get, and what they return. */
import type { ClientProblem } from "../../access/compare-clients";
import type { Backup, BackupKind } from "../../backups/backup";
import type { ClusterState } from "../../changes/cluster-state";
import type { Step } from "../../changes/compare";
import type { EtcdApi } from "../../changes/etcd-api";
import type { TimeLimit } from "../../changes/time-limit";
import type { Cluster } from "../../cluster/cluster";
import type { ClusterOutputs } from "../../cluster/outputs";
import type { DefinitionOptions } from "../../project/definition-file";
import type { Io } from "../../project/io";
import type { Deployment, Preparation, Survey, SurveyRequest, Work } from "../../targets/target";
import type { AccessPlan, AccessRequest } from "../../users/access";
import type { OnChange } from "../track-changes";

/**
 * One phase of `up` or `roll`, such as taking a backup. It receives the cluster's observed state, and returns a
 * description of its changes with a `run` function. Nothing changes until `run` is called.
 *
 * @param earlier what the phases before it have planned
 */
export type Phase = (
  survey: CheckedSurvey,
  context: ChangeContext,
  earlier: readonly PhaseWork[],
) => PhaseWork | Promise<PhaseWork>;

export interface PhaseWork extends Work<RunState> {
  /**
   * Whether to ask the user for confirmation before this part of a deployment runs.
   *
   * @default - true if it lists changes in `summary` or `resources`, unless the cluster is local
   */
  readonly needsConsent?: boolean;
  /** The planned change after which open watches must end. @default - there is none */
  readonly endsWatchesAfter?: AccessPlan["endsWatchesAfter"];
  /** The problems of clients that only the user can repair. @default - none */
  readonly clientProblems?: readonly ClientProblem[];
}

/**
 * A cluster's current state and its planned changes (`steps`), such as adding or restarting a member. The changes have
 * passed the safety checks in `changes/guards.ts`.
 */
export type CheckedSurvey = Survey & { readonly steps: readonly Step[]; readonly preparation: Preparation };

export interface ChangeContext {
  readonly cluster: Cluster;
  readonly deployment: Deployment;
  readonly options: ChangeOptions;
  readonly io: Io;
  readonly onChange: OnChange;
  /** Takes a backup of the running cluster, and checks its integrity. */
  readonly backUp: (kind: BackupKind, etcd: EtcdApi, clusterState: ClusterState) => Promise<Backup>;
}

export interface ChangeOptions
  extends DefinitionOptions, TimeLimit, Omit<SurveyRequest, "plannedCertificates"> {
  /** Whether members may be restarted even if the cluster loses its quorum meanwhile. */
  readonly allowDowntime: boolean;
  /** Whether members may be restarted to end open watches. @default false */
  readonly endsWatches?: boolean;
  /** Whether the command applies `clients` and `auth` to an existing cluster. @default false */
  readonly appliesAccess?: boolean;
}

/** Mutable state that the phases of one `up` or `roll` share while they run. */
export interface RunState {
  /** Whether this run of `up` or `roll` has planned any change to the cluster or its machines. */
  readonly hasChanges: boolean;
  /**
   * The latest observed state of the cluster: from planning at first, then refreshed after members have been changed.
   */
  clusterState: ClusterState;
  /** Set if the pre-upgrade backup was postponed until the cluster has a quorum again. */
  isBackupDue?: true;
  /** Whether this run has taken read access from a client, or enabled authentication. */
  hasEndedReading?: boolean;
  readonly outcome: Outcome;
}

export interface Outcome {
  /** The backup that was taken before the changes, if any. */
  backup?: Backup | undefined;
  /**
   * The cluster's outputs, such as its endpoints, after `up` or `roll`. Undefined after a dry run, or if the user must
   * still deploy to complete the change.
   */
  outputs?: ClusterOutputs | undefined;
  /** Whether `up` or `roll` has started or changed members of an existing cluster. */
  hasChangedMembers?: boolean | undefined;
  /** Size of the largest etcd database, so that timeouts can grow with it. Unset if the command changed no member. */
  databaseBytes?: number | undefined;
  /** @internal Set if the command applies `clients` and `auth`, so that its check fails for a difference. */
  access?: AccessOutcome | undefined;
}

/** @internal */
interface AccessOutcome {
  /** What the command has found about the clients, which saves the check a second reading. */
  readonly clients?: AccessPlan["clients"];
  /** Set if nothing is applied yet, because the members had no quorum, were not reachable, or still boot. */
  readonly pending?: AccessRequest;
}
