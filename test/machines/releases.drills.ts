/** Upgrades, and faults whose result can depend on the etcd release. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { etcdBinaries, type TestEtcd } from "../support/etcd";
import { stopAfterFailure } from "../support/stop-after-failure";
import { secondMemberFails, upgraded } from "./drills/changes";
import { replacedWithAnEmptyDisk } from "./drills/disks";
import { runDrills } from "./drills/drill-runner";
import { powerCut } from "./drills/power";
import { labProblem } from "./image/requirements";
import { expectBooted, Lab } from "./lab/lab";

const STEP_MS = 1_800_000;
const FAULTS = [powerCut, replacedWithAnEmptyDisk];

describe.skipIf(labProblem() !== undefined)("deployed cluster", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  let lab: Lab;
  let releases: readonly TestEtcd[];
  beforeAll(async () => {
    releases = await etcdBinaries();
    lab = await Lab.create(releases[0]);
    const { code, output } = await lab.deploy();
    expect(code, output).toBe(0);
    await expectBooted(lab);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("etcd 3.5: no acknowledged write is lost by a fault", () => runDrills(lab, ...FAULTS));

  test("up: upgrades to etcd 3.6 without an outage", () => runDrills(lab, upgraded(releases[1]!)));

  test("up: upgrades to etcd 3.7 without an outage", () => runDrills(lab, upgraded(releases[2]!)));

  test("etcd 3.7: no acknowledged write is lost by a fault", () =>
    runDrills(lab, secondMemberFails, ...FAULTS));
});
