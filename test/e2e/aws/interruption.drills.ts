/** A first deploy that is interrupted, or fails. No instance boots. Needs the AWS CLI. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { stringify } from "yaml";
import { AwsProject, DEPLOY_OPTIONS, PARALLEL } from "../../support/aws/aws-project";
import { existingResources } from "../../support/aws/aws-state";
import { whileDenied } from "../../support/aws/deploy-policy";
import { releaseMirror, type ReleaseMirror } from "../../support/aws/release-mirror";
import { CLI } from "../../support/cli";
import { labDefinition, REGION } from "../../support/lab/lab-definition";
import { printed } from "../../support/lab/ssh/expectations";
import { processTree } from "../../support/process-tree";
import { LONG_MS } from "../../support/timeouts";

const AGAIN = /(^|\n)to continue, run the same command again\n$/;
const ONLY_THE_CHECK = /No changes\.[^]*only the check is missing/;

let project: AwsProject;
let mirror: ReleaseMirror;

beforeEach(async () => {
  project = await AwsProject.create({ definition: "", region: REGION });
  mirror = await releaseMirror(project.namespace);
  await project.write("cluster.yaml", stringify(labDefinition(mirror)));
}, LONG_MS);
afterEach(async () => {
  await project?.dispose();
  await mirror?.remove();
}, LONG_MS);

/** Sends the signal while Terraform creates the first resources. */
async function interruptUp(signal: NodeJS.Signals, env: NodeJS.ProcessEnv) {
  const up = project.start([process.execPath, ...CLI, "up", "--yes", "--timeout", "1h"], env);
  await printed(up, /Creation complete/);
  // The first process is nsenter.
  const { pid } = processTree(up.child.pid!)[1]!;
  process.kill(pid, signal);
  return { up, pid };
}

describe("up on AWS", { timeout: LONG_MS }, () => {
  test("Ctrl-C: finishes the new resources, but not the check; a tainted resource can be kept", async () => {
    const { up } = await interruptUp("SIGINT", PARALLEL);
    const { code, output } = await up.result;
    expect(code, output).toBe(130);
    expect(output).toContain("finishing the new resources");
    expect(output).toMatch(AGAIN);
    expect((await project.deploy()).output).toMatch(ONLY_THE_CHECK);

    await project.terraform.run(await project.synth(), ["taint", "aws_kms_key.storage_key"]);
    expect((await project.deploy()).output).toContain("docs/aws.md#an-interrupted-deploy");
    const page = readFileSync("docs/aws.md", "utf8");
    const [, commands] = /## An interrupted deploy.*?```sh\n(.*?)```/s.exec(page) ?? [];
    expect(await project.shell(`set -e\n${commands}`)).toMatchObject({ code: 0 });
    expect((await project.deploy()).output).toMatch(ONLY_THE_CHECK);
  });

  test.each([
    ["a second Ctrl-C", "SIGINT"],
    ["SIGTERM", "SIGTERM"],
  ] as const)("%s: cancels the new resources", async (_, signal) => {
    const { up, pid } = await interruptUp(signal, { TF_CLI_ARGS_apply: "-parallelism=1" });
    const terraform = processTree(pid).filter(({ name }) => name === "terraform");
    // Signals in quick succession count as one.
    const isRunning = (): boolean =>
      processTree(pid).length > 0 && (signal === "SIGTERM" || process.kill(pid, signal));
    await expect.poll(isRunning, { timeout: LONG_MS, interval: 300 }).toBe(false);
    await expect
      .poll(() => terraform.flatMap((one) => processTree(one.pid)), { timeout: LONG_MS })
      .toEqual([]);
    expect((await up.result).stderr).toMatch(AGAIN);
    expect((await project.readBack()).instances).toEqual([]);
  });
});

