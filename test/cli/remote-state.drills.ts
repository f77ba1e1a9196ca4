/** The CLI with a Terraform state in S3. Terraform is real, S3 is emulated. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ClusterOutputs } from "../../lib/cluster/outputs";
import { Emulator } from "../support/aws/emulator";
import { startCaptured, type CliResult } from "../support/captured-program";
import { CLI, STACK } from "../support/cli";
import { NetworkNamespace } from "../support/network/network-namespace";
import { stopAfterFailure } from "../support/stop-after-failure";
import { temporaryFolder } from "../support/temporary-folder";
import { openTofuWithWarning, terraformBinary } from "../support/terraform";

const REGION = "eu-west-1";
const KEY = "etcd/demo.tfstate";
const STATE = `s3://states/${KEY}`;

const OUTPUTS: ClusterOutputs = {
  schemaVersion: 2,
  name: "demo",
  target: "aws",
  release: "3.6.14",
  learners: [],
  members: [
    {
      name: "etcd-0",
      // This address is not reachable from the namespace.
      endpoint: "http://10.40.0.10:2379",
      peerUrl: "http://10.40.0.10:2380",
      address: "10.40.0.10",
    },
  ],
};

let namespace: NetworkNamespace;
let emulator: Emulator;
let folder: string;
beforeAll(async () => {
  namespace = await NetworkNamespace.create();
  emulator = await Emulator.start(namespace, REGION);
  folder = temporaryFolder("remote");
  await define("states");
  await s3("create_bucket", {
    Bucket: "states",
    CreateBucketConfiguration: { LocationConstraint: REGION },
  });
});
afterAll(async () => {
  await namespace?.remove();
  await rm(folder, { recursive: true, force: true });
});

function define(bucket: string): Promise<void> {
  const state = `state: { bucket: ${bucket}, key: ${KEY} }`;
  return writeFile(
    join(folder, "cluster.yaml"),
    `name: demo\ntarget: aws\ntls: false\naws:\n  region: ${REGION}\n  ${state}\n`,
  );
}

async function s3(operation: string, parameters: Record<string, unknown>): Promise<void> {
  const answer = await emulator.call({ service: "s3", operation, parameters });
  if (!answer.ok) throw new Error(`${operation}: ${JSON.stringify(answer)}`);
}

/** Deploys a stack that only has outputs. */
async function deploy(outputs: unknown): Promise<void> {
  const stack = temporaryFolder("stack", folder);
  const backend = { s3: { bucket: "states", key: KEY, region: REGION, use_lockfile: true } };
  await writeFile(
    join(stack, "main.tf.json"),
    JSON.stringify({ terraform: { backend }, output: { etcd_cluster: { value: outputs } } }),
  );
  for (const args of [["init"], ["apply", "-auto-approve"]]) {
    const words = namespace.command([terraformBinary(), ...args, "-input=false"], stack);
    const { code, output } = await startCaptured(words, { cwd: stack, env: emulator.env() }).result;
    if (code !== 0) throw new Error(output);
  }
}

function run(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<CliResult> {
  const words = namespace.command([process.execPath, ...CLI, ...args], folder);
  return startCaptured(words, { cwd: folder, env: { ...emulator.env(), ...env } }).result;
}

describe("a Terraform state in S3", () => {
  stopAfterFailure();

  test("that is missing means that the cluster is not deployed", async () => {
    const { code, stderr } = await run(["status"]);
    expect(code, stderr).toBe(4);
    expect(stderr).toContain(`cluster demo on AWS is not deployed (no ${STATE})`);
  });

  test("that is missing names the state file of an earlier deploy", async () => {
    const file = "terraform.demo-aws.tfstate";
    const state = { version: 4, resources: [{ mode: "managed", type: "aws_vpc", instances: [{}] }] };
    await writeFile(join(folder, file), JSON.stringify(state));
    for (const command of ["verify", "up --yes", "down --yes", "backup take"]) {
      const { code, stderr } = await run(command.split(" "));
      expect(code, stderr).toBe(4);
      expect(stderr).toMatch(
        /state of demo is still in terraform\.demo-aws\.tfstate.*\n.*#move-the-state-to-s3/,
      );
    }
    // The next test shows that the file does not matter once the bucket has the state.
  });

  test("provides the endpoints, even in a new checkout", async () => {
    await deploy(OUTPUTS);
    const withWarning = { TERRAFORM_BINARY_NAME: await openTofuWithWarning(folder) };
    for (const env of [{}, withWarning]) {
      const status = await run(["status", "--output", "json"], env);
      expect(JSON.parse(status.stdout), status.output).toMatchObject({
        endpoints: [{ member: "etcd-0", endpoint: "http://10.40.0.10:2379", status: null }],
      });
    }
    const found = await run(["verify"]);
    expect(found.code, found.output).toBe(3);
    expect(found.stdout).toContain("cluster demo on AWS is not reachable from this machine");
  });

  test("of another version causes an error", async () => {
    await deploy({ ...OUTPUTS, schemaVersion: 3 });
    const { code, stderr } = await run(["status"]);
    expect(code).toBe(4);
    expect(stderr).toContain(`this version of cdktf-etcd cannot read the outputs in ${STATE}`);
  });

  test("cannot be read without credentials", async () => {
    const noCredentials = { AWS_ACCESS_KEY_ID: "", AWS_SECRET_ACCESS_KEY: "" };
    const { code, stderr } = await run(["status"], noCredentials);
    expect(code).toBe(4);
    expect(stderr).toContain(`cannot read the Terraform state ${STATE}:`);
    expect(stderr).toContain("No valid credential sources found");
    expect(stderr).toContain("no AWS credentials found");
    expect(stderr).not.toMatch(STACK);
  });

  test("cannot be read if the bucket does not exist", async () => {
    await define("nowhere");
    const { code, stderr } = await run(["status"]);
    await define("states");
    expect(code).toBe(4);
    expect(stderr).toContain(`cannot read the Terraform state s3://nowhere/${KEY}:`);
    expect(stderr).toContain("create the bucket of aws.state first");
  });
});
