/** Quick tests run on any machine with Node and Git. If one needs more, it is skipped. In CI, that fails the run. */
import type { TestContext } from "vitest";
import { findOnPath } from "../../lib/common/run-program";

export const isCi = !["", "0", "false"].includes(process.env["CI"] ?? "");

/** Skips the rest of a test if the program is not in PATH. */
export function skipWithout({ skip }: TestContext, program: string): void {
  skip(findOnPath(program).length === 0, `${program} not found in PATH`);
}

/** Whether this is a run of the drills, which includes the slow tests that CI leaves out. */
export const areAllRun = process.env["DRILLS"] === "all";

/** Declares the slow tests of a chain whose start runs in CI. A drill imports that file, and runs all of it. */
export function onlyInDrills(declareTests: () => void): void {
  if (areAllRun) declareTests();
}
