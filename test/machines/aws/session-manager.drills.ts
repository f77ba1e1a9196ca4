/** The route of the shipped definition: the commands reach the members only through Session Manager. */
import { beforeAll, describe, expect, test } from "vitest";
import { printed } from "../../acceptance/shared-steps";
import { expectRestored } from "../lab/backups";
import { expectBooted, Lab } from "../lab/lab";
import {
  etcdctl,
  expectNoLoss,
  IN_LAB,
  instanceIds,
  shareLab,
  shell,
  startLoad,
  STEP_MS,
  succeeds,
  useDeployPolicy,
} from "./shared-lab";

let lab: Lab;

describe("only through Session Manager", IN_LAB, () => {
  shareLab(() => lab);
  beforeAll(async () => {
    lab = await Lab.create({ sessionManager: true });
    await useDeployPolicy(lab);
    await succeeds(lab.deploy());
    await expectBooted(lab);
  }, STEP_MS);

  test("verify: finds no direct route, and opens tunnels", async () => {
    const output = await succeeds(lab.project.run(["verify", "--wait", "5m"]));
    expect(output).toMatch(/opening 3 tunnels[^]*cluster demo on AWS is healthy/);
  });

  test("roll: reaches each new instance through a new tunnel", async () => {
    const [load, before] = [await startLoad(lab), instanceIds(lab)];
    expect(await succeeds(lab.change("roll", "--all"))).toContain("cluster demo on AWS is healthy");
    expect(instanceIds(lab).filter((id) => before.includes(id))).toEqual([]);
    await expectNoLoss(lab, load);
  });

  test("backup take, restore: bring back a deleted key", async () => {
    const load = await startLoad(lab);
    await etcdctl(lab, "put /app/colour green");
    await shell(
      lab,
      "etcd-0",
      "for KEY in $(seq 8); do head -c 1000000 /dev/urandom | etcdctl --command-timeout 1m put /large/$KEY; done",
    );
    const output = await succeeds(lab.project.run(["backup", "take"]));
    expect(output).toMatch(/^receiving a snapshot of ([\d.]+ MB) .*\nreceived .* of \1$/m);
    const backup = printed(/(?<=^saved )\S+/m, output);
    await etcdctl(lab, "del /app/colour");
    await succeeds(lab.change("restore"));
    await expectRestored(lab, load, backup);
    expect(await etcdctl(lab, "get /app/colour --print-value-only"), "lost write").toBe("green");
  });

  test("status, verify, backup take: reach the others after an instance is lost, and up replaces it", async () => {
    const { project } = lab;
    const InstanceIds = [lab.machine("etcd-2").instanceId];
    await project.emulator.response("ec2", "terminate_instances", { InstanceIds });
    await lab.sync();
    await etcdctl(lab, "put /app/colour blue");

    const lost = { problem: { message: expect.stringContaining("the instance no longer exists") } };
    const endpoints = [{ problem: null }, { problem: null }, lost];
    expect(JSON.parse((await project.run(["status", "--output", "json"])).stdout)).toMatchObject({
      endpoints,
    });
    expect(await lab.verify()).toMatchObject({ code: 1, report: { endpoints } });
    expect(await succeeds(project.run(["backup", "take"]))).toMatch(/^saved \d/m);

    const advice = printed(/(?<=`cdktf-etcd )up[^`]*/, (await project.run(["verify"])).output);
    expect(await succeeds(lab.change(...advice.split(" ")))).toContain("cluster demo on AWS is healthy");
  });
});
