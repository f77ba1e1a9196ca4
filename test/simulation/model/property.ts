import fc from "fast-check";
import { expect } from "vitest";
import { resetClock } from "./clock";

/** Fixed, so that CI does not fail by chance. */
const DEFAULT_SEED = 37;
const SEED = Number(process.env["SIMULATION_SEED"] ?? DEFAULT_SEED);
const FACTOR = Number(process.env["SIMULATION_FACTOR"] ?? 1);

/** The factor in `.ci/run`. */
const CI_FACTOR = 4;

/** Checks that the sequences of CI reach these events. Fewer or different ones may miss a rare event by chance. */
export function expectCovered(covered: ReadonlySet<string>, events: readonly string[]): void {
  if (SEED !== DEFAULT_SEED || FACTOR < CI_FACTOR) return;
  expect(
    events.filter((one) => !covered.has(one)),
    "never happened",
  ).toEqual([]);
}

/** Plays one sequence, and adds its calls to a failure. */
export async function withTrace(play: (trace: string[]) => Promise<void>): Promise<void> {
  const trace: string[] = [];
  resetClock();
  await play(trace).catch((cause: unknown) => {
    throw new Error(`${String(cause)}\n${trace.join("\n")}`, { cause });
  });
}

/** Fails with the shortest sequence that breaks the property, and with all calls that it has led to. */
export function forAll<T>(
  sequences: fc.Arbitrary<T>,
  count: number,
  property: (sequence: T, trace: string[]) => Promise<void>,
): Promise<void> {
  const traced = (sequence: T): Promise<void> => withTrace((trace) => property(sequence, trace));
  return fc.assert(fc.asyncProperty(sequences, traced), {
    seed: SEED,
    numRuns: count * FACTOR,
    includeErrorInReport: true,
  });
}
