/** Changes while a member's disk hangs, in a cluster without writes. The tests are a chain. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CliProject } from "../../support/cli";
import { hangDisk } from "../../support/slow-disk";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { SLOW_MS } from "../../support/timeouts";
import { leaderFirst, refuses, stopsSickMember } from "./support/hung-disk";

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept();
  await project.succeeds("up");
}, SLOW_MS);
afterAll(() => project.dispose(), SLOW_MS);

describe("a local cluster", { timeout: SLOW_MS }, () => {
  stopAfterFailure();

  test("roll: stops no other member while the disk of a follower hangs, until it recovers", async () => {
    const [leader, sick] = await leaderFirst(project);
    const endHang = await hangDisk(project.pid(sick));

    expect(await refuses(project, sick, "roll", leader)).toContain("Check the member's disk");

    await endHang();
    await project.succeeds("roll", leader);
  });

  test("roll: does not believe a replaced leader whose disk hangs, and restarts only that member", async () => {
    const [sick, other] = await leaderFirst(project);
    const endHang = await hangDisk(project.pid(sick));

    // The requests of the first run make the others elect a new leader.
    await refuses(project, sick, "roll", other);
    await refuses(project, sick, "roll", other);

    await stopsSickMember(project, sick, endHang, "roll", sick);
  });
});
