/** What the phases in `../sequence.ts` get, and what they return. */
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
import type { OnChange } from "../track-changes";

/**
 * One phase of `up` or `roll`: takes the observed cluster, and returns its planned work. Nothing changes until the
 * work's `run` is called.
 */
export type Phase = (survey: CheckedSurvey, context: ChangeContext) => PhaseWork | Promise<PhaseWork>;

export interface PhaseWork extends Work<RunState> {
  /**
   * Whether the user must confirm this work.
   * @default - if it has a summary or resources, and the target has the trait `asks`
   */
  readonly needsConsent?: boolean;
}

/** The observed cluster, with the planned member steps, which have passed the safety checks in `changes/guards.ts`. */
export type CheckedSurvey = Survey & { readonly steps: readonly Step[]; readonly preparation: Preparation };

export interface ChangeContext {
  readonly cluster: Cluster;
  readonly deployment: Deployment;
  readonly options: ChangeOptions;
  readonly io: Io;
  readonly onChange: OnChange;
  /** Takes a checked backup of the running members. */
  readonly backUp: (kind: BackupKind, etcd: EtcdApi, clusterState: ClusterState) => Promise<Backup>;
}

export interface ChangeOptions
  extends DefinitionOptions, TimeLimit, Omit<SurveyRequest, "plannedCertificates"> {
  /** Whether a restart may cost the quorum. */
  readonly allowDowntime: boolean;
}

/** What a phase passes on to the later ones. */
export interface RunState {
  /** Whether the plan has changes, in any phase. */
  readonly hasChanges: boolean;
  /** The latest observed state of the cluster. It starts as the survey's, and is updated after the steps. */
  clusterState: ClusterState;
  /** Whether the backup before an upgrade is waiting for a quorum. */
  isBackupDue?: true;
  readonly outcome: Outcome;
}

export interface Outcome {
  /** The backup that was taken before the changes, if any. */
  backup?: Backup | undefined;
  /** The cluster's outputs after the run; undefined after a dry run, or if a deploy has to follow. */
  outputs?: ClusterOutputs | undefined;
  /** Whether the run has started or changed members of an existing cluster. */
  hasChangedMembers?: boolean | undefined;
  /** Size of the largest database, if the run has started or changed members. */
  databaseBytes?: number | undefined;
  /** Whether `auth` could not be applied, because no quorum was reachable. */
  isAuthPending?: boolean | undefined;
}
