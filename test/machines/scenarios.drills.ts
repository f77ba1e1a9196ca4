/** The whole table of scenarios on all targets. Each scenario has its own machines, so that `-t` can select one. */
import { describe, onTestFinished } from "vitest";
import { awsDriver } from "../scenarios/drivers/aws";
import { localDriver } from "../scenarios/drivers/local";
import { sshDriver } from "../scenarios/drivers/ssh";
import { testScenarios } from "../scenarios/scenario";
import { SCENARIOS } from "../scenarios/table";
import { HANG_MS } from "./hypervisor/machine";
import { labProblem } from "./image/requirements";
import { Lab } from "./lab/lab";
import { SshLab } from "./ssh/ssh-lab";

describe("local target", () => {
  testScenarios("local", SCENARIOS, localDriver);
});

describe.skipIf(labProblem() !== undefined)("ssh target", () => {
  testScenarios("ssh", SCENARIOS, async () => {
    const lab = await SshLab.create([]);
    onTestFinished(() => lab.dispose(), HANG_MS);
    return sshDriver(lab);
  });
});

describe.skipIf(labProblem() !== undefined)("aws target", () => {
  testScenarios("aws", SCENARIOS, async () => {
    const lab = await Lab.create();
    onTestFinished(() => lab.dispose(), HANG_MS);
    return awsDriver(lab);
  });
});
