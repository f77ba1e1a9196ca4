/**
 * An `EtcdCluster` in the user's own stack, on booted machines. The project has the packed tarball and no
 * `cluster.yaml`. The tests share one cluster and run in this order.
 */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { TIMEOUT_VARIABLE } from "../../../lib/terraform/deploy-variables";
import type { VerificationJson } from "../../../lib/verification/printers/json";
import { DEPLOY_OPTIONS, PARALLEL, useOwnStack } from "../../support/aws/aws-project";
import { boundaryArn } from "../../support/aws/deploy-policy";
import { lastScreen, printed } from "../../support/aws/shared-steps";
import type { CliResult } from "../../support/cli";
import { Lab } from "../../support/lab/lab";
import { labDefinition } from "../../support/lab/lab-definition";
import { userCommands } from "../../support/manual-users";
import { expectSuccess } from "../../support/succeeds";
import { HANG_MS, STEP_MS } from "../../support/timeouts";
import { created } from "./faults/changes";
import { alarmsOf, TOPIC } from "./support/alarms";
import {
  etcdctl,
  expectAlarms,
  expectNoLoss,
  IN_LAB,
  instanceIds,
  memberList,
  shareLab,
  startLoad,
  useDeployPolicy,
  WAIT,
} from "./support/shared-lab";

const NAMES = ["etcd-0", "etcd-1", "etcd-2"];
const FOLDER = "cdktf.out/stacks/platform";
const DEPLOY = ["npx cdktf deploy", ...DEPLOY_OPTIONS].join(" ");
const OTHER_RESOURCE = 'new (require("cdktf").DataResource)(stack, "other");';
const AGENT_FILE = { path: "/etc/agent.conf", content: "host=${HOSTNAME}\n" };

let lab: Lab;

/** Writes the user's app. @param more further statements for the stack */
async function writeApp(members = 3, more = ""): Promise<void> {
  const { name, etcd, aws } = labDefinition(lab.mirror);
  const props = {
    name,
    members,
    etcd,
    aws: { ...aws, region: undefined, alarms: { topicArn: TOPIC }, permissionsBoundary: boundaryArn() },
  };
  await lab.project.write(
    "main.js",
    `const { AwsProvider } = require("@cdktf/provider-aws/lib/provider");
     const { IamRole } = require("@cdktf/provider-aws/lib/iam-role");
     const { SecurityGroup } = require("@cdktf/provider-aws/lib/security-group");
     const { App, TerraformStack } = require("cdktf");
     const { EtcdCluster } = require("cdktf-etcd");
     const app = new App();
     const stack = new TerraformStack(app, "platform");
     new AwsProvider(stack, "aws", { region: "${aws?.region}" });
     const etcd = new EtcdCluster(stack, "etcd", ${JSON.stringify(props)});
     // With these, the deploy policy also covers the application's resources.
     const tags = { "etcd-cluster": "demo" };
     const role = { name: "etcd-demo-checkout", permissionsBoundary: "${boundaryArn()}" };
     etcd.allowFrom(new SecurityGroup(stack, "application", { vpcId: etcd.vpcId, tags }));
     etcd.allowFrom("${lab.cluster.aws.network.cidr}");
     const Statement = [{ Effect: "Allow", Principal: { Service: "ec2.amazonaws.com" }, Action: "sts:AssumeRole" }];
     const assumeRolePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
     etcd.grantClient("checkout", new IamRole(stack, "checkout", { ...role, assumeRolePolicy }));
     etcd.addCloudInit({ write_files: [${JSON.stringify(AGENT_FILE)}] });
     ${more}
     app.synth();`,
  );
}

async function shell(line: string): Promise<CliResult> {
  const env = { ...PARALLEL, [TIMEOUT_VARIABLE]: `${HANG_MS / 1000}s` };
  const result = await lab.syncDuring(lab.project.start(["/bin/sh", "-c", line], env).result);
  console.log(`$ ${line}\n${lastScreen(result.output)}`);
  return result;
}

