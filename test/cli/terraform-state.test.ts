/** How commands find a deployed cluster in Terraform's state. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import type { Target } from "../../lib/cluster/cluster";
import type { ClusterOutputs } from "../../lib/cluster/outputs";
import { cli, inEmptyFolder, writeState, type InProcessResult } from "../support/in-process";

const STATE = "terraform.demo-aws.tfstate";
const [onLocal, onAws] = ["http://127.0.0.1:1", "http://127.0.0.1:2"];

beforeEach(() => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: aws\nmembers: 1\naws: { region: eu-central-1 }\n");
  writeState("aws", outputs("aws", onAws));
});

function outputs(target: Target, endpoint: string): ClusterOutputs {
  const member = { name: "etcd-0", endpoint, peerUrl: "http://127.0.0.1:3", address: "127.0.0.1" };
  return { schemaVersion: 2, name: "demo", target, members: [member], learners: [] };
}

interface Asked extends InProcessResult {
  readonly endpoints: string[];
}

async function status(...options: string[]): Promise<Asked> {
  const result = await cli("status", "--output", "json", ...options);
  const { endpoints } = JSON.parse(result.stdout || '{ "endpoints": [] }') as {
    endpoints: { endpoint: string }[];
  };
  return { ...result, endpoints: endpoints.map((each) => each.endpoint) };
}

test("status: waits while Terraform writes the state", async () => {
  const state = readFileSync(STATE);
  writeFileSync(STATE, state.subarray(0, 100));
  const asked = status();
  await sleep(100);
  writeFileSync(STATE, state);
  expect(await asked).toMatchObject({ stderr: "", endpoints: [onAws] });
});

describe("status", () => {
  test("reads only the state of the definition's target", async () => {
    writeState("local", outputs("local", onLocal));
    expect((await status()).endpoints).toEqual([onAws]);
    rmSync(STATE);
    expect(await status()).toMatchObject({ code: EXIT.external, endpoints: [] });
  });

  test("takes the outputs from a variable during a deploy", async () => {
    vi.stubEnv("CDKTF_ETCD_OUTPUTS", JSON.stringify(outputs("aws", onAws)));
    vi.stubEnv("CDKTF_ETCD_CLUSTER", "nowhere.yaml");
    expect((await status()).endpoints).toEqual([onAws]);
  });
});

describe("a Terraform state", () => {
  beforeEach(() => rmSync(STATE));

  test.each<[string, () => void]>([
    ["is missing", () => undefined],
    ["belongs to a destroyed stack", () => writeFileSync(STATE, '{"outputs":{}}')],
    ["is an empty list", () => writeFileSync(STATE, "[]")],
  ])("that %s means that the cluster is not deployed", async (_, make) => {
    make();
    const { code, stderr } = await status();
    expect(code).toBe(EXIT.external);
    expect(stderr).toContain("cluster demo on AWS is not deployed (no terraform.demo-aws.tfstate)");
    expect(stderr).toContain("run `cdktf-etcd up`, which creates billed resources");
    writeFileSync("staging.yaml", "name: staging\ntarget: local\n");
    const staging = await cli("verify", "--cluster", "staging.yaml");
    expect(staging.stderr).toContain("run `cdktf-etcd up --cluster staging.yaml`\n");
  });

  test.each(["verify", "logs", "backup"])(
    "with resources but no output: %s reports an unfinished deploy",
    async (command) => {
      const resources = [{ mode: "managed", type: "aws_vpc", name: "network_vpc", instances: [{}] }];
      writeFileSync(STATE, JSON.stringify({ outputs: {}, resources }));
      expect((await cli(command)).stderr).toMatch(
        /first deploy .* has not finished[^]*up`[^]*destroy-the-cluster/,
      );
    },
  );

  test.each<[string, () => void, string]>([
    ["is empty", () => writeFileSync(STATE, ""), "demo-aws.tfstate is not JSON"],
    ["is a folder", () => mkdirSync(STATE), "cannot read the Terraform state terraform.demo"],
    [
      "comes from another version",
      () => writeState("aws", { ...outputs("aws", onAws), schemaVersion: 3 }),
      "this version of cdktf-etcd cannot read the outputs",
    ],
    [
      "has no members",
      () => writeState("aws", { ...outputs("aws", onAws), members: [{}] }),
      "cannot read the outputs",
    ],
    [
      "comes from an invalid variable",
      () => vi.stubEnv("CDKTF_ETCD_OUTPUTS", "{"),
      "CDKTF_ETCD_OUTPUTS is not JSON",
    ],
  ])("that %s causes an error", async (_, make, message) => {
    make();
    const { code, stderr } = await status();
    expect(code).toBe(EXIT.external);
    expect(stderr).toContain(message);
    expect(stderr).not.toContain("internal error");
  });
});
