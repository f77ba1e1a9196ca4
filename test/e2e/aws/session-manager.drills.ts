/** The route of the shipped definition: the commands reach the members only through Session Manager. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { useFirewall } from "../../support/aws/firewall";
import { printed } from "../../support/aws/shared-steps";
import { expectRestored } from "../../support/lab/backups";
import { expectBooted, Lab } from "../../support/lab/lab";
import { useRealPrograms } from "../../support/lab/services/session-manager";
import { succeeds } from "../../support/succeeds";
import { STEP_MS } from "../../support/timeouts";
import {
  etcdctl,
  expectNoLoss,
  IN_LAB,
  instanceIds,
  shareLab,
  shell,
  startLoad,
  useDeployPolicy,
} from "./support/shared-lab";

let lab: Lab;

describe("only through Session Manager", IN_LAB, () => {
  shareLab(() => lab);
  beforeAll(async () => {
    lab = await Lab.create({ sessionManager: true });
    await useDeployPolicy(lab);
  }, STEP_MS);

  describe("with the real AWS CLI and plugin", () => {
    let standIn: NodeJS.ProcessEnv;
    beforeAll(async () => {
      standIn = await useRealPrograms(lab.project, lab.host.disks);
    }, STEP_MS);
    afterAll(() => void Object.assign(lab.project.terraform.env, standIn));

    test("cdktf deploy: checks the booting cluster behind a firewall that rejects connections", async () => {
      await useFirewall(lab.project.namespace, "rejects");
      const output = await succeeds(lab.deploy("npx cdktf deploy demo-aws"));
      expect(output).toMatch(/opening 3 tunnels[^]*cluster demo on AWS is healthy/);
      const state = await readFile(join(lab.project.folder, "terraform.demo-aws.tfstate"), "utf8");
      expect(JSON.parse(state)).toMatchObject({ terraform_version: "1.15.5" });
      await expectBooted(lab);
    });

    test("backup take: works behind a firewall that stays silent", async () => {
      await useFirewall(lab.project.namespace, "stays silent");
      expect(await succeeds(lab.project.run(["backup", "take"]))).toMatch(/^saved \d/m);
    });

    test("status: works with cli_auto_prompt", async () => {
      await lab.project.write("aws-config", "[default]\ncli_auto_prompt = on\n");
      await succeeds(
        lab.project.run(["status"], { AWS_CONFIG_FILE: join(lab.project.folder, "aws-config") }),
      );
    });

    test("status: shows the last output of a tunnel that times out", async () => {
      const AWS_ENDPOINT_URL_SSM = `${lab.project.terraform.env["AWS_ENDPOINT_URL_SSM"]}/silent`;
      const { output } = await lab.project.run(["status"], { AWS_ENDPOINT_URL_SSM });
      expect(output).toContain("the tunnel timed out after 20 s: Starting session with SessionId");
    });
  });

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
