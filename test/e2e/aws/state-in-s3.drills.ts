/** `up` for a `cluster.yaml` with an existing VPC and Terraform's state in S3. No instance boots. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { Vpc } from "@cdktf/provider-aws/lib/vpc";
import { App, Aspects, LocalBackend, TerraformStack, TerraformVariable } from "cdktf";
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { EtcdCluster } from "../../../lib";
import { failureAdvice } from "../../../lib/terraform/failure-advice";
import { AwsProject } from "../../support/aws/aws-project";
import {
  boundaryArn,
  deployPolicy,
  enforceDeployPolicy,
  stateStatement,
  UNTESTED_STATEMENTS,
} from "../../support/aws/deploy-policy";
import { releaseMirror, type ReleaseMirror } from "../../support/aws/release-mirror";
import { taggingAspect } from "../../support/aws/tagging-aspect";
import { CLI } from "../../support/cli";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS } from "../../support/timeouts";
import { prepareAccount, STATES } from "./support/existing-account";
import { planOf } from "./support/plan";

const REGION = "eu-central-1";
const KEY = "cdktf-etcd/team-aws.tfstate";

let project: AwsProject;
let mirror: ReleaseMirror;
beforeAll(async () => {
  project = await AwsProject.create({ definition: "", region: REGION });
  await enforceDeployPolicy(project.emulator, "team", await reducedPolicy());
  mirror = await releaseMirror(project.namespace);
  await project.write("cluster.yaml", JSON.stringify(definition(await prepareAccount(project.emulator))));
}, HANG_MS);
afterAll(async () => {
  await project?.dispose();
  await mirror?.remove();
}, HANG_MS);

/** The deploy policy, edited for this definition as docs/aws-permissions.md describes. */
async function reducedPolicy(): Promise<object> {
  const others = [
    "NewVpc",
    "TagDefaultGroup",
    "CreateKey",
    "DeleteAlias",
    "PrivateDns",
    "Dns",
    "Alarms",
    "RebootRole",
  ];
  const { Version, Statement } = await deployPolicy("team", [...others, ...UNTESTED_STATEMENTS]);
  return { Version, Statement: [...Statement, await stateStatement("team", STATES)] };
}

function definition(account: object) {
  const { release, architecture, sha256, server } = mirror;
  return {
    name: "team",
    target: "aws",
    members: 1,
    tls: false,
    postDeployCheck: false,
    etcd: { release, sha256: { [architecture]: sha256 }, downloadBaseUrl: server.url },
    aws: {
      region: REGION,
      instanceType: architecture === "amd64" ? "t3.small" : "t4g.small",
      ...account,
      permissionsBoundary: boundaryArn("team"),
      state: { bucket: STATES },
    },
  };
}

