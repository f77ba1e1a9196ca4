/** The lock in the bucket of a cluster whose members do not respond. Other drills have it with running members. */
import { randomUUID } from "node:crypto";
import { readdir } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { RESTORE_KEYS } from "../../../lib/cluster/bucket";
import type { ClusterOutputs } from "../../../lib/cluster/outputs";
import { AwsProject } from "../../support/aws/aws-project";
import { makeRole } from "../../support/aws/test-role";
import { HANG_MS } from "../../support/timeouts";

const REGION = "us-east-1";
/** `defrag` only gets this far if the lock has not stopped it. */
const PAST_THE_LOCK = "127.0.0.1:1";
const DEFRAG = ["defrag", "--timeout", "1s"];

let project: AwsProject;
beforeAll(async () => {
  project = await AwsProject.create({
    definition: `name: demo\ntarget: aws\naws: { region: ${REGION} }\n`,
    region: REGION,
  });
  await project.run(["pki", "init"]);
}, HANG_MS);
afterAll(() => project?.dispose(), HANG_MS);

/** Writes the state of a deployed cluster. */
async function deployedWith(bucket: string, { exists = true } = {}): Promise<void> {
  const [endpoint, peerUrl] = [`http://${PAST_THE_LOCK}`, "http://127.0.0.1:2"];
  const value: ClusterOutputs = {
    ...{ schemaVersion: 2, name: "demo", target: "aws", learners: [] },
    members: [{ name: "etcd-0", endpoint, peerUrl, address: "127.0.0.1" }],
    aws: { region: REGION, bucket, vpcId: "", subnetIds: [], routeTableIds: [], securityGroupId: "" },
  };
  const state = { version: 4, outputs: { etcd_cluster: { value, type: "dynamic" } }, resources: [] };
  await project.write("terraform.demo-aws.tfstate", JSON.stringify(state));
  if (exists) await project.emulator.response("s3", "create_bucket", { Bucket: bucket });
}

const writeLock = (Bucket: string, holder: string) =>
  project.emulator.response("s3", "put_object", {
    Bucket,
    Key: RESTORE_KEYS.lock,
    Body: JSON.stringify({ holder, renewal: randomUUID() }),
    ServerSideEncryption: "AES256",
  });

async function holderIn(Bucket: string): Promise<unknown> {
  const { Body } = await project.emulator.response("s3", "get_object", { Bucket, Key: RESTORE_KEYS.lock });
  return (JSON.parse(String(Body)) as { holder?: string }).holder;
}

async function encrypted(Bucket: string): Promise<void> {
  const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: "AES256" } }];
  await project.emulator.response("s3", "put_bucket_encryption", {
    Bucket,
    ServerSideEncryptionConfiguration: { Rules },
  });
}

describe("lock", { timeout: HANG_MS }, () => {
  test("refuses each command that changes the cluster during another run, before it writes anything", async () => {
    await deployedWith("busy");
    await writeLock("busy", "a roll");
    const renewing = setInterval(() => void writeLock("busy", "a roll"), 500);
    onTestFinished(() => clearInterval(renewing));
    const files = () => readdir(project.folder, { recursive: true });
    const before = await files();
    const commands = [
      "up --yes",
      "roll --yes",
      "down --yes",
      "restore --yes",
      "defrag",
      "pki rotate-ca --yes",
    ];
    for (const command of commands) {
      const { stderr } = await project.run(command.split(" "));
      expect(stderr, command).toContain("the cluster is being changed by a roll");
      if (command !== "defrag") expect(stderr, command).toMatch(/\nnothing was changed$/m);
    }
    expect(await files()).toEqual(before);
    expect((await project.readBack()).buckets[0]?.objects).toMatchObject([{ key: RESTORE_KEYS.lock }]);
  });

  test("is taken over from a run that was killed, and released after a failure", async () => {
    await deployedWith("killed");
    await encrypted("killed");
    await writeLock("killed", "a killed run");
    const { output } = await project.run(DEFRAG);
    expect(output).toContain("the cluster is locked by a killed run");
    expect(output).toContain(PAST_THE_LOCK);
    expect(await holderIn("killed")).toBeUndefined();
  });

  test("is not needed if the bucket is lost", async () => {
    await deployedWith("lost", { exists: false });
    expect((await project.run(DEFRAG)).output).toContain(PAST_THE_LOCK);
  });

  test("names the permissions that it lacks and --no-lock, both of which help", async () => {
    await deployedWith("private");
    await encrypted("private");
    const defragAs = async (role: string, ...options: string[]): Promise<string> => {
      const env = project.emulator.env(await project.emulator.roleCredentials(role));
      const credentials = Object.entries(env).filter(([name]) => name.startsWith("AWS_"));
      return (await project.run([...DEFRAG, ...options], Object.fromEntries(credentials))).output;
    };
    const allow = (Action: readonly string[]) => [{ Effect: "Allow", Action, Resource: "*" }];
    await makeRole(project.emulator, "stranger", []);
    await makeRole(project.emulator, "reader", allow(["s3:GetObject", "s3:ListBucket"]));
    expect(await defragAs("stranger")).toContain("cannot lock the cluster: cannot read s3://private/");
    const refusal = await defragAs("reader");
    expect(refusal).toMatch(/cannot lock the cluster: cannot write s3:\/\/private\/[^]*--no-lock/);
    expect(await defragAs("stranger", "--no-lock")).toContain(PAST_THE_LOCK);
    await makeRole(project.emulator, "advised", allow(refusal.match(/\b(s3|kms):[A-Z]\w+/g) ?? []));
    expect(await defragAs("advised")).toContain(PAST_THE_LOCK);
  });
});
