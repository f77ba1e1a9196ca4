import { onTestFinished, test } from "vitest";
import type { Target } from "../../../lib/cluster/cluster";
import { areAllRun } from "../../support/skip";
import { etcdBinaries } from "../../support/etcd";
import type { Driver } from "../../support/drivers/driver";
import { Testbed, type Edit } from "../../support/testbed";

/** A row of the table. */
export interface Scenario {
  readonly title: string;
  /** The definition at the start. */
  readonly from: Edit;
  /** Whether the scenario starts before the first `up`. Otherwise, the cluster runs, and a client writes. */
  readonly isNew?: true;
  /** The targets on which this cannot occur, each with the reason. */
  readonly notOn?: Partial<Record<Target, string>>;
  /** Whether it only runs in the drills, even locally. */
  readonly isSlow?: true;
  run(bed: Testbed): Promise<void>;
}

/** For tests that hang. */
const SCENARIO_MS = 3_600_000;

/**
 * Declares a test for each scenario that can occur on the target.
 *
 * @param open returns an empty project, or that of other tests if the scenarios share a cluster
 */
export function testScenarios(
  target: Target,
  scenarios: readonly Scenario[],
  open: () => Promise<Driver> | Driver,
): void {
  const possible = scenarios.filter(({ notOn }) => notOn?.[target] === undefined);
  for (const scenario of possible.filter(({ isSlow }) => areAllRun || isSlow !== true))
    test(scenario.title, { timeout: SCENARIO_MS }, async () => {
      const bed = new Testbed(await open(), await etcdBinaries());
      onTestFinished(() => bed.stopWriting());
      await bed.edit(scenario.from);
      if (scenario.isNew !== true) {
        await bed.succeeds(bed.up);
        await bed.startWriting();
      }
      await scenario.run(bed);
    });
}
