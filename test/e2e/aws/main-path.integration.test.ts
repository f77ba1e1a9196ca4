/**
 * The README's path, with its own commands and the shipped cluster.yaml: `cdktf deploy` creates three instances, which
 * boot with real systemd and cloud-init. The tests share this cluster and run in order. This file never leaves CI.
 */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { parse, parseDocument } from "yaml";
import type { ClusterDefinition } from "../../../lib/cluster/definition";
import { failureAdvice } from "../../../lib/terraform/failure-advice";
import { existingResources } from "../../support/aws/aws-state";
import {
  DEPLOY,
  endsHealthy,
  firstDeploy,
  lastScreen,
  MARKER,
  printed,
  readme,
  restoreMarker,
  UNATTENDED,
} from "../../support/aws/shared-steps";
import { expectRestored, hourlyBackup } from "../../support/lab/backups";
import { labProblem } from "../../support/lab/image/requirements";
import { expectBooted, Lab } from "../../support/lab/lab";
import { Terminal } from "../../support/lab/terminal";
import { WriteLoad } from "../../support/load/write-load";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS, STEP_MS } from "../../support/timeouts";
import { replacedWithAnEmptyDisk } from "./faults/disks";
import { powerCut } from "./faults/power";
import { runFaults } from "./support/fault-runner";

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

const DESTROY = `npx cdktf destroy ${UNATTENDED}`;

let lab: Lab;
let terminal: Terminal;

async function edit(key: string, value: unknown): Promise<void> {
  const definition = parseDocument(readFileSync(join(lab.project.folder, "cluster.yaml"), "utf8"));
  definition.setIn(key.split("."), value);
  await lab.project.write("cluster.yaml", definition.toString());
}

const instanceIds = (): string[] => lab.machines.map(({ instanceId }) => instanceId);

