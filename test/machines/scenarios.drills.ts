/** The whole table of scenarios locally and over SSH. Each has its own machines, so that `-t` can select one. */
import { describe, onTestFinished } from "vitest";
import { localDriver } from "../scenarios/drivers/local";
import { sshDriver } from "../scenarios/drivers/ssh";
import { testScenarios } from "../scenarios/scenario";
import { SCENARIOS } from "../scenarios/table";
import { HANG_MS } from "./hypervisor/machine";
import { labProblem } from "./image/requirements";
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
