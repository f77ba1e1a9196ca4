/**
 * When the role of `grantClient` can download its key, and what our commands do with the resources that wait for the
 * check. The tests share one member in the user's own stack, and run in this order.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { useOwnStack } from "../../support/aws/aws-project";
import { ACCOUNT_ID } from "../../support/aws/emulator";
import { DEPLOY, UNATTENDED } from "../../support/aws/shared-steps";
import { Lab } from "../../support/lab/lab";
import { labDefinition, REGION } from "../../support/lab/lab-definition";
import { Terminal } from "../../support/lab/terminal";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { planOf } from "./support/plan";
import { etcdctl, IN_LAB, instanceIds } from "./support/shared-lab";

const FOLDER = "cdktf.out/stacks/platform";
const KEY_FILE = "pki/demo/clients/operator.key";
const HEALTHY = "cluster demo on AWS is healthy";

let lab: Lab;
let terminal: Terminal;

const cli = (words: string): Promise<string> =>
  terminal.succeeds(`npx cdktf-etcd ${words} --stack ${FOLDER}`);

/**
 * Synthesizes a stack with these clients, and with a resource of the user that waits for the policy of `checkout`.
 *
 * @param more further statements for the stack
 */
async function synth(clients: readonly string[], more = ""): Promise<void> {
  const { name, etcd, aws } = labDefinition(lab.mirror);
  const props = { name, members: 1, etcd, aws: { ...aws, region: undefined, preventDestroy: false } };
  await lab.project.write(
    "main.js",
    `const { AwsProvider } = require("@cdktf/provider-aws/lib/provider");
     const { IamRole } = require("@cdktf/provider-aws/lib/iam-role");
     const { App, DataResource, TerraformStack } = require("cdktf");
     const { EtcdCluster } = require("cdktf-etcd");
     const app = new App();
     const stack = new TerraformStack(app, "platform");
     new AwsProvider(stack, "aws", { region: "${REGION}" });
     const etcd = new EtcdCluster(stack, "etcd", ${JSON.stringify(props)});
     const Statement = [{ Effect: "Allow", Principal: { Service: "ec2.amazonaws.com" }, Action: "sts:AssumeRole" }];
     const assumeRolePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
     for (const name of ["checkout", "search"]) new IamRole(stack, name, { name, assumeRolePolicy });
     for (const name of ${JSON.stringify(clients)}) etcd.grantClient(name, stack.node.findChild(name));
     const policy = etcd.node.findChild("client_checkout").node.findChild("role_policy");
     new DataResource(stack, "application", { dependsOn: [policy] });
     ${more}
     app.synth();`,
  );
  await terminal.succeeds("node main.js");
}

async function canDownloadKey(client: string): Promise<boolean> {
  const { emulator } = lab.project;
  const credentials = await emulator.roleCredentials(client);
  const parameters = { Bucket: `etcd-demo-${ACCOUNT_ID}-${REGION}`, Key: `clients/${client}/client.key` };
  const request = { service: "s3", operation: "head_object", parameters, credentials, fromVpc: true };
  return (await emulator.call(request)).ok;
}

const pending = async (): Promise<readonly string[]> =>
  (await planOf(lab.project.terraform, lab.project.stackFolder)).actions.toSorted();

async function expectStillWaiting(): Promise<void> {
  expect(await canDownloadKey("checkout")).toBe(false);
  expect(await pending()).toEqual([
    expect.stringContaining("create aws_iam_role_policy.etcd_client_checkout"),
    "create terraform_data.application",
    expect.stringContaining("replace terraform_data.etcd_verify_endpoints"),
  ]);
}

describe("grantClient", IN_LAB, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await Lab.create();
    terminal = new Terminal(lab, "package");
    await useOwnStack(lab.project);
    await synth(["checkout"]);
    await cli("pki init");
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("cdktf deploy: does not let the role download its key if the check fails", async () => {
    expect(await terminal.fails(`mv ${KEY_FILE} . && ${DEPLOY}`)).toContain("only the check is missing");
    await terminal.succeeds(`mv operator.key ${KEY_FILE} && node main.js`);
    await expectStillWaiting();
  });

  test("roll: enables authentication, and leaves the check and what waits for it to the deploy", async () => {
    await etcdctl(lab, "endpoint health");
    const output = await cli("roll --yes");
    expect(output).toContain("enabled authentication");
    expect(output).toMatch(/left for the next `npx cdktf deploy`: .*terraform_data.application/);
    await expectStillWaiting();
  });

  test("pki rotate-ca: replaces the instance, saves its ID, and creates nothing that waits", async () => {
    const before = instanceIds(lab);
    expect(await cli("pki rotate-ca --yes --allow-downtime")).toContain("step 1 of 3 is done");
    expect(instanceIds(lab)).not.toEqual(before);
    expect(await terminal.succeeds(`terraform -chdir=${FOLDER} output -json`)).toContain(instanceIds(lab)[0]);
    await expectStillWaiting();
  });

  test("restore: recreates a lost instance, and creates nothing that waits", async () => {
    await cli("backup take");
    await lab.project.emulator.response("ec2", "terminate_instances", { InstanceIds: instanceIds(lab) });
    await lab.sync();
    expect(await cli("restore --yes --without-undo")).toContain(HEALTHY);
    await expectStillWaiting();
  });

  test("cdktf deploy: runs the check, then lets the role download its key, and leaves no difference", async () => {
    const output = await terminal.succeeds(DEPLOY);
    expect(output).toMatch(new RegExp(`${HEALTHY}[^]*client_checkout_role_policy\\S+.*: Creating`));
    expect(await canDownloadKey("checkout")).toBe(true);
    expect(await pending()).toEqual([]);
  });

  test("a later client: gets its key from the deploy, and not from pki rotate-ca", async () => {
    await synth(["checkout", "search"]);
    await cli("pki init");
    await synth(["checkout", "search"]);
    expect(await cli("pki rotate-ca --yes --allow-downtime")).toContain("step 2 of 3 is done");
    expect([await canDownloadKey("checkout"), await canDownloadKey("search")]).toEqual([true, false]);

    const output = await terminal.succeeds(DEPLOY);
    expect(output).toMatch(new RegExp(`${HEALTHY}[^]*client_search_role_policy\\S+.*: Creating`));
    expect(output).not.toMatch(/client_checkout_role_policy\S+.*: (Destroying|Modifying)/);
    expect(await canDownloadKey("search")).toBe(true);
  });

  test("a policy from before it waited: is kept, and leaves no difference", async () => {
    // The check then depends on the policy, as it did in earlier commits.
    await synth(["checkout", "search"], "policy.dependsOn = undefined;");
    await terminal.succeeds(DEPLOY);
    await synth(["checkout", "search"]);
    expect(await pending()).toEqual([]);
  });

  test("a removed client: loses its key even if the check fails, and the others keep theirs", async () => {
    await synth(["checkout"]);
    await terminal.fails(`mv ${KEY_FILE} . && ${DEPLOY}`);
    await terminal.succeeds(`mv operator.key ${KEY_FILE} && node main.js`);
    expect([await canDownloadKey("checkout"), await canDownloadKey("search")]).toEqual([true, false]);
  });

  test("cdktf destroy: deletes the policy and the failed check", async () => {
    expect(await terminal.succeeds(`npx cdktf destroy ${UNATTENDED}`)).toContain("Destroy complete");
  });
});
