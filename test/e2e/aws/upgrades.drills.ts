/** Upgrades of the AWS provider and of etcd, and faults whose result can depend on the release. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { OLDEST_PROVIDER_VERSION, PROVIDER_VERSION } from "../../support/aws-provider";
import { awsDriver } from "../../support/drivers/aws";
import { etcdBinaries, type TestEtcd } from "../../support/etcd";
import { expectBooted, Lab } from "../../support/lab/lab";
import { succeeds } from "../../support/succeeds";
import { STEP_MS } from "../../support/timeouts";
import { oneReplaced, upgradeKilled, upgradeWithSecondFailure } from "./faults/changes";
import { replacedWithAnEmptyDisk } from "./faults/disks";
import { powerCut } from "./faults/power";
import { TOPIC } from "./support/alarms";
import { recordFaults } from "./support/fault-report";
import { runFaults } from "./support/fault-runner";
import { planOf } from "./support/plan";
import { expectAlarms, IN_LAB, setKey, shareLab, testFaults, useDeployPolicy } from "./support/shared-lab";

describe("upgrades on AWS", IN_LAB, () => {
  let lab: Lab;
  let releases: readonly TestEtcd[];
  shareLab(() => lab);
  beforeAll(async () => {
    releases = await etcdBinaries();
    lab = await Lab.create({ etcd: releases[0] });
    await lab.project.terraform.offerProvider(OLDEST_PROVIDER_VERSION);
    await setKey(lab, ["aws", "alarms"], { topicArn: TOPIC });
    await useDeployPolicy(lab);
    expect(await succeeds(lab.deploy())).toContain("cluster demo on AWS is healthy");
    await expectBooted(lab);
    // The first `up` leaves the check due.
    await succeeds(lab.deploy("npx cdktf deploy"));
  }, STEP_MS);

  test("plan: is empty after an upgrade of the AWS provider", async () => {
    const { project } = lab;
    const folder = await project.synth();
    const lockFile = () => readFile(join(folder, ".terraform.lock.hcl"), "utf8");
    expect(await lockFile()).toContain(`= "${OLDEST_PROVIDER_VERSION}"`);
    await project.terraform.offerProvider(PROVIDER_VERSION);
    await project.terraform.run(folder, ["init", "-upgrade"]);
    expect(await lockFile()).toContain(`= "${PROVIDER_VERSION}"`);
    expect(await planOf(project.terraform, folder)).toMatchObject({
      isEmpty: true,
      warnings: [],
      errors: [],
    });
  });

  // A plan does not save the state, so `roll` finds that of the old provider.
  test("roll: moves the alarms to the new instance, and repairs one that an interrupted run left behind", async () => {
    const { emulator } = lab.project;
    await emulator.response("cloudwatch", "put_metric_alarm", {
      AlarmName: "etcd-demo/etcd-2/status",
      Namespace: "AWS/EC2",
      MetricName: "StatusCheckFailed",
      Dimensions: [{ Name: "InstanceId", Value: "i-0123456789abcdef0" }],
      Statistic: "Maximum",
      Period: 60,
      EvaluationPeriods: 3,
      ComparisonOperator: "GreaterThanOrEqualToThreshold",
      Threshold: 1,
    });
    recordFaults(await runFaults(lab, oneReplaced));
    await expectAlarms(lab);
  });

  test("etcd 3.5: a member without data rejoins", () => runFaults(lab, replacedWithAnEmptyDisk));

  test("up, roll and restore: refuse a new etcd.release with the checksum of the cached tarball", async () => {
    const instances = () => awsDriver(lab).fingerprint();
    const before = await instances();
    await setKey(lab, ["etcd", "release"], releases[1]!.release);
    for (const command of [["up"], ["roll", "--all"], ["restore"]]) {
      const { code, output } = await lab.change(...command);
      expect(code, output).toBe(2);
      expect(output).toContain(`has the folder "etcd-v${releases[0]!.release}-`);
      expect(output).toContain("change etcd.release and etcd.sha256 together");
    }
    expect(await instances()).toEqual(before);
    await setKey(lab, ["etcd", "release"], releases[0]!.release);
  });

  test("up: continues the upgrade to etcd 3.6 after it was killed", () =>
    runFaults(lab, upgradeKilled(releases[1]!)));

  test("roll: upgrades to etcd 3.7 although a second machine fails", () =>
    runFaults(lab, upgradeWithSecondFailure(releases[2]!)));

  testFaults(() => lab, [powerCut, replacedWithAnEmptyDisk]);
});
