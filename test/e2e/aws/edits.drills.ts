/**
 * Plans for rare edits of a deployed cluster. cluster/harmful-changes.ts has the common ones. No instance boots.
 * The tests of the state need the AWS CLI.
 */
import { existsSync } from "node:fs";
import { readdir, readFile, rename } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { DEPLOY_OPTIONS } from "../../support/aws/aws-project";
import { boundaryArn, enforceDeployPolicy, stateStatement } from "../../support/aws/deploy-policy";
import { DEPLOYER } from "../../support/aws/emulator";
import { CDKTF } from "../../support/cli";
import { WAITING } from "../../support/interrupted-cdktf";
import { printed } from "../../support/lab/ssh/expectations";
import { processTree } from "../../support/process-tree";
import { succeeds } from "../../support/succeeds";
import { STEP_MS } from "../../support/timeouts";
import { ClusterLife, type Changes } from "./support/life";

const HARMLESS: Changes = {
  // Two more members, and the others in a different order with their addresses.
  members: [
    ...[2, 0, 1].map((index) => ({ name: `etcd-${index}`, address: `10.40.${index}.10` })),
    { name: "etcd-3" },
    { name: "etcd-4" },
  ],
  // The same value in another unit, and a default.
  settings: { quotaBackendBytes: "2048MiB", heartbeatInterval: "100ms" },
  aws: {
    preventDestroy: false,
    tags: { team: "platform" },
    dataVolume: { size: "30GiB", iops: 4000, finalSnapshot: false },
    rootVolume: { size: "16GiB" },
    clientAccess: { cidrs: ["10.40.0.0/16", "10.99.0.0/16"] },
    permissionsBoundary: "arn:aws:iam::aws:policy/PowerUserAccess",
  },
};

let life: ClusterLife;
beforeAll(async () => {
  life = await ClusterLife.begin();
  await enforceDeployPolicy(life.project.emulator);
  await life.define({
    // No machine boots, so `up` could not enable authentication.
    auth: "keep",
    postDeployCheck: false,
    aws: { terminationProtection: false, permissionsBoundary: boundaryArn() },
  });
  const { code, output } = await life.deploy();
  expect(code, output).toBe(0);
}, STEP_MS);
afterAll(() => life?.dispose(), STEP_MS);

const pki = (name: string): string => join(life.project.folder, "pki", name);

describe("cluster on AWS", { timeout: STEP_MS }, () => {
  test("up --dry-run: plans the uploads of new and renewed certificates, and writes none", async () => {
    const renewed = pki("demo/members/etcd-0/peer.key");
    await rename(renewed, pki("peer.key"));
    const files = () => readdir(pki("demo"), { recursive: true });
    const before = { files: await files(), aws: await life.readBack() };
    const { code, output } = await life.with({ members: 5 }, () => life.cli("up", "--dry-run"));
    expect({ files: await files(), aws: await life.readBack() }).toEqual(before);
    await rename(pki("peer.key"), renewed);
    expect(code, output).toBe(0);
    expect(output).toContain("would create 6 certificates in pki/demo");
    expect(output).toContain("would renew pki/demo/members/etcd-0/peer.crt");
    expect(output).toContain("etcd-4: add, new member");
    expect(output).toMatch(/^change +aws_s3_object +etcd-0_peer_crt, etcd-0_peer_key$/m);
  });

  test("plan: fails if it would destroy the key of the backups, even if the definition names this key", async () => {
    const bucket = { kmsKeyId: (await life.readBack()).kmsKeys[0]?.arn };
    const { errors } = await life.with({ aws: { bucket } }, () => life.synthAndPlan());
    expect(errors.join()).toMatch(
      /aws.bucket.kmsKeyId cannot be changed[^]*\n {2}remove aws.bucket.kmsKeyId\n/,
    );
  });

  test("plan: accepts harmless edits without a warning", async () => {
    const { actions, ...plan } = await life.with(HARMLESS, async () => {
      await life.pki("init");
      return life.synthAndPlan();
    });
    expect(plan).toMatchObject({ errors: [], warnings: [] });
    expect(
      actions.filter((action) => /^(delete|replace) aws_(instance|ebs|network_int)/.test(action)),
    ).toEqual([]);
  });

  test("up: asks for a free address for a renamed member", async () => {
    const members = ["etcd-0", "other", "etcd-2"].map((name) => ({ name }));
    const { output } = await life.with({ members, aws: { preventDestroy: false } }, () => life.deploy());
    expect(output).toContain("- { name: other, address: A FREE ADDRESS IN 10.40.1.8/29 }");
  });
});

