/**
 * Random operations and faults on real clusters under a write load, like etcd's robustness tests. The seed fixes the
 * operations, the faults and their delays, but not the scheduling of processes.
 */
import { randomInt } from "node:crypto";
import { test } from "vitest";
import { etcdBinaries } from "../../support/etcd";
import { labProblem } from "../../support/lab/image/requirements";
import { STEP_MS } from "../../support/timeouts";
import { observingLocalDriver, observingSshDriver } from "./support/members";
import { Run } from "./support/run";
import { drawSteps } from "./support/steps";

/** The numbers of steps take about two minutes. */
const TARGETS = [
  { target: "local", createDriver: observingLocalDriver, defaultSteps: 10, skip: false },
  { target: "ssh", createDriver: observingSshDriver, defaultSteps: 4, skip: labProblem() !== undefined },
];

/** With `console.log`, vitest would print the test's title before each line. */
const log = (line: string): void => void process.stdout.write(`${line}\n`);

function integerVariable(name: string): number | undefined {
  const value = process.env[name];
  if (value !== undefined && !/^\d+$/.test(value)) throw new Error(`${name} is not a number: "${value}"`);
  return value === undefined ? undefined : Number(value);
}

for (const { target, createDriver, defaultSteps, skip } of TARGETS) {
  const seed = integerVariable("SEED") ?? randomInt(1_000_000);
  const count = integerVariable("STEPS") ?? defaultSteps;
  const repeat = `SEED=${seed} STEPS=${count} npm run drills -- random-operations -t ${target}:`;

  test(
    `${target}: commands repair the cluster after random faults, and keep all acknowledged writes`,
    { skip, timeout: (count + 1) * STEP_MS },
    async () => {
      log(`to repeat this run: ${repeat}`);
      const releases = await etcdBinaries();
      const { first, steps } = drawSteps(seed, count, releases.length);
      const run = new Run(await createDriver(), releases, first, log);
      await run.run(steps).catch((error: unknown) => {
        if (error instanceof Error) error.message += `\nto repeat this run: ${repeat}`;
        throw error;
      });
    },
  );
}
