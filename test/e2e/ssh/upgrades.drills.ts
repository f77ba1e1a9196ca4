/** Upgrades and downgrades over SSH that need a repair. The tests share one cluster and run in this order. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { etcdBinaries, etcdOfRelease, type TestEtcd } from "../../support/etcd";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectRolled,
  interrupt,
  refuses,
  RESTORE,
  underLoad,
  unitProperty,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS, STEP_MS } from "../../support/timeouts";

describe.skipIf(labProblem() !== undefined)("etcd 3.5 to 3.7", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  let lab: SshLab;
  let [etcd35, etcd36]: TestEtcd[] = [];
  beforeAll(async () => {
    [etcd35, etcd36] = await etcdBinaries();
    lab = await SshLab.create(THREE, etcd35);
    await up(lab);
    await etcdctl(lab, "put", "colour", "green");
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  const verifyOutput = async (): Promise<string> => (await lab.run("verify")).output.replaceAll(/\s+/g, " ");

  async function expectRunning(release: string): Promise<void> {
    for (const name of THREE)
      expect(await lab.on(name, "/proc/$(systemctl show -P MainPID etcd)/exe --version")).toContain(release);
  }

  test("verify: advises how to keep the members' release if the definition has a newer one", async () => {
    await lab.define({ etcd: etcd36! });
    expect(await verifyOutput()).toContain(`To keep ${etcd35!.release}, first set etcd.release to it.`);
    await lab.define({ etcd: etcd35! });
    expect(await up(lab)).not.toContain("restarting");
    await lab.succeeds("verify");
  });

  test("up: takes a backup, and upgrades one member at a time, as verify advises", async () => {
    await lab.define({ etcd: etcd36! });
    expect(await verifyOutput()).toContain(`Run \`cdktf-etcd up\` to install ${etcd36!.release}.`);
    const output = await underLoad(lab, () => up(lab));
    expectRolled(output);
    expect(await lab.succeeds("backup", "list", "--output", "json")).toContain(
      /saved (before-upgrade_\S+\.gz)/.exec(output)![1],
    );
    await expectRunning(etcd36!.release);
  });

  test("verify: advises keeping the members' release if the definition has an older minor version", async () => {
    await lab.define({ etcd: etcd35! });
    expect(await verifyOutput()).toContain(
      `Set etcd.release to ${etcd36!.release}, and run \`cdktf-etcd up\``,
    );
    await lab.define({ etcd: etcd36! });
    await up(lab);
    await lab.succeeds("verify");
  });

  test("up: cancels a downgrade that the definition does not ask for, even if the members were stopped", async () => {
    // etcd accepts this some seconds after the upgrade.
    const enable = async () => (await lab.run("etcdctl", "downgrade", "enable", "3.5")).code;
    await expect.poll(enable, { timeout: HANG_MS }).toBe(0);
    const { code, output } = await lab.run("verify");
    expect(code, output).toBe(1);
    expect(output.replaceAll(/\s+/g, " ")).toMatch(
      /downgrade to etcd 3.5 is not finished.*Run `cdktf-etcd up/,
    );
    await lab.succeeds("down", "--yes");
    await up(lab);
    expect(await etcdctl(lab, "endpoint", "status", "--write-out=json")).toContain('"downgradeInfo":{}');
  });

  test("up: continues an interrupted downgrade while a member is stopped", async () => {
    await lab.define({ etcd: etcd35! });
    await underLoad(lab, async () => {
      await interrupt(lab, UP, "restarting", "SIGKILL");
      await lab.on("etcd01", "flock /run/cdktf-etcd.change systemctl stop etcd");
      await up(lab);
    });
    expect(await etcdctl(lab, "get", "colour"), "lost write").toBe("colour\ngreen\n");
  });

  test("up, roll and restore: refuse to abandon an upgrade with the checksum of the new release", async () => {
    await lab.succeeds("backup", "take");
    await lab.define({ etcd: etcd36! });
    await interrupt(lab, UP, "started", "Ctrl-C");

    await lab.define({ keys: { release: etcd35!.release } });
    for (const reason of [`has the folder "etcd-v${etcd36!.release}-`, "has a wrong checksum"]) {
      for (const command of [UP, ["roll", "--all", "--yes"], RESTORE]) {
        const output = await refuses(lab, command);
        expect(output).toContain(reason);
        expect(output).toContain("change etcd.release and etcd.sha256 together");
      }
      await lab.shell("rm -rf cache/tarballs");
    }

    await lab.define({ etcd: etcd35!, keys: {} });
    await up(lab);
    await expectRunning(etcd35!.release);
  });

  test("up: stops no member if the etcd in a tarball is not the release in its folder's name", async () => {
    const processes = () => Promise.all(THREE.map((name) => unitProperty(lab, name, "InvocationID")));
    const before = await processes();
    await lab.define({ etcd: { ...etcd36!, release: "3.5.999" } });
    const { code, output } = await lab.run(...UP);
    expect(code, output).toBeGreaterThan(0);
    expect(output).toContain("the tarball has a different etcd than 3.5.999");
    expect(await processes()).toEqual(before);
  });

  test("up: names the way back and the way forward if 3.7.3 cannot read the log", async () => {
    await lab.define({ etcd: etcd36! });
    await up(lab);

    for (const [advice, release] of [
      ["undo the change in the definition", etcd36!.release],
      ["set etcd.release to 3.7.5", "3.7.5"],
    ] as const) {
      await lab.define({ etcd: await etcdOfRelease("3.7.3") });
      const { output } = await lab.run(...UP);
      console.log(output);
      expect(output).toContain("unmarshal should never fail");
      expect(output).toContain(advice);

      await lab.define({ etcd: await etcdOfRelease(release) });
      await underLoad(lab, () => up(lab));
      await expectRunning(release);
    }
    expect(await etcdctl(lab, "get", "colour"), "lost write").toBe("colour\ngreen\n");
  });
});
