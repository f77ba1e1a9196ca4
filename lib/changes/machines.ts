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
   * Whether all members start together. Then this start skips the initial corruption check, which would wait 7 s for
   * each peer, and compare nothing. The caller compares the data afterwards.
   * @default false
   */
  readonly withAllOthers?: boolean;
  /**
   * Whether this is a planned restart of a member whose data this run has found sound. Then a target can skip the
   * initial corruption check, which blocks the writes of the other members.
   * @default false
   */
  readonly isProvenSound?: boolean | undefined;
}

/** The machines of a cluster's members. */
export interface Machines {
  readonly etcd: EtcdApi;
  /** Reads the state of the machines and members. With a quorum, it also saves the member list: see {@link save}. */
  observe(): Promise<ClusterState>;
  /** Saves the member list for times without a quorum. */
  save(listed: ClusterState["listed"]): Promise<void> | void;
  /** Starts a member, with its data if it has any. Resolves when etcd responds to the other members. */
  start(step: Step, options: StartOptions): Promise<void>;
  /** Stops a member if it runs. A target can leave this to {@link start} and {@link setDataAside}. */
  stop(memberName: string): Promise<void> | void;
  /** Moves aside the data that a member can no longer use. */
  setDataAside(memberName: string): Promise<void> | void;
  /** Waits until a new member has added itself as a learner. @default - the member is added, then started */
  untilJoined?(step: Step, timeoutMs: number): Promise<void>;
  /** Throws if this run has lost the cluster's lock, e.g. while a laptop slept. */
  checkLock(): Promise<void> | void;
}

/** The cluster cannot run without data that is missing or damaged. `up` adds the latest backup to the remedy. */
export class LostDataError extends ExternalError {}

/** A member cannot start, because its data is damaged. */
export class DamagedDataError extends ExternalError {}

/** A member cannot start, because it has been removed from the member list. */
export class RemovedMemberError extends ExternalError {}

/** A step has not been carried out, because another one has to come first: e.g. a member has stopped meanwhile. */
export class StateChangedError extends Error {}
