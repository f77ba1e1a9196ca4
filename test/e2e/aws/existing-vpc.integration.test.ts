/**
 * An `EtcdCluster` in the user's own stack and VPC, from the packed tarball, with one booted member. An aspect tags
 * the whole stack. The tests share the cluster and run in order.
 */
import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { SHORT_CHECK, useOwnStack } from "../../support/aws/aws-project";
import { whileDenied } from "../../support/aws/deploy-policy";
import { ACCOUNT_ID } from "../../support/aws/emulator";
import { lastScreen, printed, UNATTENDED } from "../../support/aws/shared-steps";
import { taggingAspect } from "../../support/aws/tagging-aspect";
import { PROVIDER_VERSION } from "../../support/aws-provider";
import { labProblem } from "../../support/lab/image/requirements";
import { Lab } from "../../support/lab/lab";
import { labDefinition, REGION } from "../../support/lab/lab-definition";
import { Terminal } from "../../support/lab/terminal";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { prepareAccount, STATES } from "./support/existing-account";
import { planOf, type Plan } from "./support/plan";

const DEPLOY = `npx cdktf deploy ${UNATTENDED}`;
const KEY_FILE = "pki/demo/clients/operator.key";

let lab: Lab;
let terminal: Terminal;
let account: Awaited<ReturnType<typeof prepareAccount>>;

interface Edit {
  /** The construct's ID. */
  readonly id?: string;
  readonly aws?: object;
  /** Value of the aspect's tag. */
  readonly team?: string;
}

async function writeApp({ id = "etcd", aws, team = "platform" }: Edit): Promise<void> {
  const base = { ...labDefinition(lab.mirror), target: undefined };
  const defaults = { region: undefined, sessionManager: undefined };
  const props = { ...base, members: 1, auth: true, aws: { ...base.aws, ...defaults, ...account, ...aws } };
  await lab.project.write(
    "main.js",
    `const { AwsProvider } = require("@cdktf/provider-aws/lib/provider");
     const { App, Aspects, S3Backend, TerraformStack } = require("cdktf");
     const { EtcdCluster } = require("cdktf-etcd");
     const app = new App();
     const stack = new TerraformStack(app, "platform");
     new S3Backend(stack, { bucket: "${STATES}", key: "platform", encrypt: true, region: "${REGION}" });
     new AwsProvider(stack, "aws", { region: "${REGION}" });
     Aspects.of(stack).add((${taggingAspect.toString()})({ team: "${team}" }));
     new EtcdCluster(stack, "${id}", ${JSON.stringify(props)});
     app.synth();`,
  );
}

async function plan(edit: Edit, ...options: string[]): Promise<Plan> {
  await writeApp(edit);
  await terminal.succeeds("node main.js");
  return planOf(lab.project.terraform, lab.project.stackFolder, options);
}

