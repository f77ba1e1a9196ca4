/** Changes of a cluster with authentication. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { stopAfterFailure } from "../support/stop-after-failure";
import { caRotated, grownAndShrunkWithCdktf } from "./drills/changes";
import { replacedWithAnEmptyDisk } from "./drills/disks";
import { runDrills } from "./drills/drill-runner";
import { labProblem } from "./image/requirements";
import { enableAuthentication } from "./lab/authentication";
import { Lab } from "./lab/lab";

const STEP_MS = 1_800_000;

describe.skipIf(labProblem() !== undefined)("deployed cluster", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  let lab: Lab;
  beforeAll(async () => {
    lab = await Lab.create();
    const { code, output } = await lab.deploy();
    expect(code, output).toBe(0);
    await enableAuthentication(lab);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  // Like an application, the write load gets the new certificates between the steps of the rotation.
  const drills = [grownAndShrunkWithCdktf, ...[1, 2, 3].map(caRotated), replacedWithAnEmptyDisk];
  test.each(drills.map((drill) => [drill.title, drill] as const))("%s", (_, drill) => runDrills(lab, drill));
});