const run = (line: string): Promise<CliResult> =>
  expectSuccess(shell(line), (output) => `$ ${line}\n${output}`);

/** Without `npx`, which takes a second. */
const cli = (words: string): string => `node_modules/.bin/cdktf-etcd ${words} --stack ${FOLDER}`;
const colour = async (): Promise<string> =>
  (await run(`${cli("etcdctl")} get /app/colour --print-value-only`)).stdout.trim();

describe("own stack", IN_LAB, () => {
  shareLab(() => lab);
  beforeAll(async () => {
    lab = await Lab.create();
    await useDeployPolicy(lab);
    await useOwnStack(lab.project);
    await writeApp();
  }, STEP_MS);

  test("cdktf deploy: after a failed first check, names roll, which enables authentication", async () => {
    await run(`npx cdktf synth && npx cdktf-etcd pki init --stack ${FOLDER}`);
    await run("mv pki/demo/clients/operator.key .");
    expect((await shell(DEPLOY)).output).toContain("only the check is missing");
    await run("mv operator.key pki/demo/clients");
    const isOpen = async () => (await shell(cli("verify --wait"))).output;
    await expect.poll(isOpen, WAIT).toContain("authentication is not enabled");

    const refused = await shell(DEPLOY);
    expect(refused).toMatchObject({
      code: 1,
      output: expect.stringContaining("will be locked out: checkout"),
    });
    const rolled = await run(`${printed(/npx cdktf-etcd roll --stack [^`]+/, refused.output)} --yes`);
    expect(rolled.output).toContain("enabled authentication");

    const deployed = await run(DEPLOY);
    expect(lastScreen(deployed.output)).toContain("cluster demo on AWS is healthy");
    await run(printed(/npx cdktf-etcd verify --stack [\w./]+/, deployed.output));
  });

  test("grantClient: the application can use its keys once it has a user, in a stack without clients", async () => {
    const put = (key: string): string => `${cli("etcdctl")} --client checkout put ${key} 1`;
    expect((await shell(put("/checkout/a"))).output).toContain("permission denied");
    for (const words of userCommands("checkout", { readWrite: ["/checkout/"] })) {
      await run(`${cli("etcdctl")} ${words.join(" ")}`);
    }
    await run(put("/checkout/a"));
    expect((await shell(put("/other/a"))).output).toContain("permission denied");
  });

  test("addCloudInit: the file is on every machine, and in the user data that `render` prints", async () => {
    expect(lab.machines).toHaveLength(3);
    for (const machine of lab.machines)
      expect(await machine.run(["cat", AGENT_FILE.path])).toBe(AGENT_FILE.content.trim());
    const userData = await lab.machine("etcd-0").run(["cat", "/var/lib/cloud/instance/user-data.txt"]);
    expect((await run(cli("render etcd-0"))).stdout).toBe(`${userData}\n`);
  });

  test("verify: checks the backup of `backup take`", async () => {
    await etcdctl(lab, "put /app/colour green");
    await run(cli("backup take"));
    const { checks } = JSON.parse((await run(cli("verify --output json"))).stdout) as VerificationJson;
    const outcomes = checks.find(({ id }) => id === "snapshot-age")?.results.map(({ outcome }) => outcome);
    expect(outcomes).toContain("passed");
  });

  test("restore: brings back the backup, and prints the command that undoes it", async () => {
    await run(`${cli("etcdctl")} put /app/colour red`);
    const restored = await run(cli("restore --yes"));
    expect(await colour(), "lost write").toBe("green");
    await run(`${printed(/npx cdktf-etcd restore .*--from before-restore_.*/, restored.output)} --yes`);
    expect(await colour(), "lost write").toBe("red");
  });

  test("restored cluster: a member without data rejoins it, with its own user", async () => {
    const load = await startLoad(lab);
    const before = await etcdctl(lab, "member list");
    await lab.replace("etcd-1", { disk: "empty" });
    await expect.poll(() => etcdctl(lab, "member list"), WAIT).not.toBe(before);
    await expect.poll(() => memberList(lab), WAIT).toEqual(NAMES);
    await expectNoLoss(lab, load);
  });

  test("status, defrag, grant and connect: find the cluster", async () => {
    await run([cli("status"), cli("defrag"), cli("grant checkout")].join(" && "));
    const { stdout } = await run(cli("connect --client checkout"));
    expect(stdout).toContain(lab.endpoints.join(","));
  });

  test("status: asks Terraform for the state of a workspace, even in a new checkout", async () => {
    await run(`rm -r ${FOLDER}/.terraform && TF_WORKSPACE=default ${cli("status")}`);
  });

  test("docs/recovery.md: finds the four resources of a member", async () => {
    const page = await readFile(join(__dirname, "../../../docs/recovery.md"), "utf8");
    const lines = page.match(/^(stack=\S+platform |pattern=|terraform \S+ state list ).*/gm) ?? [];
    expect((await run(lines.join("\n"))).stdout.match(/^aws_\w+\./gm)).toHaveLength(4);
  });

  test("pki rotate-ca: applies no change of the stack outside the cluster", async () => {
    await writeApp(3, OTHER_RESOURCE);
    const { code, output } = await shell(`node main.js && ${cli("pki rotate-ca --yes")}`);
    expect(output).toMatch(/does not define: terraform_data\.other\n.*`npx cdktf deploy`/);
    expect(code).not.toBe(0);
    expect(existsSync(join(lab.project.folder, "pki/demo/new-cas.crt"))).toBe(false);
  });

  test("cdktf deploy and roll: change 3 → 5 → 3 members; one that leaves has lost its instance", async () => {
    const load = await startLoad(lab);
    const before = instanceIds(lab);
    await writeApp(5, OTHER_RESOURCE);
    await run(`node main.js && ${cli("pki init")}`);
    const deployed = await run(DEPLOY);
    expect(deployed.output).not.toContain("Outdated:");
    expect(deployed.output).toContain("cdktf-etcd roll");
    await run(cli("roll --yes"));
    expect(await memberList(lab)).toEqual([...NAMES, "etcd-3", "etcd-4"]);

    await writeApp(3, OTHER_RESOURCE);
    const InstanceIds = [lab.machine("etcd-4").instanceId];
    await lab.project.emulator.response("ec2", "terminate_instances", { InstanceIds });
    await lab.sync();
    expect((await run(`node main.js && ${cli("roll --yes")}`)).output).toContain("removed etcd-3 and etcd-4");
    expect(lab.machines.map(({ isOn }) => isOn)).toEqual([true, true, true, false]);
    expect(await memberList(lab)).toEqual(NAMES);
    expect((await run(DEPLOY)).output).toContain("cluster demo on AWS is healthy");
    expect(instanceIds(lab)).toEqual(before);
    await expectNoLoss(lab, load);
    await expectAlarms(lab);
    expect(await alarmsOf(lab.project.emulator)).toHaveProperty(["etcd-demo/backup"]);
  });

  test("pki rotate-ca: does not finish a step if the machines are unreachable", async () => {
    const before = instanceIds(lab);
    for (const name of NAMES) await lab.network.pullCable(name);
    const { code, output } = await shell(cli("pki rotate-ca --yes --timeout 5s"));
    await lab.undoFaults();
    expect(code, output).not.toBe(0);
    // Terraform's part does not need the members.
    expect(output).toMatch(/aws_s3_object\S+: Modifications complete/);
    expect(output).not.toMatch(/nothing was changed|of 3 is done/i);
    expect(instanceIds(lab)).toEqual(before);
  });

  // Like an application, the write load gets the new certificates between the steps.
  test.each([1, 2, 3])("pki rotate-ca: step %i replaces each instance, and loses no write", async (step) => {
    const load = await startLoad(lab);
    const { output } = await run(cli("pki rotate-ca --yes"));
    expect(output).toContain(`step ${step} of 3 is done`);
    expect(created(output)).toHaveLength(3);
    await expectNoLoss(lab, load);
  });
});
