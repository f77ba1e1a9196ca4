import { describe, onTestFinished } from "vitest";
import { awsDriver } from "../../scenarios/drivers/aws";
import { testScenarios, type Scenario } from "../../scenarios/scenario";
import { HANG_MS } from "../hypervisor/machine";
import { labProblem } from "../image/requirements";
import { Lab } from "./lab";

/** Each scenario deploys its own cluster, which takes minutes. So each part of the table has its own file. */
export function testScenariosOnAws(scenarios: readonly Scenario[]): void {
  describe.skipIf(labProblem() !== undefined)("aws target", () => {
    testScenarios("aws", scenarios, async () => {
      const lab = await Lab.create();
      onTestFinished(() => lab.dispose(), HANG_MS);
      return awsDriver(lab);
    });
  });
}
