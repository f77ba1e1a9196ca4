/** Upgrades and downgrades over SSH that need a repair. The tests share one cluster and run in this order. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { etcdBinaries, type TestEtcd } from "../support/etcd";
import { stopAfterFailure } from "../support/stop-after-failure";
import { HANG_MS } from "./hypervisor/machine";
import { labProblem } from "./image/requirements";
import {
  etcdctl,
  expectRolled,
  interrupt,
  refuses,
  STEP_MS,
  succeeds,
  TIMEOUT,
  underLoad,
  up,
  UP,
} from "./ssh/expectations";
import { SshLab, THREE } from "./ssh/ssh-lab";

/** Runs `etcdctl` with the v2 API, which the member serves only for this call. */
const WITH_V2 = `
folder=/run/systemd/system/etcd.service.d
mkdir -p $folder
printf '[Service]\\nEnvironment=ETCD_ENABLE_V2=true\\n' >$folder/v2.conf
systemctl daemon-reload
systemctl restart etcd
cd /etc/etcd/tls
ETCDCTL_API=2 etcdctl --endpoints https://127.0.0.1:2379 --ca-file client-ca.crt --cert-file server.crt \\
  --key-file server.key --no-sync --timeout 60s --total-timeout 60s "$@"
rm -r $folder
systemctl daemon-reload
systemctl restart etcd
`;

describe.skipIf(labProblem() !== undefined)("etcd 3.5 and 3.6", { timeout: STEP_MS }, () => {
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

  async function refusedUpgrade(): Promise<string> {
    await lab.define({ etcd: etcd36!, settings: {} });
    const found = /found data of the v2 API.* on etcd01, etcd02 and etcd03/;
    const output = await refuses(lab, UP);
    expect(output).toMatch(found);
    return output;
  }

  async function runCommandsIn(advice: string): Promise<void> {
    for (const command of advice.match(/(?<=`cdktf-etcd )[^`]+/g) ?? [])
      await succeeds(
        lab,
        ...command.split(" "),
        ...(command === "backup take" ? [] : ["--yes", "--timeout", TIMEOUT]),
      );
  }

  async function dropRequests(): Promise<void> {
    const advice = await refusedUpgrade();
    expect(advice).toContain(`set etcd.release to ${etcd35!.release} and etcd.settings.snapshotCount to 1,`);
    await lab.define({ etcd: etcd35!, settings: { snapshotCount: 1 } });
    await runCommandsIn(advice);
  }

  test("up: finds v2 keys before a member stops, and its advice removes them", async () => {
    await lab.on("etcd01", WITH_V2, "set", "old", "value");
    // Until the next Raft snapshot, the key is only in the log.
    await dropRequests();
    const advice = await refusedUpgrade();
    expect(await refuses(lab, ["up", "--dry-run"])).toContain("found data of the v2 API");
    expect(advice).toContain(
      `DELETE the v2 keys and keep all others, set etcd.release to ${etcd35!.release},`,
    );
    await lab.define({ etcd: etcd35! });
    await runCommandsIn(advice);
    await lab.define({ etcd: etcd36! });
    expect(await up(lab, "--dry-run")).not.toContain("v2");
    expect(await etcdctl(lab, "get", "colour"), "lost write").toBe("colour\ngreen\n");
  });

  test("up: finds the v2 request of a health check before a member stops, and upgrades after its advice", async () => {
    // /health of etcd 3.4 sends this request.
    await lab.on("etcd01", WITH_V2, "ls", "--quorum", "/");
    await dropRequests();
    await lab.define({ etcd: etcd36!, settings: {} });
    const output = await underLoad(lab, () => up(lab));
    expectRolled(output);
    expect(await succeeds(lab, "backup", "list", "--output", "json")).toContain(
      /saved (before-upgrade_\S+\.gz)/.exec(output)![1],
    );
    for (const name of THREE)
      expect(await lab.on(name, "/proc/$(systemctl show -P MainPID etcd)/exe --version")).toContain(
        etcd36!.release,
      );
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
    await succeeds(lab, "down", "--yes");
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
});
