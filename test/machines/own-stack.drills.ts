/**
 * An `EtcdCluster` in the user's own stack, on booted machines. The project has the packed tarball and no
 * `cluster.yaml`. The tests share one cluster and run in this order.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { SettingsInput } from "../../lib/cluster/settings";
import { TIMEOUT_VARIABLE } from "../../lib/terraform/deploy-variables";
import type { VerificationJson } from "../../lib/verification/printers/json";
import { DEPLOY_OPTIONS, PARALLEL } from "../aws/support/aws-project";
import { installPackage } from "../support/built-package";
import type { CliResult } from "../support/cli";
import { stopAfterFailure } from "../support/stop-after-failure";
import { HANG_MS } from "./hypervisor/machine";
import { labProblem } from "./image/requirements";
import { Lab } from "./lab/lab";
import { labDefinition } from "./lab/lab-definition";

const STEP_MS = 1_800_000;
const SCREEN_LINES = 50;
const FOLDER = "cdktf.out/stacks/platform";
const DEPLOY = ["npx cdktf deploy", ...DEPLOY_OPTIONS].join(" ");
const AGENT_FILE = { path: "/etc/agent.conf", content: "host=${HOSTNAME}\n" };

let lab: Lab;

/** Writes the user's app. @param more further statements for the stack */
async function writeApp(settings: SettingsInput = {}, more = ""): Promise<void> {
  const { name, etcd, aws } = labDefinition(lab.mirror);
  const props = { name, auth: true, etcd: { ...etcd, settings }, aws: { ...aws, region: undefined } };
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
     etcd.allowFrom(new SecurityGroup(stack, "application", { vpcId: etcd.vpcId }));
     etcd.allowFrom("${lab.cluster.aws.network.cidr}");
     const Statement = [{ Effect: "Allow", Principal: { Service: "ec2.amazonaws.com" }, Action: "sts:AssumeRole" }];
     const assumeRolePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
     etcd.grantClient("checkout", new IamRole(stack, "checkout", { assumeRolePolicy }));
     etcd.addCloudInit({ write_files: [${JSON.stringify(AGENT_FILE)}] });
     ${more}
     app.synth();`,
  );
}

function shell(line: string): Promise<CliResult> {
  const env = { ...PARALLEL, [TIMEOUT_VARIABLE]: `${HANG_MS / 1000}s` };
  return lab.syncDuring(lab.project.start(["/bin/sh", "-c", line], env).result);
}

async function succeeds(line: string): Promise<CliResult> {
  const result = await shell(line);
  expect(result.code, `$ ${line}\n${result.output}`).toBe(0);
  return result;
}

/** Without `npx`, which takes a second. */
const cli = (words: string): string => `node_modules/.bin/cdktf-etcd ${words} --stack ${FOLDER}`;
const colour = async (): Promise<string> =>
  (await succeeds(cli("etcdctl get /app/colour --print-value-only"))).stdout.trim();

/** The command in a text, without Terraform's frame. */
const printed = (command: RegExp, { output }: CliResult): string =>
  command.exec(output)?.[0].trim() ?? expect.fail(`${command} not found in:\n${output}`);

describe.skipIf(labProblem() !== undefined)("own stack", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  beforeAll(async () => {
    lab = await Lab.create();
    await rm(join(lab.project.folder, "cluster.yaml"));
    await installPackage(lab.project.folder);
    const project = {
      language: "typescript",
      app: "node main.js",
      projectId: "p",
      sendCrashReports: "false",
    };
    await lab.project.write("cdktf.json", JSON.stringify(project));
    await writeApp();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("cdktf deploy: ends with the verdict and the commands that apply auth and verify", async () => {
    await succeeds(`npx cdktf synth && npx cdktf-etcd pki init --stack ${FOLDER}`);
    const deployed = await succeeds(DEPLOY);
    const lastScreen = deployed.output.trim().split("\n").slice(-SCREEN_LINES).join("\n");
    expect(lastScreen).toContain("cluster demo is healthy");
    const verify = printed(/npx cdktf-etcd verify --stack [\w./]+/, deployed);
    expect((await shell(verify)).output).toContain("authentication is not enabled");
    const rolled = await succeeds(`${printed(/npx cdktf-etcd roll --stack [^`]+/, deployed)} --yes`);
    expect(rolled.output).toContain("enabled authentication");
    await succeeds(verify);
  });

  test("cdktf deploy: replaces no instance after a changed setting, and advises the command that does", async () => {
    await succeeds(cli("etcdctl put /app/colour green"));
    await writeApp({ maxTxnOps: 256 });
    const deployed = await succeeds(DEPLOY);
    await succeeds(`${printed(/npx cdktf-etcd roll --stack [\w./]+/, deployed)} --yes`);
    for (const machine of lab.machines)
      expect(await machine.run(["cat", "/etc/etcd/etcd.env"])).toContain("ETCD_MAX_TXN_OPS=256");
    expect(lab.unsafeStops).toEqual([]);
    expect(await colour(), "lost write").toBe("green");
  });

  test("addCloudInit: the file is on every machine, and in the user data that `render` prints", async () => {
    expect(lab.machines).toHaveLength(3);
    for (const machine of lab.machines)
      expect(await machine.run(["cat", AGENT_FILE.path])).toBe(AGENT_FILE.content.trim());
    const userData = await lab.machine("etcd-0").run(["cat", "/var/lib/cloud/instance/user-data.txt"]);
    expect((await succeeds(cli("render etcd-0"))).stdout).toBe(`${userData}\n`);
  });

  test("verify: checks the backup of `backup take`", async () => {
    await succeeds(cli("backup take"));
    const { checks } = JSON.parse((await succeeds(cli("verify --output json"))).stdout) as VerificationJson;
    const outcomes = checks.find(({ id }) => id === "snapshot-age")?.results.map(({ outcome }) => outcome);
    expect(outcomes).toContain("passed");
  });

  test("restore: brings back the backup, and prints the command that undoes it", async () => {
    await succeeds(cli("etcdctl put /app/colour red"));
    const restored = await succeeds(cli("restore --yes"));
    expect(await colour(), "lost write").toBe("green");
    await succeeds(`${printed(/npx cdktf-etcd restore .*/, restored)} --yes`);
    expect(await colour(), "lost write").toBe("red");
  });

  test("status, defrag, grant and connect: find the cluster", async () => {
    await succeeds([cli("status"), cli("defrag"), cli("grant checkout --prefix /app/ --read")].join(" && "));
    const { stdout } = await succeeds(cli("connect --client checkout"));
    expect(stdout).toContain(lab.endpoints.join(","));
  });

  test("status: asks Terraform for the state of a workspace, even in a new checkout", async () => {
    await succeeds(`rm -r ${FOLDER}/.terraform && TF_WORKSPACE=default ${cli("status")}`);
  });

  test("pki rotate-ca: applies no change of the stack outside the cluster", async () => {
    await writeApp({ maxTxnOps: 256 }, 'new (require("cdktf").DataResource)(stack, "other");');
    const { code, output } = await shell(`node main.js && ${cli("pki rotate-ca --yes")}`);
    expect(output).toMatch(/does not define: terraform_data\.other\n.*`npx cdktf deploy`/);
    expect(code).not.toBe(0);
    expect(existsSync(join(lab.project.folder, "pki/demo/new-cas.crt"))).toBe(false);
  });

  test("pki rotate-ca: replaces the CAs in three steps, after that deploy", async () => {
    await succeeds(DEPLOY);
    for (const step of [1, 2, 3])
      expect((await succeeds(cli("pki rotate-ca --yes"))).stdout).toContain(`step ${step} of 3 is done`);
    expect(lab.unsafeStops).toEqual([]);
    expect(await colour(), "lost write").toBe("red");
  });
});
