import type { HealthWatch } from "../../../support/lab/health-watch";
import type { Lab } from "../../../support/lab/lab";

/** A fault in a running cluster, and its repair. */
export interface Fault {
  /** Description in the table. */
  readonly title: string;
  /** Whether it is a command that changes the cluster, and lasts until that has ended. @default false */
  readonly isChange?: boolean;
  /** Causes the fault and repairs it. `fault-runner.ts` has the checks after each fault. */
  readonly run: (context: FaultContext) => Promise<void>;
}

export interface ReportOptions {
  /** All members with this problem at that time. @default - the expected ones */
  readonly broken?: readonly string[];
  /** IDs of the checks to run, for problems that only last a short time. @default - all */
  readonly checks?: string;
}

export interface FaultContext {
  readonly lab: Lab;
  readonly health: HealthWatch;
  /** Name of the leader. */
  readonly leader: () => Promise<string>;
  /** Names of the other members. */
  readonly followers: () => Promise<string[]>;
  /** Causes the fault. The time without acknowledged writes starts here. */
  readonly causeFault: <Result>(action: () => Promise<Result>) => Promise<Result>;
  /**
   * Runs `cdktf-etcd verify` until it reports this reason for one of these members, and for no healthy member. Records
   * the message for the table. Start this before the fault if the problem only lasts a short time.
   * @throws Error with the last report if it never does
   */
  readonly waitForReport: (
    member: string | readonly string[],
    reason: RegExp,
    options?: ReportOptions,
  ) => Promise<void>;
  /** Removes only the cause of the fault. The recovery time starts here, or at the fault if this is not called. */
  readonly repair: <Result>(action: () => Promise<Result>) => Promise<Result>;
  /** Records an observation for the table. */
  readonly note: (text: string) => void;
}

/** Result of a fault. */
export interface FaultRecord {
  readonly title: string;
  /** Messages of `verify` or of the machine during the fault. */
  readonly seen: readonly string[];
  /** Time from the end of the cause until all members were healthy. */
  readonly recoveredMs: number;
  /** Longest time without an acknowledged write, from the fault to the recovery. */
  readonly longestWriteGapMs: number;
  /** Number of writes acknowledged during the fault. */
  readonly acknowledged: number;
}
