/** What containers cannot show: udev, NVMe, the device filter of the sandbox, a lost page cache, and arm64. */
import { readFileSync } from "node:fs";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { MACHINE } from "../../../lib/rendering/machine-layout";
import { etcdFor } from "../../support/etcd";
import { backupNames } from "../../support/lab/backups";
import { bootProblems } from "../../support/lab/boot-check";
import { DataVolume } from "../../support/lab/hypervisor/data-volume";
import { QEMU_PACKAGES, VirtualMachine } from "../../support/lab/hypervisor/virtual-machine";
import { ensureHostPackages } from "../../support/lab/image/requirements";
import { rootWithKernel } from "../../support/lab/image/with-kernel";
import { Lab } from "../../support/lab/lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { succeeds } from "../../support/succeeds";
import { STEP_MS } from "../../support/timeouts";
import { expectNoLoss, IN_LAB, setKey, startLoad, useDeployPolicy } from "./support/shared-lab";

describe.for(["amd64", "arm64"] as const)("a member in QEMU on %s", IN_LAB, (architecture) => {
  let lab: Lab;
  let machine: VirtualMachine;
  let volume: DataVolume;

  beforeAll(async () => {
    await ensureHostPackages(QEMU_PACKAGES);
    const rootFileSystem = await rootWithKernel(architecture);
    lab = await Lab.create({ etcd: await etcdFor(architecture) });
    const { project, host, network, services } = lab;
    await lab.define({ members: 1 });
    await useDeployPolicy(lab);
    await setKey(lab, ["postDeployCheck"], false);
    // The machine only boots after `up`.
    await setKey(lab, ["auth"], "keep");
    await succeeds(project.run(["pki", "init"]));
    // `lab.deploy` would boot the instance as a container.
    await succeeds(project.deploy());
    const state = await project.readBack();
    await network.update(state);
    await services.update(state);
    const { id, sizeGiB } = state.volumes.find(({ attachments }) => attachments[0]?.device === "/dev/sdf")!;
    volume = new DataVolume(host, id, sizeGiB);
    await volume.ensure();
    const { caPem } = services;
    machine = await VirtualMachine.create({
      host,
      network,
      name: "etcd-0",
      architecture,
      rootFileSystem,
      caPem,
    });
  }, STEP_MS);
  stopAfterFailure();
  afterEach(async ({ task }) => {
    if (task.result?.state !== "fail") return;
    console.log(machine.console.slice(-10_000));
    console.log(await machine.run(["journalctl", "--priority=warning", "--lines=50"]).catch(String));
  });
  afterAll(() => lab?.dispose());

  async function untilBooted(): Promise<void> {
    await machine.waitForConsole(/Cloud-init .* finished at/);
    await machine.exec(["systemctl", "is-system-running", "--wait"]);
  }

  async function expectHealthyBoot(): Promise<void> {
    await untilBooted();
    expect((await lab.verify("--wait", "10m")).failures).toEqual([]);
    expect([...(await bootProblems(machine)), ...(await lab.problems())]).toEqual([]);
  }

  test("first boot: formats a volume of random bytes that is attached late, and passes verify", async () => {
    machine.powerOn();
    await machine.waitForConsole(/etcd-data-volume: waiting for volume/);
    machine.attach(volume);
    await untilBooted();

    // Without the post-deploy check, this command enables authentication.
    await setKey(lab, ["auth"], true);
    await succeeds(lab.project.run(["roll", "--yes"]));

    await expectHealthyBoot();
  });

  test("hourly backup: its unit stores a backup", async () => {
    const before = await backupNames(lab);

    await machine.run(["systemctl", "start", "etcd-backup"]);

    expect((await backupNames(lab)).length).toBeGreaterThan(before.length);
  });

  // The rest does not depend on the architecture, and takes minutes.
  if (architecture !== "amd64") return;

  test("IMDS: gives any service the member's key, unless it has the setting from docs/security.md", async () => {
    const setting = /IPAddressDeny=[\d.]+/.exec(readFileSync("docs/security.md", "utf8"))![0];
    const service = ["systemd-run", "--wait", "--pipe", "--collect", "--property=DynamicUser=yes"];
    const getKey = [MACHINE.bucketProgram, "get", "members/etcd-0/server.key", "/tmp/key"];

    await machine.run([...service, ...getKey]);
    await expect(machine.run([...service, `--property=${setting}`, ...getKey])).rejects.toThrow("api/token");
  });

  test("power cut: loses no acknowledged write", async () => {
    const { address } = lab.network.plan.interfaces.find((one) => one.machine === machine.name)!;
    const load = await startLoad({
      inVpc: lab.inVpc,
      tls: lab.tls,
      endpoints: [`https://${address}:2379`],
    });

    await machine.cutPower();
    machine.powerOn(volume);

    await expectHealthyBoot();
    await expectNoLoss(lab, load);
  });

  test("etcd-join: shows its refusal on the serial console", async () => {
    await machine.run(["sh", "-ec", "systemctl stop etcd; rm -r /var/lib/etcd/data"]);

    await expect(machine.run(["systemctl", "start", "etcd"])).rejects.toThrow();

    // The console keeps the order, so a refusal comes before this line.
    await machine.run(["sh", "-c", "echo end of the drill >/dev/console"]);
    await machine.waitForConsole(/end of the drill/);
    expect(machine.console).toContain("etcd: REFUSED to start: /var/lib/etcd/data is empty");
  });
});
