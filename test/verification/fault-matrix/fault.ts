import type { InjectedFault } from "./support/findings";
import type { FaultSetup, Transport } from "./support/setup";

/** A fault of a real cluster, or a wrong option of `verify`. */
export interface Fault {
  /** The fault as a phrase, for the test's title and README.md. */
  readonly title: string;
  /** @default - both */
  readonly transport?: Transport;
  /** Minor versions of etcd to test, such as `3.6`. @default - all */
  readonly lines?: readonly string[];
  /** Causes the fault, and waits until it has taken effect. */
  readonly inject: (setup: FaultSetup) => Promise<InjectedFault>;
}
