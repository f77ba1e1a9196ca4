/** A change while a member's disk hangs, in a cluster without writes. */
import { expect, test } from "vitest";
import { CliProject } from "../../support/cli";
import { hangDisk } from "../../support/slow-disk";
import { SLOW_MS } from "../../support/timeouts";
import { leaderFirst, refuses } from "./support/hung-disk";

test(
  "roll: stops no other member while the disk of a follower hangs, until it recovers",
  { timeout: SLOW_MS },
  async () => {
    const project = await CliProject.create();
    await project.succeeds("up");
    const [leader, sick] = await leaderFirst(project);
    const endHang = await hangDisk(project.pid(sick));

    expect(await refuses(project, sick, "roll", leader)).toContain("Check the member's disk");

    await endHang();
    await project.succeeds("roll", leader);
  },
);
