import type { Testbed } from "./support/testbed";
import type { Outcome } from "./support/workload";

/** Measured times, in milliseconds. */
export interface Measurement extends Partial<Outcome> {
  /** Description of the fault in the table. */
  readonly what: string;
  /** From the end of an instance until all watchers had reported it. */
  readonly knownMs?: number | undefined;
  /** From the fault, or its end, until the entry was registered again and reported by all watchers. */
  readonly backMs?: number | undefined;
  /** How long the entry of a running instance was missing; `undefined` if it never was. */
  readonly goneMs?: number | undefined;
  /** From the start of the fault until one entry was changed, and another one registered and withdrawn. */
  readonly writtenMs?: number | undefined;
}

/** A real fault, and the checks for it. */
export interface Scenario {
  readonly title: string;
  readonly run: (testbed: Testbed) => Promise<readonly Measurement[]>;
}
