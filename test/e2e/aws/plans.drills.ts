/** Errors that plans report before anything is created on AWS. */
import { chmod, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { existsSync } from "node:fs";
import { defineCluster } from "../../../lib/cluster/define";
import type { ClusterDefinition } from "../../../lib/cluster/definition";
import { pkiLayout } from "../../../lib/cluster/pki-layout";
import { ensurePki } from "../../../lib/pki/issue";
import { failureAdvice } from "../../../lib/terraform/failure-advice";
import { AwsProject, DEPLOY_OPTIONS } from "../../support/aws/aws-project";
import { existingResources } from "../../support/aws/aws-state";
import { terraformBinary } from "../../support/terraform";
import { HANG_MS } from "../../support/timeouts";
import { planOf, type Plan } from "./support/plan";

const REGION = "eu-central-1";

const DEFINITION = {
  name: "demo",
  target: "aws",
  etcd: {
    release: "3.6.17",
    sha256: { amd64: "91e442db33b5ee9adc1f34cdfe43254184fc14d84ee7d13e7c61507e7d3fc055" },
    downloadBaseUrl: "http://127.0.0.1",
  },
  aws: { region: REGION, instanceType: "m7i.large", dns: { domain: "etcd.example.internal" } },
} satisfies ClusterDefinition;

let project: AwsProject;
beforeAll(async () => {
  project = await AwsProject.create({ definition: JSON.stringify(DEFINITION), region: REGION });
  await project.synth();
}, HANG_MS);
afterAll(() => project?.dispose(), HANG_MS);

async function plan(...options: readonly string[]): Promise<Plan> {
  return planOf(project.terraform, await project.synth(), options);
}

const define = (aws: object, more: object = {}): Promise<void> =>
  project.write("cluster.yaml", JSON.stringify({ name: "demo", target: "aws", tls: false, aws, ...more }));

describe("plan", { timeout: HANG_MS }, () => {
  const { server, peer } = pkiLayout({ name: "demo", target: "aws" });
  const file = (path: string): string => join(project.folder, path);

  test("up --dry-run: shows the plan in a new folder, and creates neither certificates nor resources", async () => {
    const { code, output } = await project.run(["up", "--dry-run"]);
    expect(code, output).toBe(0);
    expect(output).toMatch(/would create 12 certificates in pki\/demo[^]*Plan: \d+ to add/);
    expect(existsSync(file("pki"))).toBe(false);
    expect(existingResources(await project.readBack())).toEqual({});
  });

  test("reports all problems with the certificates", async () => {
    const longAgo = new Date(Date.now() - 2000 * 24 * 60 * 60 * 1000);
    const cluster = defineCluster({ ...DEFINITION, target: "aws" });
    await ensurePki(cluster, { projectDir: project.folder, now: longAgo });
    await chmod(file(server("etcd-1").keyFile), 0o644);
    await rm(file(server("etcd-2").certFile));
    await rm(file(peer("etcd-2").keyFile));
    const errors = (await plan()).errors.join("\n");
    await rm(file("pki"), { recursive: true });
    expect(errors).toContain(`Certificates of demo not found:\n  ${server("etcd-2").certFile}\n\n`);
    expect(errors).toContain(
      `has to upload private keys that cdktf synth did not find:\n  ${peer("etcd-2").keyFile}\n\n`,
    );
    expect(errors).toContain(`  ${server("etcd-0").certFile} expired on`);
    expect(errors).toContain("    run cdktf-etcd pki init\n");
    expect(errors).toContain(`    run chmod 600 ${server("etcd-1").keyFile}`);
  });

  test("up and cdktf deploy: refuse the folder in pki/ of a different region, and their advice works", async () => {
    const write = (edit: object) => project.write("cluster.yaml", JSON.stringify({ ...DEFINITION, ...edit }));
    await write({ aws: { ...DEFINITION.aws, region: "eu-west-1" } });
    await project.run(["pki", "init"]);
    await write({});

    let advice = "";
    for (const deploy of [
      () => project.shell(`npx cdktf deploy ${DEPLOY_OPTIONS.join(" ")}`),
      () => project.deploy(),
    ]) {
      const { code, output } = await deploy();
      expect(code, output).not.toBe(0);
      expect(output).toContain("pki/demo has the CAs and private keys of a different");
      advice = /echo '.*/.exec(output)?.[0] ?? expect.fail(output);
    }
    expect(existingResources(await project.readBack())).toEqual({});

    await write({ name: "other" });
    expect((await project.run(["up", "--dry-run"])).code).toBe(0);
    await rm(file("cdktf.out/stacks/other-aws"), { recursive: true });

    await write({});
    await project.shell(advice);
    const { errors } = await plan();
    await rm(file("pki"), { recursive: true });
    expect(errors).toEqual([]);
  });

  test("fails if IAM would reject the default tags of the provider", async () => {
    const tags = { TF_AWS_DEFAULT_TAGS_name: "etcd", TF_AWS_DEFAULT_TAGS_owner: "a & b" };
    const command = `${terraformBinary()} -chdir=cdktf.out/stacks/demo-aws plan -input=false -no-color`;
    const { code, output } = await project.shell(command, tags);
    expect(code, output).toBe(1);
    const text = output.replaceAll(/\s+/g, " ");
    expect(text).toContain("These tags differ only in case, which IAM does not accept: Name, name.");
    expect(text).toContain("IAM does not accept the default_tags owner of the AWS provider.");
  });

  // The advice depends on the error messages of the provider and AWS.
  test.each<[string, (project: AwsProject) => Promise<NodeJS.ProcessEnv>, RegExp]>([
    [
      "no credentials",
      () => Promise.resolve({ AWS_ACCESS_KEY_ID: "", AWS_SECRET_ACCESS_KEY: "" }),
      /^no AWS credentials found/,
    ],
    [
      "unknown credentials",
      () => Promise.resolve({ AWS_SESSION_TOKEN: "never issued" }),
      /^AWS rejected the credentials/,
    ],
    [
      "missing permissions",
      async ({ emulator }) => {
        await emulator.response("iam", "create_role", { RoleName: "reader", AssumeRolePolicyDocument: "{}" });
        const { accessKeyId, secretAccessKey, sessionToken } = await emulator.roleCredentials("reader");
        return {
          AWS_ACCESS_KEY_ID: accessKeyId,
          AWS_SECRET_ACCESS_KEY: secretAccessKey,
          AWS_SESSION_TOKEN: sessionToken,
        };
      },
      /^the AWS credentials do not have the permission/,
    ],
  ])("fails with advice for %s", async (_what, credentials, advice) => {
    const command = `${terraformBinary()} -chdir=cdktf.out/stacks/demo-aws plan -input=false -no-color`;
    const { code, output } = await project.shell(command, await credentials(project));
    expect(code, output).toBe(1);
    expect(failureAdvice(output), output).toMatch(advice);
  });

  test("fails if the account lacks an availability zone, or a zone lacks the instance type", async () => {
    const region = "us-west-1";
    await define({ region, instanceType: "p5en.48xlarge" });
    const errors = (await plan()).errors.join("\n");
    expect(errors).toContain("EC2 does not offer p5en.48xlarge in us-west-1a. Set another aws.instanceType.");
    expect(errors).toContain("This account has no availability zone us-west-1c. Set aws.network.subnets,");
    const zones = /The zones are (.*)\./.exec(errors)?.[1]?.split(", ") ?? [];
    const subnets = zones.map((availabilityZone, index) => ({
      availabilityZone,
      cidr: `10.40.${index}.0/24`,
    }));
    await define({ region, network: { subnets } });
    expect((await plan()).errors).toEqual([]);
  });

  test("instance type: needs memory, Nitro and the architecture, even in a plan for one instance", async () => {
    await define({ region: REGION, instanceType: "t2.nano", architecture: "arm64" }, { members: 1 });
    const errors = (await plan("-target=aws_instance.etcd-0_instance", "-refresh=false")).errors.join("\n");
    expect(errors).toContain("t2.nano has 0.5GiB of memory, less than the quota of 2GiB.");
    expect(errors).toContain("t2.nano is not Nitro-based");
    expect(errors).toContain("t2.nano does not support arm64.");
  });

  test("instance type: must exist in the region", async () => {
    await define({ region: "us-west-1", instanceType: "a1.large" }, { members: 1 });
    expect((await plan()).errors.join()).toContain("instance types do not exist: [a1.large]");
  });

  test("instance type: can be bare metal", async () => {
    await define({ region: REGION, instanceType: "m7g.metal" }, { members: 1 });
    expect((await plan()).errors).toEqual([]);
  });

  test("fails if an existing subnet is not in the availability zone given in the definition", async () => {
    const { emulator } = project;
    expect(existingResources(await project.readBack())).toMatchObject({ roles: [{ name: "reader" }] });
    const { Vpc } = await emulator.response("ec2", "create_vpc", { CidrBlock: "10.9.0.0/16" });
    const { VpcId: vpcId } = Vpc as { VpcId: string };
    const cidr = "10.9.1.0/24";
    const place = { VpcId: vpcId, CidrBlock: cidr, AvailabilityZone: `${REGION}b` };
    const { Subnet } = await emulator.response("ec2", "create_subnet", place);
    const { SubnetId: id } = Subnet as { SubnetId: string };
    const network = { vpcId, subnets: [{ id, cidr, availabilityZone: `${REGION}a` }] };
    const aws = { region: REGION, clientAccess: { cidrs: ["10.9.0.0/16"] }, network };
    await project.write(
      "cluster.yaml",
      JSON.stringify({ name: "demo", target: "aws", tls: false, members: 1, aws }),
    );
    const { errors } = await plan();
    expect(errors.join()).toContain(
      `Subnet ${id} has the availabilityZone ${REGION}b, but the definition has`,
    );
    expect(errors.join()).toContain("Fix availabilityZone or id in aws.network.subnets");
  });
});
