import { ExternalError } from "../common/errors";
import type { ClusterState } from "./cluster-state";
import type { Step } from "./compare";
import type { EtcdApi } from "./etcd-api";

export interface StartOptions {
  /** How long to wait for the member to start, as computed by `timeLimitMs`. */
  readonly timeoutMs: number;
  /** `ETCD_INITIAL_CLUSTER` for a new member of an existing cluster. */
  readonly existingCluster?: string;
  /**
   * Whether all members start at the same time. If so, etcd's initial corruption check may be skipped, because it would
   * wait 7 s for each peer that is still starting. The caller compares the members' data afterwards instead.
   *
   * @default false
   */
  readonly withAllOthers?: boolean;
  /**
   * Whether the member's data has already passed a hash comparison in this run. If so, the restart may skip etcd's
   * initial corruption check, which blocks writes on the other members.
   *
   * @default false
   */
  readonly isProvenSound?: boolean | undefined;
}

/** The operations that inspect, start and stop members on their machines. Each deployment target implements them. */
export interface Machines {
  readonly etcd: EtcdApi;
  /**
   * Reads the current state of the machines and their etcd members. For a local or SSH cluster that has a quorum, it
   * also saves etcd's member list to disk.
   */
  observe(): Promise<ClusterState>;
  /** Saves etcd's member list, so that it is known even without a quorum. A no-op on AWS: Terraform's state has it. */
  save(listed: ClusterState["listed"]): Promise<void> | void;
  /**
   * Starts or restarts a member, with its data if it has any, and waits until it responds. On AWS, this may replace its
   * EC2 instance.
   */
  start(step: Step, options: StartOptions): Promise<void>;
  /**
   * Stops a member of a local cluster. A no-op over SSH and on AWS, where stopping is part of the restart or removal
   * that follows.
   */
  stop(memberName: string): Promise<void> | void;
  // On AWS, the next EC2 instance of a removed member does this instead.
  /** Renames a member's data directory, so that etcd no longer uses it. Does nothing on AWS. */
  setDataAside(memberName: string): Promise<void> | void;
  /**
   * Waits until a new member has added itself to the cluster as a learner. Only implemented on AWS, where members join
   * on their own.
   *
   * @default - the caller adds the member to the cluster, and then starts it
   */
  untilJoined?(step: Step, timeoutMs: number): Promise<void>;
  /** Throws if this run has lost the cluster's lock, e.g. while a laptop slept. A no-op except on AWS. */
  checkLock(): Promise<void> | void;
}

/**
 * Thrown if so much data is missing or damaged that the cluster cannot run. The `up` command adds the advice to restore
 * the latest backup.
 */
export class LostDataError extends ExternalError {}

/** Thrown when a member cannot start because its data is damaged. */
export class DamagedDataError extends ExternalError {}

/** Error for a member that cannot start, because it has been removed from etcd's member list. */
export class RemovedMemberError extends ExternalError {}

/**
 * Thrown instead of carrying out a step if the plan may be outdated, e.g. because a member has stopped meanwhile. The
 * caller then reads the cluster's state, and plans again.
 */
export class StateChangedError extends Error {}
