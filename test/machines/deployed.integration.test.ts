/**
 * Boots the instances that `cdktf deploy` has created: three machines with real systemd and cloud-init. The tests share
 * one cluster and run in this order. The first ones use the oldest supported AWS provider.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { parseDocument } from "yaml";
import { planOf } from "../aws/support/plan";
import { OLDEST_PROVIDER_VERSION, PROVIDER_VERSION } from "../support/aws-provider";
import { areAllRun } from "../support/skip";
import { stopAfterFailure } from "../support/stop-after-failure";
import { DRILLS } from "./drills";
import type { DrillRecord } from "./drills/drill";
import { DrillRunner } from "./drills/drill-runner";
import { drillLine, recordDrills } from "./drills/table";
import { HANG_MS } from "./hypervisor/machine";
import { labProblem } from "./image/requirements";
import { expectRestored, hourlyBackup } from "./lab/backups";
import { expectBooted, Lab } from "./lab/lab";
import { WriteLoad } from "./load/write-load";

const STEP_MS = 1_800_000;

/** Maximum exposure level of systemd-analyze, from 0 to 10. The unit in etcd's repository has more than 9. */
const HIGHEST_EXPOSURE = 1.5;

/** The machines cannot reach a repository, so apt gets no sources, and a package that is installed. */
const CLOUD_INIT = {
  write_files: [
    { path: "/opt/agent/agent.conf", content: "  home=${HOME} $${A} %{b}\n\n", permissions: "0600" },
    {
      path: "/etc/apt/apt.conf.d/99lab",
      content: 'Dir::Etc::SourceList "/dev/null";\nDir::Etc::SourceParts "/dev/null";\n',
    },
  ],
  packages: ["curl"],
  runcmd: ["WORD=ran", "(exit 3)", 'echo "${WORD}" >>/opt/agent/runs'],
};

describe.skipIf(labProblem() !== undefined)("deployed cluster", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  const records: DrillRecord[] = [];
  let lab: Lab;
  let runner: DrillRunner;
  beforeAll(async () => {
    lab = await Lab.create();
    await lab.project.terraform.offerProvider(OLDEST_PROVIDER_VERSION);
    const definition = parseDocument(await readFile(join(lab.project.folder, "cluster.yaml"), "utf8"));
    definition.setIn(["aws", "cloudInit"], CLOUD_INIT);
    await lab.project.write("cluster.yaml", definition.toString());
  }, STEP_MS);
  afterAll(async () => {
    await lab?.dispose();
    if (areAllRun && records.length === DRILLS.length) await recordDrills(records);
  }, STEP_MS);

  test("deploy: boots the members, and ends with a healthy cluster", async () => {
    const { code, output } = await lab.deploy();
    expect(code, output).toBe(0);
    expect(output).toContain("cluster demo is healthy");
    await expectBooted(lab);
    const { stdout } = await lab.project.run(["render", "etcd-0", "--target", "aws"]);
    const userData = await lab.machine("etcd-0").run(["cat", "/var/lib/cloud/instance/user-data.txt"]);
    expect(`${userData}\n`).toBe(stdout);
  });

  test("aws.cloudInit: writes files, runs commands, and prints a failure on the console", async () => {
    for (const machine of lab.machines) {
      await expect.poll(() => machine.console, { timeout: HANG_MS }).toMatch(/additions: FAILED: exit-code/);
      expect(machine.console).toContain("curl is already the newest version");
      expect(machine.console.match(/(?<=etcd-additions: FAILED: ).*(?=: exit status)/g)).toEqual([
        "runcmd[1]",
      ]);
      const script = "cd /opt/agent; stat -c %a agent.conf; cat agent.conf runs; systemctl is-active etcd";
      expect(await machine.run(["sh", "-ec", script])).toBe(
        `600\n${CLOUD_INIT.write_files[0]?.content}ran\nactive`,
      );
    }
  });

  test("etcd.service: has a tight sandbox", async () => {
    const command = ["systemd-analyze", "security", "--no-pager", "etcd.service"];
    const rating = await lab.machine("etcd-0").run(command);
    const [, exposure] = /Overall exposure level for etcd\.service: ([\d.]+)/.exec(rating) ?? [];
    expect(Number(exposure), rating).toBeLessThanOrEqual(HIGHEST_EXPOSURE);
  });

  test("security groups: only members can connect to peer ports", async () => {
    const { operatorAddress: source } = lab.network.plan;
    // `verify` tries it.
    expect(await lab.network.refusals()).toContainEqual(
      expect.objectContaining({ reason: "refused-ingress", source, port: 2380 }),
    );
  });

  test("etcd-backup: uploads a backup that `backup get` can download", async () => {
    await vi.waitFor(() => lab.machine("etcd-0").run(["etcd-backup"]), { timeout: HANG_MS });
    const { code, output } = await lab.project.run(["backup", "get"]);
    expect(code, output).toBe(0);
  });

  // A plan does not save the state. So the first drill, `roll`, finds the state of the old provider.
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

  describe("no acknowledged write is lost when", () => {
    beforeAll(async () => {
      runner = await DrillRunner.prepare(lab);
    }, STEP_MS);
    afterAll(() => runner?.dispose(), STEP_MS);

    test.each(DRILLS.map((drill) => [drill.title, drill] as const))("%s", async (_title, drill) => {
      const record = await runner.run(drill);
      records.push(record);
      console.log(drillLine(record));
    });
  });

  test("aws.cloudInit: does not run commands again after a reboot", async () => {
    for (const machine of lab.machines) expect(await machine.run(["cat", "/opt/agent/runs"])).toBe("ran");
  });

  // Last, so that the drills run on a cluster that was never restored. backups.drills.ts has the other cases.
  test("restore: brings back a deleted key from the hourly backup", async () => {
    const etcdctl = (words: string): Promise<string> =>
      vi.waitFor(() => lab.machine("etcd-0").run(["bash", "-lec", `etcdctl ${words}`]), { timeout: HANG_MS });
    const { endpoints, tls, project } = lab;
    const load = new WriteLoad({ endpoints, tls, wrap: (words) => project.namespace.command(words, "/") });
    onTestFinished(() => load.stop());
    await load.acknowledgedAfter(0, 10);
    await etcdctl("put /app/colour green");
    const backup = await hourlyBackup(lab);
    await etcdctl("del /app/colour");

    const { code, output } = await lab.change("restore");
    expect(code, output).toBe(0);
    await expectRestored(lab, load, backup);
    expect(await etcdctl("get /app/colour --print-value-only"), "lost write").toBe("green");
  });

  test("backup take: uses the deployed cluster if the definition is invalid", async () => {
    const valid = await readFile(join(lab.project.folder, "cluster.yaml"), "utf8");
    await lab.project.write("invalid.yaml", `${valid}\nunknown: 1\n`);
    const { code, output } = await lab.project.run([
      "backup",
      "take",
      "--cluster",
      "invalid.yaml",
      "--call-timeout",
      "60s",
    ]);
    expect(code, output).toBe(0);
    expect(output).toMatch(/warning: invalid.yaml is invalid[^]*saved /);
  });
});