describe("existing VPC, state in S3", { timeout: HANG_MS }, () => {
  stopAfterFailure();

  test("up: without a terminal, shows the plan and deploys nothing", async () => {
    // The provider version is not supported, so `up` selects another one.
    const locked = 'provider "registry.terraform.io/hashicorp/aws" {\n  version = "6.30.0"\n}\n';
    const stack = join("cdktf.out", "stacks", "team-aws");
    await mkdir(join(project.folder, stack), { recursive: true });
    await project.write(join(stack, ".terraform.lock.hcl"), locked);
    const { code, stdout, stderr } = await project.run(["up"]);
    expect(code, stderr).toBe(2);
    expect(stdout).toMatch(/^create +aws_instance +etcd-0_instance$/m);
    expect(stderr).toContain("run the same command with --yes");
    expect((await project.readBack()).instances).toEqual([]);
  });

  test("up: deploys the cluster when the user confirms the plan, and reports that it is not verified", async () => {
    const command = [process.execPath, ...CLI, "up --timeout 5s"].join(" ");
    const { code, output } = await project.shell(
      `echo y | script --quiet --flush --return --command '${command}' /dev/null`,
    );
    expect(code, output).toBe(0);
    expect(output).toMatch(
      /Apply this plan to team on AWS\? \[y\/N\][^]*cluster team on AWS is not verified/,
    );
    const states = (await project.readBack()).buckets.find(({ name }) => name === STATES);
    expect(states?.objects.map(({ key }) => key)).toEqual([KEY]);
    expect(output).not.toContain("Error");
  });

  test("plan: stays empty if an instance is stopped, but warns, and prints a command that starts it", async () => {
    const InstanceIds = (await project.readBack()).instances.map(({ id }) => id);
    await project.emulator.response("ec2", "stop_instances", { InstanceIds });
    const { isEmpty, warnings } = await planOf(project.terraform, await project.synth());
    expect(isEmpty).toBe(true);
    const advice =
      /Member etcd-0 is not running[^]*\n {2}aws ec2 start-instances --region eu-central-1 --instance-ids (\S+)/;
    expect(warnings.join()).toMatch(advice);
    const [, id] = advice.exec(warnings.join()) ?? [];
    // The next test finds no warning.
    await project.emulator.response("ec2", "start_instances", { InstanceIds: [id] });
  });

  test("plan: is empty after the deploy", async () => {
    const plan = await planOf(project.terraform, await project.synth());
    expect(plan).toMatchObject({ isEmpty: true, warnings: [], errors: [] });
  });

  test(
    "up: moves the role of an existing member only if the user replaces it, even if AWS has no capacity at first",
    { timeout: 2 * HANG_MS },
    async () => {
      const before = await readFile(join(project.folder, "cluster.yaml"), "utf8");
      const moved = before.replace("/platform/", "/moved/");
      await project.write("cluster.yaml", moved);
      expect(await planOf(project.terraform, await project.synth())).toMatchObject({ isEmpty: true });
      const replaced = ["aws_iam_role.etcd-0_role", "aws_instance.etcd-0_instance"];
      await project.write("cluster.yaml", moved.replace(".small", ".2xlarge"));
      const refused = await project.run(["up", "--yes"], {
        TF_CLI_ARGS_plan: replaced.map((address) => `-replace=${address}`).join(" "),
      });
      expect(refused.code, refused.output).toBe(4);
      expect(refused.output).toContain("AWS has no capacity for this instance type");
      await project.write("cluster.yaml", moved);
      const { code, output } = await project.deploy();
      expect(code, output).toBe(0);
      expect((await project.readBack()).roles).toMatchObject([{ path: "/moved/" }]);
      // The new role has its policy, and its instance profile.
      expect(await planOf(project.terraform, await project.synth())).toMatchObject({
        isEmpty: true,
        errors: [],
      });
    },
  );

  test("the policy in docs/ is sufficient without the statements for other features", async () => {
    expect(await project.emulator.comparePolicy(await reducedPolicy())).toMatchObject({ missing: [] });
  });

  /** The errors of a plan for another stack, whose state is empty. It gets a resource that does not exist yet. */
  async function errorsOfOwnStack(
    build: (stack: TerraformStack, vpc: Vpc) => void,
  ): Promise<readonly string[]> {
    const app = new App({ outdir: join(project.folder, "own") });
    const stack = new TerraformStack(app, "own");
    new LocalBackend(stack, { path: "own.tfstate" });
    new AwsProvider(stack, "aws", { region: REGION });
    build(stack, new Vpc(stack, "new", { cidrBlock: "10.8.0.0/16" }));
    app.synth();
    const folder = join(app.outdir, "stacks", "own");
    await project.terraform.run(folder, ["init", "-input=false"]);
    return (await planOf(project.terraform, folder)).errors;
  }
  const OWN = { name: "team", members: 1, tls: false } as const;

  test("plan: runs its checks in spite of dependsOn, and checks a range that is a reference", async () => {
    const errors = await errorsOfOwnStack((stack, vpc) => {
      const etcd = new EtcdCluster(stack, "etcd", { ...OWN, dependsOn: [vpc] });
      etcd.allowFrom({ cidr: new TerraformVariable(stack, "range", { default: "0.0.0.0/0" }).stringValue });
      etcd.allowFrom(vpc.cidrBlock);
    });
    expect(errors.join()).toContain("Member etcd-0 already has an instance");
    expect(errors.filter((error) => error.includes("opens the client port to the internet"))).toHaveLength(1);
  });

  test("plan: accepts a tag whose value is unknown only for a new cluster", async () => {
    const errors = await errorsOfOwnStack((stack, vpc) => {
      for (const name of ["team", "other"])
        new EtcdCluster(stack, name, { ...OWN, name, aws: { tags: { network: vpc.id } } });
    });
    expect(errors.filter((error) => !error.includes("Members cannot change their addresses"))).toEqual([
      expect.stringContaining("Invalid count argument"),
    ]);
  });

  test("plan: fails if an aspect adds a tag whose value is unknown to a running cluster", async () => {
    const errors = await errorsOfOwnStack((stack, vpc) =>
      Aspects.of(new EtcdCluster(stack, "etcd", OWN)).add(taggingAspect({ network: vpc.id })),
    );
    expect(errors.join()).toContain("Invalid count argument");
  });

  test("plan: fails while another deploy has locked the state", async () => {
    const lock = { Bucket: STATES, Key: `${KEY}.tflock`, Body: '{"ID":"another deploy"}' };
    await project.emulator.response("s3", "put_object", lock);
    const { errors } = await planOf(project.terraform, await project.synth());
    expect(errors.join()).toContain("Error acquiring the state lock");
    expect(failureAdvice(errors.join())).toContain("another deploy of this stack is running");
  });
});
