/** The rows of the table that depend on the ssh target. Each one starts with the cluster that the previous one left. */
import { afterAll, beforeAll, describe } from "vitest";
import type { Driver } from "../../support/drivers/driver";
import { sshDriver } from "../../support/drivers/ssh";
import { labProblem } from "../../support/lab/image/requirements";
import { SshLab } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS } from "../../support/timeouts";
import { rowsOn, SSH_CHAINS, testScenarios } from "../scenarios/scenario";
import { SCENARIOS } from "../scenarios/table";

describe.skipIf(labProblem() !== undefined).each(SSH_CHAINS)("ssh target, %s", (chain) => {
  stopAfterFailure();
  let lab: SshLab;
  let driver: Driver;
  beforeAll(async () => {
    lab = await SshLab.create([]);
    driver = sshDriver(lab);
  }, HANG_MS);
  afterAll(() => lab?.dispose(), HANG_MS);

  testScenarios(rowsOn("ssh", chain, SCENARIOS), () => driver);
});