describe("failed first deploy", { timeout: 2 * LONG_MS }, () => {
  const PAGE = readFileSync("docs/aws.md", "utf8");
  const UNFINISHED = /first deploy .* has not finished[^]*`cdktf-etcd up`[^]*aws\.md#destroy-the-cluster/;

  /** The emulator's quota allows two of these instances, as a quota of 5 vCPUs does for the default type. */
  async function defineAboveQuota(changes: object = {}): Promise<void> {
    const { aws, ...definition } = labDefinition(mirror);
    const instanceType = aws?.instanceType?.replace("large", "4xlarge");
    const changed = { ...definition, postDeployCheck: false, aws: { ...aws, instanceType, ...changes } };
    await project.write("cluster.yaml", stringify(changed));
  }

  async function deploy(line = "npx cdktf deploy"): Promise<string> {
    return (await project.shell(`${line} --no-color ${DEPLOY_OPTIONS.join(" ")}`)).output;
  }

  /** Two members are a quorum, so they take backups. A snapshot ends with the SHA-256 of its pages. */
  async function addBackup(): Promise<void> {
    const pages = Buffer.alloc(4096);
    // This is the magic number of bbolt, which lib/backups/checksum.ts looks for.
    pages.writeUInt32LE(0xed0cdaed, 16);
    await project.write(
      "backup.db.gz",
      gzipSync(Buffer.concat([pages, createHash("sha256").update(pages).digest()])),
    );
    const { buckets, kmsKeys } = await project.readBack();
    const encryption = `--sse aws:kms --sse-kms-key-id ${kmsKeys[0]?.arn}`;
    const copied = await project.shell(
      `aws s3 cp ${encryption} backup.db.gz s3://${buckets[0]?.name}/backups/daily/20260101T000000Z_r1_k0_v3.6.14_etcd-0.db.gz`,
    );
    expect(copied.code, copied.output).toBe(0);
  }

  beforeEach(async () => {
    await defineAboveQuota();
    await project.run(["pki", "init"]);
  });

  test("is reported as unfinished, and can be destroyed as documented; the key outlives the bucket", async () => {
    expect(await deploy()).toContain("VcpuLimitExceeded");
    await addBackup();
    for (const command of ["verify", "logs", "roll", "backup take", "restore"]) {
      expect((await project.run(command.split(" "))).stderr, command).toMatch(UNFINISHED);
    }

    await defineAboveQuota({ preventDestroy: false });
    expect((await project.destroy()).stderr).toMatch(/nothing was destroyed[^]*`cdktf-etcd up`/);
    expect((await project.deploy()).output).toContain("VcpuLimitExceeded");
    expect(await deploy()).toContain("VcpuLimitExceeded");
    expect(await project.run(["backup", "get"])).toMatchObject({ code: 0 });

    const failed = await whileDenied(project.emulator, { Action: "s3:DeleteBucket" }, () =>
      project.destroy(),
    );
    expect(failed.output).toContain("DeleteBucket");
    expect(Object.keys(existingResources(await project.readBack())).toSorted()).toEqual([
      "buckets",
      "kmsKeys",
    ]);
    expect((await project.run(["verify"])).stderr).toMatch(UNFINISHED);
    expect(await project.run(["backup", "get", "--to", "again.db"])).toMatchObject({ code: 0 });

    expect(await project.destroy()).toMatchObject({ code: 0 });
    expect(existingResources(await project.readBack())).toEqual({});
    expect((await project.run(["verify"])).stderr).toContain("is not deployed");
  });

  test("can be finished in a new checkout as documented, after a failed upload and an exhausted quota", async () => {
    const upload = { Action: "s3:PutObject", Resource: "arn:aws:s3:::*/etcd/*" };
    expect(await whileDenied(project.emulator, upload, deploy)).toContain("AccessDenied");
    await project.shell("rm -r .cdktf-etcd cdktf.out");
    const [, key = ""] = /opening S3 object source[^]*?tarball_object\["(.*?)"/.exec(await deploy()) ?? [];
    const [command = ""] = /^TF_CLI_ARGS_apply=.*tarball.*/m.exec(PAGE) ?? [];
    expect(await deploy(command.replace("KEY", key))).toContain("VcpuLimitExceeded");

    // This frees enough of the quota for two small instances.
    const [instance] = (await project.readBack()).instances;
    await project.emulator.response("ec2", "terminate_instances", { InstanceIds: [instance?.id] });
    await project.write("cluster.yaml", stringify(labDefinition(mirror)));
    expect((await project.deploy()).output).toContain("only the check is missing");
    expect((await project.readBack()).instances).toHaveLength(3);

    // Even without backups, the bucket of a deployed cluster is not empty.
    await defineAboveQuota({ preventDestroy: false });
    expect((await project.destroy()).stderr).toContain("still protected, so nothing was destroyed");
  });
});
