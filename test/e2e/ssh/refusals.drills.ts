/** A stale checksum and a missing disk, in a new cluster. The tests share it, and run in this order. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { DEFAULT_LINE } from "../../../lib/cluster/etcd-release";
import { labProblem } from "../../support/lab/image/requirements";
import { mountDisk, moveDataToDisk, unmountDisk } from "../../support/lab/ssh/data-disk";
import { refuses, RESTORE, sudoCommands, up, UP } from "../../support/lab/ssh/expectations";
import { SshLab } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

describe.skipIf(labProblem() !== undefined)("refusals", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  let lab: SshLab;
  beforeAll(async () => {
    lab = await SshLab.create();
    await up(lab);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("up, roll and restore: refuse a new etcd.release with the checksum of the cached tarball", async () => {
    await lab.define({ keys: { release: `${DEFAULT_LINE}.999` } });
    for (const command of [UP, ["roll", "--all", "--yes"], RESTORE])
      expect(await refuses(lab, command)).toContain("change etcd.release and etcd.sha256 together");
    await lab.define({ keys: {} });
  });

  test("up: writes nothing in place of a missing disk, and keeps its data when it returns too late", async () => {
    await moveDataToDisk(lab, "etcd03");
    await unmountDisk(lab, "etcd03");
    const missing = await refuses(lab, UP);
    expect(missing).toContain("etcd03: its data was on a disk at /var/lib/etcd, which is not mounted");
    const [command = ""] = sudoCommands(missing);
    await expect(lab.on("etcd03", command)).rejects.toThrow("the root disk has a log");
    await lab.on("etcd03", "cd /var/lib/etcd; mv data old-data-20260101T000000Z");
    await lab.on("etcd03", command);
    expect(await up(lab)).toContain("etcd03: promoted to a voting member");

    await lab.on("etcd03", "systemctl stop etcd");
    await mountDisk(lab, "etcd03");
    expect(await refuses(lab, UP)).toMatch(
      /etcd03 has the data of member \w+, which is not in the member list/,
    );
    await unmountDisk(lab, "etcd03");
    expect(await up(lab)).toContain("etcd03: started");
  });
});
