import type { InjectedFault } from "./support/findings";
import type { FaultSetup, Transport } from "./support/setup";

/** A fault of a real cluster, or a wrong option of `verify`. */
export interface Fault {
  /** The fault as a phrase, for the test's title and README.md. */
  readonly title: string;
  /** @default - both */
  readonly transport?: Transport;
  /** Indexes of the etcd releases to test, 0 is the oldest. @default - all */
  readonly releases?: readonly number[];
  /** Causes the fault, and waits until it has taken effect. */
  readonly inject: (setup: FaultSetup) => Promise<InjectedFault>;
}