describe("Terraform's state", { timeout: STEP_MS }, () => {
  const FILE = "terraform.demo-aws.tfstate";
  const BUCKET = "my-terraform-states";

  async function documented(page: string, block: RegExp): Promise<string> {
    return block.exec(await readFile(join("docs", page), "utf8"))?.[1] ?? expect.fail(`${block} not found`);
  }

  /** Presses Ctrl-C while the check of a deploy waits for the members. The state must have all other changes. */
  async function interruptDeploy(team: string): Promise<void> {
    await life.define({ aws: { tags: { team } } });
    await life.with({ postDeployCheck: true }, async () => {
      const deploy = life.project.start([process.execPath, CDKTF, "deploy", ...DEPLOY_OPTIONS], {});
      await printed(deploy, /verify_endpoints \(local-exec\)/);
      // The first process is nsenter.
      process.kill(processTree(deploy.child.pid!)[1]!.pid, "SIGINT");
      expect(await deploy.result).toMatchObject({ code: 1, output: expect.stringContaining(WAITING) });
    });
    expect(await life.synthAndPlan()).toMatchObject({
      errors: [],
      actions: [expect.stringContaining("verify_endpoints")],
    });
    await succeeds(life.deploy());
  }

  test("cdktf deploy: keeps the file after Ctrl-C", () => interruptDeploy("red"));

  test("commands: name the file after aws.state was added, and docs/aws.md moves it", async () => {
    const { project } = life;
    const create = await documented("aws.md", /## The state.*?```sh\n(.*?)```/s);
    await succeeds(project.shell(`set -e\n${create}`, { AWS_ACCESS_KEY_ID: "testing" }));
    const Statement = [await stateStatement("demo", BUCKET)];
    await project.emulator.response("iam", "put_user_policy", {
      UserName: DEPLOYER.accessKeyId,
      PolicyName: "state",
      PolicyDocument: JSON.stringify({ Version: "2012-10-17", Statement }),
    });
    await life.define({ aws: { state: { bucket: BUCKET } } });

    expect((await life.cli("verify")).stderr).toMatch(
      new RegExp(`still in ${FILE}[^]*#move-the-state-to-s3`),
    );
    const move = await documented("aws.md", /### Move the state to S3.*?```sh\n(.*?)```/s);
    await succeeds(project.shell(`set -e\n${move}`));

    expect(existsSync(join(project.folder, FILE))).toBe(false);
    expect(await succeeds(life.cli("up", "--dry-run"))).toContain("No changes");
  });

  test("cdktf deploy: keeps the state in S3 after Ctrl-C, and unlocks it", () => interruptDeploy("blue"));

  test("docs/aws.md: force-unlock removes the lock of a killed deploy", async () => {
    const lock = { Bucket: BUCKET, Key: "cdktf-etcd/demo-aws.tfstate.tflock", Body: '{"ID":"0b0f5f4e"}' };
    await life.project.emulator.response("s3", "put_object", lock);
    const [, id = ""] = /Lock Info:\s+ID: +(\S+)/.exec((await life.synthAndPlan()).errors.join()) ?? [];

    const command = await documented("aws.md", /`(terraform \S+ force-unlock) ID`/);
    await succeeds(life.project.shell(`echo yes | ${command} ${id}`));
    expect(await life.synthAndPlan()).toMatchObject({ errors: [] });
  });
});
