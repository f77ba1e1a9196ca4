/**
 * Edits, refusals and restores on one cluster with authentication. All targets share the guards, so this has only those
 * cases in which Terraform or the machines' own programs play a part. Each test also runs alone.
 *
 * Only the tests at the end are rows of the scenario table. Those for 3 → 5 → 3 members, the users, the lost majority,
 * the undone edit and the quota resemble rows, but have steps of their own for this shared cluster.
 */
import { beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { RESTORE_KEYS } from "../../../lib/cluster/bucket";
import { MACHINE } from "../../../lib/rendering/machine-layout";
import { SHORT_CHECK } from "../../support/aws/aws-project";
import { DEPLOY, printed } from "../../support/aws/shared-steps";
import { awsDriver } from "../../support/drivers/aws";
import { printedRestore, restoreLatest } from "../../support/drivers/restore-advice";
import { FILL_ABOVE_LIMIT, REMOVE_FILLER } from "../../support/fill";
import { expectRestored, hourlyBackup } from "../../support/lab/backups";
import { deleteObject, overwriteObjects } from "../../support/lab/bucket-objects";
import { Lab } from "../../support/lab/lab";
import { Terminal } from "../../support/lab/terminal";
import { succeeds } from "../../support/succeeds";
import { Testbed } from "../../support/testbed";
import { STEP_MS } from "../../support/timeouts";
import { rowsOn } from "../scenarios/scenario";
import { SCENARIOS } from "../scenarios/table";
import { grownAndShrunk } from "./faults/changes";
import {
  etcdctl,
  expectNoLoss,
  IN_LAB,
  instanceIds,
  memberList,
  shareLab,
  shell,
  startLoad,
  testFaults,
  useDeployPolicy,
  WAIT,
} from "./support/shared-lab";

const DEFINITION = {
  members: ["a", "b", "c"],
  settings: { quotaBackendBytes: "256MiB" },
  auth: true,
} as const;
const NAMES = ["etcd-0", "etcd-1", "etcd-2"];

let lab: Lab;
let bed: Testbed;

async function destroy(...names: readonly string[]): Promise<void> {
  const { emulator } = lab.project;
  await Promise.all(names.map((name) => lab.machine(name).cutPower()));
  for (const name of names) {
    const [InstanceId, VolumeId] = [lab.machine(name).instanceId, lab.volumeOf(name).id];
    await emulator.response("ec2", "detach_volume", { InstanceId, VolumeId, Device: MACHINE.deviceName });
    await emulator.response("ec2", "terminate_instances", { InstanceIds: [InstanceId] });
    await emulator.response("ec2", "delete_volume", { VolumeId });
    await lab.volumeOf(name).wipe();
  }
}

/** Starts a restore. When etcd-0 is about to start or stop etcd, kills the command and cuts all power. */
async function cutPowerAt(verb: "start" | "stop", backup: string): Promise<void> {
  const wrapper = "/usr/local/sbin/systemctl";
  const hang = `case "$*" in ${verb}*etcd.service) rm $0; sleep infinity ;; esac; exec /usr/bin/systemctl "$@"`;
  await shell(lab, "etcd-0", `printf '#!/bin/sh\\n%s\\n' '${hang}' >${wrapper}; chmod +x ${wrapper}`);
  const killed = lab.change("restore", "--from", backup);
  const hanging = vi.waitFor(() => shell(lab, "etcd-0", `test ! -e ${wrapper}`), WAIT);
  await Promise.race([hanging, killed.then(({ output }) => expect.fail(output))]);
  const { output } = await lab.change("restore");
  await succeeds(lab.project.shell(`kill -KILL ${/is being changed by .*pid (\d+)/.exec(output)?.[1]}`));
  await killed;
  await Promise.all(lab.machines.map((machine) => machine.cutPower()));
  await lab.undoFaults();
}

describe("scenarios on AWS", IN_LAB, () => {
  shareLab(() => lab);
  beforeAll(async () => {
    lab = await Lab.create();
    await useDeployPolicy(lab);
    bed = new Testbed(awsDriver(lab));
    await bed.edit(DEFINITION);
    expect((await bed.succeeds(bed.up)).output).toContain("enabled authentication");
  }, STEP_MS);
  beforeEach(() => bed.edit(DEFINITION));

  testFaults(() => lab, [grownAndShrunk]);

  test("auth: only the present members have users, and the gateway has no permissions", async () => {
    expect((await etcdctl(lab, "user list")).split("\n")).toEqual([...NAMES, "operator", "root"]);
    const { report } = await lab.verify("--checks", "gateway-access", "--call-timeout", "60s");
    expect(JSON.stringify(report).match(/rejects requests without a password/g)).toHaveLength(3);
  });

  test("up: cancels a restore after a power cut while the members stop", async () => {
    const load = await startLoad(lab);
    await cutPowerAt("stop", await hourlyBackup(lab));
    expect(await succeeds(lab.change("up"))).toContain("canceling the unfinished restore");
    expect((await load.check()).problems).toEqual([]);
  });

  test("restore: continues after a power cut while the data is replaced", async () => {
    const load = await startLoad(lab);
    const backup = await hourlyBackup(lab);
    await cutPowerAt("start", backup);
    expect((await lab.change("up")).output).toContain("is not finished");
    expect(await succeeds(lab.change("restore"))).toContain("continuing the restore");
    await expectRestored(lab, load, backup);
  });

  test("restore and up: name an invalid record, and its remedy works", async () => {
    const backup = await hourlyBackup(lab);
    await overwriteObjects(lab, { [RESTORE_KEYS.record]: JSON.stringify({ phase: "evil" }) });
    for (const command of [bed.up, ["restore", "--from", backup, "--yes"]]) {
      const refusal = await bed.refuses(command);
      expect(refusal).toMatch(/s3:\S+record\.json is not the record of a restore.*\n.*delete it/);
      expect(refusal).not.toContain("evil");
    }

    await deleteObject(lab, RESTORE_KEYS.record);
    await bed.succeeds(["restore", "--from", backup, "--dry-run"]);
    await bed.converges();
  });

  test("two of three machines are lost with their disks: up refuses to exchange one, and restore recovers", async () => {
    const load = await startLoad(lab);
    const backup = await hourlyBackup(lab);
    await destroy("etcd-1", "etcd-2");
    await bed.edit({ members: ["a", "b", "d"] });
    // `up` would issue the certificates of the new member before it checks the edit.
    await bed.succeeds(["pki", "init"]);
    expect(await bed.refuses(bed.up)).toMatch(/error: .*quorum/);
    await bed.undo();
    await succeeds(restoreLatest((args) => lab.change(...args)));
    await expectRestored(lab, load, backup);
  });

  test("restore: recovers from the loss of all machines with their disks", async () => {
    const load = await startLoad(lab);
    const backup = await hourlyBackup(lab);
    await destroy(...NAMES);
    await succeeds(restoreLatest((args) => lab.change(...args)));
    await expectRestored(lab, load, backup);
  });

  test("cdktf deploy, up and the members: advise a restore first after the loss of all data", async () => {
    const load = await startLoad(lab);
    const backup = await hourlyBackup(lab);
    await destroy(...NAMES);
    const firstCommand = (output: string): string => printed(/(?<=`)cdktf-etcd [^`]+/, output);

    const deploy = await lab.syncDuring(lab.project.shell(DEPLOY, SHORT_CHECK));
    expect(deploy.code, deploy.output).toBe(1);
    const refusal = (): string => /REFUSED to start.*/.exec(lab.machine("etcd-0").console)?.[0] ?? "";
    await expect.poll(refusal, WAIT).toContain("The cluster already exists");
    // The first check may have ended before the machines had booted.
    const repeated = await lab.project.shell(DEPLOY, SHORT_CHECK);
    const up = await lab.change("up", "--timeout", "5s");
    for (const advice of [repeated.output, up.output, refusal()]) {
      expect(firstCommand(advice), advice).toBe("cdktf-etcd restore");
    }

    await succeeds(restoreLatest((args) => lab.change(...args)));
    await expectRestored(lab, load, backup);
    await new Terminal(lab).succeeds(DEPLOY);
  });

  test("up: repairs the cluster after a new member could not start, and the edit was undone", async () => {
    const load = await startLoad(lab);
    const before = instanceIds(lab);
    await bed.edit({
      members: ["a", "b", "c", "d"],
      settings: { ...DEFINITION.settings, authToken: "jwt,pub-key=/missing.pub,sign-method=RS256" },
    });
    expect(await bed.fails(["up", "--yes", "--timeout", "20s"])).toContain("timed out");
    // The new machine adds itself as a learner.
    await expect.poll(() => memberList(lab), WAIT).toHaveLength(4);
    await bed.undo();
    await bed.succeeds(bed.up);
    expect(await memberList(lab)).toEqual(NAMES);
    expect(instanceIds(lab)).toEqual(before);
    await expectNoLoss(lab, load);
  });

  test("roll and restore: keep every write of a large database, the last ones in the undo", async () => {
    await shell(lab, "etcd-0", FILL_ABOVE_LIMIT);
    const load = await startLoad(lab);
    expect(await succeeds(lab.change("roll", "etcd-1"))).toContain("may pause");
    await expectNoLoss(lab, load);

    const backup = await hourlyBackup(lab);
    const output = await succeeds(lab.change("restore", "--from", backup));
    expect(output.match(/restored cluster demo|uploaded its database/g)).toEqual([
      "restored cluster demo",
      "uploaded its database",
    ]);
    await expectRestored(lab, load, backup);

    const [, restoredRevision] = /revision is now (\d+)/.exec(output)!;
    await succeeds(lab.change(...printedRestore(output, "to undo this")));
    const replaced = load.acknowledged.filter(({ revision }) => revision < Number(restoredRevision));
    expect((await load.check(replaced)).problems, "lost write").toEqual([]);

    // moto copies all objects to temporary files for each listing, so more large backups would fill the disk.
    await shell(lab, "etcd-0", REMOVE_FILLER);
  });

  test("up: refuses a quota below the size of the database", async () => {
    await shell(
      lab,
      "etcd-0",
      "for key in 1 2 3 4; do head -c 700000 /dev/zero | base64 | etcdctl --command-timeout=60s put large/$key; done",
    );
    await bed.edit({ settings: { quotaBackendBytes: "2MiB" } });
    expect(await bed.refuses(bed.up)).toMatch(/quotaBackendBytes is .*, but the database of \S+ is larger/);
  });

  // The rows are last, because they may leave different members.
  for (const scenario of rowsOn("aws", "drills", SCENARIOS))
    test(scenario.title, async () => {
      onTestFinished(() => bed.stopWriting());
      await bed.startWriting();
      await scenario.run(bed);
      expect(lab.unsafeStops).toEqual([]);
    });
});