describe.skipIf(labProblem() !== undefined)("main path", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  beforeAll(async () => {
    lab = await Lab.create({ base: parse(readFileSync("cluster.yaml", "utf8")) as ClusterDefinition });
    lab.refusedAgent = "etcd-1";
    terminal = new Terminal(lab);
    await edit("aws.cloudInit", CLOUD_INIT);
    await edit("clients", { batch: { readWrite: ["/batch/"] } });
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("cdktf deploy: boots the members, and shows on its last screen that they are healthy", async () => {
    const screen = await firstDeploy(terminal, "shop");
    const { validTo } = new X509Certificate(readFileSync(lab.tls.certFile));
    expect(screen).toContain(`earliest certificate expiry: ${new Date(validTo).getUTCFullYear()}-`);
    expect(readFileSync(join(lab.project.stackFolder, ".terraform.lock.hcl"), "utf8")).toMatch(
      /version += "6\./,
    );
    await expectBooted(lab);
    await endsHealthy(terminal, "shop", readme("cdktf-etcd verify"));
  });

  test("clients: the first deploy limits an application to its own keys", async () => {
    const etcdctl = "cdktf-etcd etcdctl --client batch --command-timeout=1m";
    await terminal.succeeds(`${etcdctl} put /batch/a 1`);
    expect(await terminal.fails(`${etcdctl} put /shop/a 1`)).toContain("permission denied");
  });

  test("setup: restarts only the agent of Session Manager that IAM has refused", async () => {
    const starts: string[] = [];
    for (const machine of lab.machines) {
      await vi.waitFor(() => machine.run(["pidof", "ssm-agent-worker"]), { timeout: HANG_MS });
      starts.push(await machine.run(["grep", "--count", "started", "/opt/agent-starts"]));
    }
    expect(starts).toEqual(["1", "2", "1"]);
    lab.refusedAgent = undefined;
  });

  test("verify and etcdctl: both ignore HTTPS_PROXY", async () => {
    const proxy = "HTTPS_PROXY=http://127.0.0.1:1";
    await endsHealthy(terminal, "shop", `${proxy} cdktf-etcd verify --wait`);
    await terminal.succeeds(`${proxy} cdktf-etcd etcdctl --command-timeout=1m member list`);
  });

  test("render: prints the user data that the machine has booted with", async () => {
    await terminal.succeeds(`${readme("cdktf-etcd render")} >user-data.yaml`);
    const userData = await lab.machine("etcd-0").run(["cat", "/var/lib/cloud/instance/user-data.txt"]);
    expect(`${userData}\n`).toBe(readFileSync(join(lab.project.folder, "user-data.yaml"), "utf8"));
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

  // cluster.integration.test.ts has the other edits that a plan refuses.
  test("cdktf deploy: is refused if it would delete running members", async () => {
    const before = instanceIds();
    await edit("members", 1);
    expect(await terminal.fails(DEPLOY)).toContain("Member etcd-1 is no longer in the definition");
    await edit("members", 3);
    expect(instanceIds(), "lost quorum").toEqual(before);
  });

  test("cdktf deploy: replaces no instance for a changed setting, and prints the roll that does", () =>
    runFaults(lab, {
      title: "a setting is changed",
      isChange: true,
      async run() {
        const before = instanceIds();
        await edit("etcd.settings.maxTxnOps", 256);
        // This changes a resource, so the check runs too.
        await terminal.succeeds("cdktf-etcd pki renew etcd-0");
        const output = await terminal.succeeds(DEPLOY);
        expect(output).not.toContain("changed outside of Terraform");
        expect(lastScreen(output)).toContain("cluster shop on AWS is healthy");
        const roll = printed(/cdktf-etcd roll[\w -]*/, lastScreen(output));
        expect(instanceIds()).toEqual(before);
        expect(await terminal.succeeds("cdktf-etcd verify --wait")).toContain(
          "outdated: etcd-0, etcd-1 and etcd-2; to apply the deployed changes, run `cdktf-etcd roll`",
        );
        expect(await endsHealthy(terminal, "shop", `${roll} --yes`)).not.toContain("outdated:");
        for (const machine of lab.machines)
          expect(await machine.run(["cat", "/etc/etcd/etcd.env"])).toContain("ETCD_MAX_TXN_OPS=256");
      },
    }));

  test("cluster: keeps all acknowledged writes after a power cut and a lost disk", () =>
    runFaults(lab, powerCut, replacedWithAnEmptyDisk));

  test("aws.cloudInit: does not run commands again after a reboot", async () => {
    for (const machine of lab.machines)
      await expect.poll(() => machine.run(["cat", "/opt/agent/runs"]), { timeout: HANG_MS }).toBe("ran");
  });

  test("restore: brings back a deleted key from the hourly backup", async () => {
    const etcdctl = (words: string): Promise<string> =>
      vi.waitFor(() => lab.machine("etcd-0").run(["bash", "-lec", `etcdctl ${words}`]), { timeout: HANG_MS });
    const { endpoints, tls, project } = lab;
    const load = new WriteLoad({ endpoints, tls, wrap: (words) => project.namespace.command(words, "/") });
    onTestFinished(() => load.stop());
    await load.acknowledgedAfter(0, 10);
    await etcdctl(`put ${MARKER.key} ${MARKER.value}`);
    const backup = await hourlyBackup(lab);
    await restoreMarker(terminal, etcdctl);
    await expectRestored(lab, load, backup);
  });

  test("cdktf deploy: fails if etcd is stopped on a member", async () => {
    await lab.machine("etcd-1").run(["systemctl", "stop", "etcd"]);
    await edit("aws.tags.team", "platform");
    const output = await terminal.fails(`CDKTF_ETCD_TIMEOUT=5s ${DEPLOY}`);
    expect(output).toContain("cluster shop on AWS is unhealthy");
    expect(output).toContain("aws ec2 get-console-output");
    await lab.machine("etcd-1").run(printed(/systemctl start etcd/, output).split(" "));
  });

  test("cdktf destroy: is refused, and deletes nothing", async () => {
    const before = await lab.project.readBack();
    const output = await terminal.fails(DESTROY);
    expect(output).toContain("prevent_destroy");
    expect(failureAdvice(output)).toContain("aws.preventDestroy protects the data volumes");
    // The members write to the bucket.
    expect({ ...(await lab.project.readBack()), buckets: [] }).toEqual({ ...before, buckets: [] });
  });

  test("cdktf destroy: leaves only the last snapshots after preventDestroy: false is deployed", async () => {
    await edit("aws.preventDestroy", false);
    await endsHealthy(terminal, "shop", DEPLOY);
    await terminal.succeeds(DESTROY);
    expect(existingResources(await lab.project.readBack())).toEqual({});
    const Filters = [{ Name: "tag:etcd-cluster", Values: ["shop"] }];
    const { Snapshots } = await lab.project.emulator.response("ec2", "describe_snapshots", { Filters });
    expect(Snapshots).toHaveLength(3);
  });
});