describe.skipIf(labProblem() !== undefined)("own stack in an existing VPC", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  beforeAll(async () => {
    lab = await Lab.create();
    terminal = new Terminal(lab, "package");
    account = await prepareAccount(lab.project.emulator);
    await useOwnStack(lab.project);
    await writeApp({ aws: { clientAccess: { cidrs: ["10.9.0.0/16", "10.8.0.0/16"] } } });
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("cdktf synth: prints the command that upgrades a lock file with the version of the bindings", async () => {
    const folder = "cdktf.out/stacks/platform";
    const output = await terminal.succeeds("npx cdktf synth");
    const locked = 'provider "registry.terraform.io/hashicorp/aws" {\n  version = "6.25.0"\n}\n';
    await lab.project.write(`${folder}/.terraform.lock.hcl`, locked);
    expect(await terminal.fails(`terraform -chdir=${folder} init`)).toContain("6.25.0");
    expect(await terminal.succeeds(printed(/terraform -chdir=[^`]+/, output))).toContain(PROVIDER_VERSION);
  });

  test("verify: reports a first deploy that has failed before the upload of etcd", async () => {
    const pkiInit = printed(/^npx cdktf-etcd pki init.*/m, await readFile("docs/own-stack.md", "utf8"));
    await terminal.succeeds(pkiInit);
    const denied = { Action: "s3:PutBucketPolicy" };
    const { output } = await whileDenied(lab.project.emulator, denied, () => lab.project.shell(DEPLOY));
    expect(output).toContain("PutBucketPolicy");
    expect(output).toContain("a deploy from this machine cannot verify demo");
    expect(await terminal.fails("npx cdktf-etcd verify --stack cdktf.out/stacks/platform")).toMatch(
      /first deploy .* has not finished[^]*npx cdktf deploy platform/,
    );
  });

  test("cdktf deploy: continues in a new checkout, and names the ways out if the instance does not boot", async () => {
    await terminal.succeeds("rm -rf .cdktf-etcd cdktf.out");
    // Outside of the terminal, the lab starts no machine.
    const { code, output } = await lab.project.shell(DEPLOY, SHORT_CHECK);
    expect(code, output).toBe(1);
    expect(lastScreen(output)).toMatch(/not verified[^]*resources exist[^]*route[^]*postDeployCheck: false/);
  });

  test("cdktf deploy: repeats only the check, and prints the commands that apply auth and verify", async () => {
    await terminal.succeeds("rm -r .cdktf-etcd/tarballs");
    await lab.sync();
    const output = await terminal.succeeds(DEPLOY);
    expect(output).toContain("Resources: 1 added, 0 changed, 1 destroyed");
    expect(output).not.toContain("fetch-tarball");
    expect(lastScreen(output)).toContain("cluster demo on AWS is healthy");
    const roll = printed(/npx cdktf-etcd roll --stack [^`]+/, lastScreen(output));
    expect(await terminal.succeeds(`${roll} --yes`)).toContain("enabled authentication");
    await terminal.succeeds(printed(/npx cdktf-etcd verify --stack [\w./]+/, lastScreen(output)));
  });

  test("verify: advises etcdctl commands that run as printed in an own stack", async () => {
    const stack = "--stack cdktf.out/stacks/platform";
    const etcdctl = `npx cdktf-etcd etcdctl ${stack}`;
    const verify = `npx cdktf-etcd verify ${stack} --strict --checks full-access`;
    await terminal.succeeds(
      `${etcdctl} user add planted --no-password && ${etcdctl} user grant-role planted root`,
    );
    await terminal.succeeds(printed(/[^`]* revoke-role [^`]*/, await terminal.fails(verify)));
    await terminal.succeeds(verify);
  });

  test("cdktf deploy: creates only an S3 endpoint in the existing VPC", async () => {
    const { vpcs, subnets, vpcEndpoints, instances, internetGateways, roles, volumes } =
      await lab.project.readBack();
    expect([vpcs.length, subnets.length, internetGateways.length]).toEqual([1, 1, 0]);
    expect(vpcEndpoints).toMatchObject([{ type: "Gateway", vpcId: vpcs[0]?.id }]);
    expect(vpcEndpoints[0]?.routeTableIds).toHaveLength(1);
    expect(instances).toMatchObject([
      { privateIp: "10.9.1.10", availabilityZone: `${REGION}b`, placementGroup: null },
    ]);
    expect(volumes.map(({ tags }) => tags["team"])).toEqual(["platform", "platform"]);
    expect(roles).toMatchObject([{ path: "/platform/", permissionsBoundary: account.permissionsBoundary }]);
  });

  test("credentials of a member: only give access to the bucket from the VPC", async () => {
    const { emulator } = lab.project;
    const credentials = await emulator.roleCredentials(`etcd-demo-etcd-0-${REGION}`);
    const parameters = { Bucket: `etcd-demo-${ACCOUNT_ID}-${REGION}`, Prefix: "status/etcd-0/" };
    const request = { service: "s3", operation: "list_objects_v2", parameters, credentials };
    expect(await emulator.call({ ...request, fromVpc: true })).toMatchObject({ ok: true });
    expect(await emulator.call(request)).toMatchObject({ ok: false, code: "AccessDenied" });
  });

  test("cdktf deploy: verifies after it has deleted a resource, and fails until it has the operator's key", async () => {
    await writeApp({});
    const failed = await terminal.fails(`mv ${KEY_FILE} . && ${DEPLOY}`);
    expect(failed).toMatch(/10-8-0-0-16.*: Destruction complete[^]*cluster demo on AWS is not verified/);
    expect(lastScreen(failed)).toContain(KEY_FILE);

    const deploy = printed(
      /npx cdktf deploy --outputs-file [^`]*/,
      await readFile("examples/README.md", "utf8"),
    );
    const output = await terminal.succeeds(`mv operator.key ${KEY_FILE} && ${deploy} ${UNATTENDED}`);
    expect(output).toContain("Resources: 1 added, 0 changed, 1 destroyed");
    expect(await terminal.succeeds("npx cdktf-etcd connect --outputs-file FILE")).toContain("10.9.1.10");
  });

  test("plan: fails if the bucket gets a different key, and names the deployed one", async () => {
    const { kmsKeyId } = account.bucket;
    for (const bucket of [{ kmsKeyId: kmsKeyId.replace(/key\/.*/, "key/other") }, {}]) {
      const { errors } = await plan({ aws: { bucket } }, "-refresh=false");
      expect(errors).toEqual([expect.stringContaining(`  set aws.bucket.kmsKeyId: ${kmsKeyId}\n`)]);
    }
  });

  test("plan: fails if the construct is renamed, even if the aspect has a new tag", async () => {
    const { errors } = await plan({ id: "renamed", team: "other" }, "-refresh=false");
    expect(errors.join()).toContain("Member etcd-0 already has an instance");
    expect(errors.join()).not.toContain("different name");
  });

  test("plan: only restores a rule that was deleted in AWS, and repeats the check", async () => {
    const [group] = (await lab.project.readBack()).securityGroups.filter(({ name }) => name === "etcd-demo");
    const rule = group?.rules.find(({ direction, toPort }) => direction === "ingress" && toPort === 2380);
    const deleted = { GroupId: group?.id, SecurityGroupRuleIds: [rule?.id] };
    await lab.project.emulator.response("ec2", "revoke_security_group_ingress", deleted);
    const { actions } = await plan({});
    expect(actions.toSorted()).toEqual([
      expect.stringContaining("create aws_vpc_security_group_ingress_rule.etcd_security_group_peers"),
      expect.stringContaining("replace terraform_data.etcd_verify_endpoints"),
    ]);
  });
});
