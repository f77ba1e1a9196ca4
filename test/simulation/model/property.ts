import fc from "fast-check";
import { resetClock } from "./clock";

/** Fixed, so that CI does not fail by chance. */
const SEED = Number(process.env["SIMULATION_SEED"] ?? 37);
const FACTOR = Number(process.env["SIMULATION_FACTOR"] ?? 1);

/** Fails with the shortest sequence that breaks the property, and with all calls that it has led to. */
export function forAll<T>(
  sequences: fc.Arbitrary<T>,
  count: number,
  property: (sequence: T, trace: string[]) => Promise<void>,
): Promise<void> {
  const traced = async (sequence: T): Promise<void> => {
    const trace: string[] = [];
    resetClock();
    await property(sequence, trace).catch((cause: unknown) => {
      throw new Error(`${String(cause)}\n${trace.join("\n")}`, { cause });
    });
  };
  return fc.assert(fc.asyncProperty(sequences, traced), {
    seed: SEED,
    numRuns: count * FACTOR,
    includeErrorInReport: true,
  });
}
