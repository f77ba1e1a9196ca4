/** The rows of the table that depend on the ssh target. Each one starts with the cluster that the previous one left. */
import { afterAll, beforeAll, describe } from "vitest";
import type { Driver } from "../../support/drivers/driver";
import { sshDriver } from "../../support/drivers/ssh";
import { testScenarios } from "../scenarios/scenario";
import { rows } from "../scenarios/table";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS } from "../../support/lab/hypervisor/machine";
import { labProblem } from "../../support/lab/image/requirements";
import { SshLab } from "../../support/lab/ssh/ssh-lab";

const GROUPS = {
  "one member": rows(
    "leaves nothing behind in a new folder",
    "keeps the data of a first deploy that was killed",
    "a new name for the only member",
    "a new machine for the only member",
    "the only member's database is empty",
    "auth: asks on a running cluster",
  ),
  "three members": rows(
    "auth: a new cluster",
    "lists renewed certificates",
    "if the machines are unreachable",
    "a quota below the size",
    "one that is frozen",
    "if the others have no quorum",
  ),
};

describe.skipIf(labProblem() !== undefined).each(Object.entries(GROUPS))("ssh target, %s", (_, scenarios) => {
  stopAfterFailure();
  let lab: SshLab;
  let driver: Driver;
  beforeAll(async () => {
    lab = await SshLab.create([]);
    driver = sshDriver(lab);
  }, HANG_MS);
  afterAll(() => lab?.dispose(), HANG_MS);

  testScenarios("ssh", scenarios, () => driver);
});
