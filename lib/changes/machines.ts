import { ExternalError } from "../common/errors";
import type { ClusterState } from "./cluster-state";
import type { Step } from "./compare";
import type { EtcdApi } from "./etcd-api";

export interface StartOptions {
  /** How long the start may take; see `timeLimitMs`. */
  readonly timeoutMs: number;
  /** `ETCD_INITIAL_CLUSTER` for a new member of an existing cluster. */
  readonly existingCluster?: string;
  /**
   * Whether all members start at the same time. If so, etcd's initial corruption check is skipped: no peer can answer
   * yet, so it would wait 7 s for each in vain. The caller compares the members' data afterwards.
   *
   * @default false
   */
  readonly withAllOthers?: boolean;
  /**
   * Whether this restarts a member whose data hash matched the majority's earlier in this run. If so, etcd's initial
   * corruption check may be skipped, which avoids blocking writes on the member's peers.
   *
   * @default false
   */
  readonly isProvenSound?: boolean | undefined;
}

/** The operations that inspect, start and stop members on their machines. Each deployment target implements them. */
export interface Machines {
  readonly etcd: EtcdApi;
  /** Reads the state of the machines and members. With a quorum, it also saves the member list: see {@link save}. */
  observe(): Promise<ClusterState>;
  /** Saves etcd's member list outside etcd, so that it is still known when the cluster has no quorum. */
  save(listed: ClusterState["listed"]): Promise<void> | void;
  /** Starts a member, with its data if it has any. Resolves when etcd responds to the other members. */
  start(step: Step, options: StartOptions): Promise<void>;
  /**
   * Stops a member if it is running. An implementation may do nothing here, if its {@link start} and
   * {@link setDataAside} stop the member themselves.
   */
  stop(memberName: string): Promise<void> | void;
  /** Moves aside the data that a member can no longer use. */
  setDataAside(memberName: string): Promise<void> | void;
  /**
   * Waits until a new member has added itself as a learner. Only for targets whose members join on their own.
   *
   * @default - the caller adds the member to the cluster, and then starts it
   */
  untilJoined?(step: Step, timeoutMs: number): Promise<void>;
  /** Throws if this run has lost the cluster's lock, e.g. while a laptop slept. */
  checkLock(): Promise<void> | void;
}

/**
 * Thrown if so much data is missing or damaged that the cluster cannot run. The `up` command adds the advice to restore
 * the latest backup.
 */
export class LostDataError extends ExternalError {}

/** A member cannot start, because its data is damaged. */
export class DamagedDataError extends ExternalError {}

/** A member cannot start, because it has been removed from the member list. */
export class RemovedMemberError extends ExternalError {}

/**
 * Thrown instead of carrying out a step if the plan may be outdated, e.g. because a member has stopped meanwhile. The
 * caller then reads the cluster's state, and plans again.
 */
export class StateChangedError extends Error {}
