import { describe, expect, test } from "vitest";
import type { AwsCluster } from "../../lib/cluster/cluster";
import { defineCluster } from "../../lib/cluster/define";
import type { ClusterDefinition } from "../../lib/cluster/definition";

const AWS = { region: "eu-central-1" } as const;

function aws(definition: Partial<ClusterDefinition> = {}): AwsCluster {
  return defineCluster({ name: "demo", aws: AWS, ...definition, target: "aws" });
}

test("defineCluster: has no default target", () => {
  expect(() => defineCluster({ name: "demo", aws: AWS } as ClusterDefinition)).toThrow("target: is missing");
});

describe("defineCluster: members", () => {
  test.each<[string, Partial<ClusterDefinition>, string]>([
    ["one", { members: 1 }, "10.40.0.10"],
    [
      "seven, which take the subnets in turn",
      { members: 7 },
      "10.40.0.10 10.40.1.10 10.40.2.10 10.40.0.11 10.40.1.11 10.40.2.11 10.40.0.12",
    ],
    [
      "seven in the smallest VPC",
      { members: 7, aws: { ...AWS, network: { cidr: "10.0.0.0/24" } } },
      "10.0.0.4 10.0.0.20 10.0.0.36 10.0.0.5 10.0.0.21 10.0.0.37 10.0.0.6",
    ],
    [
      "three, one of them with a given address",
      { members: [{ name: "a" }, { name: "b", address: "10.40.1.99" }, { name: "c" }] },
      "10.40.0.10 10.40.1.99 10.40.2.10",
    ],
  ])("have addresses: %s", (_, definition, addresses) => {
    expect(
      aws(definition)
        .members.map(({ address }) => address)
        .join(" "),
    ).toBe(addresses);
  });

  test.each([
    ["eu-central-1", "a b c"],
    ["ca-central-1", "a b d"],
    ["ap-northeast-1", "a c d"],
  ])("are in availability zones that %s has: %s", (region, zones) => {
    const { members } = aws({ aws: { region } });
    expect(members.map(({ subnet }) => subnet.availabilityZone)).toEqual(
      zones.split(" ").map((zone) => `${region}${zone}`),
    );
  });

  test("have different ports on the local target", () => {
    const definition = { name: "demo", tls: false, etcd: { metricsPort: 2381 } } as const;
    const { members } = defineCluster({
      ...definition,
      local: { peerPort: 3380, portStep: 5 },
      target: "local",
    });
    expect(members.map(({ clientUrl, peerUrl, metricsUrl }) => [clientUrl, peerUrl, metricsUrl])).toEqual([
      ["http://127.0.0.1:2379", "http://127.0.0.1:3380", "http://127.0.0.1:2381"],
      ["http://127.0.0.1:2384", "http://127.0.0.1:3385", "http://127.0.0.1:2386"],
      ["http://127.0.0.1:2389", "http://127.0.0.1:3390", "http://127.0.0.1:2391"],
    ]);
  });
});

test.each<[string, NonNullable<ClusterDefinition["aws"]>["clientAccess"], string[]]>([
  ["the new VPC by default", {}, ["10.40.0.0/16"]],
  ["no address when security groups are given", { securityGroupIds: ["sg-12345678"] }, []],
  ["no address when the list is empty", { cidrs: [] }, []],
])("client access is open to %s", (_, clientAccess, cidrs) => {
  expect(aws({ aws: { ...AWS, clientAccess } }).aws.clientAccess.cidrs).toEqual(cidrs);
});

describe("defineCluster: props of the wrong type", () => {
  test.each([undefined, null, 3, "demo", [], () => 1])("are rejected: %s", (definition) => {
    const refused = expect.objectContaining({ code: "ERR_DEFINITION" }) as Error;
    expect(() => defineCluster(definition as unknown as ClusterDefinition)).toThrow(refused);
  });

  test("are rejected with a list of all errors", () => {
    const props = {
      name: "A",
      target: "aws",
      members: 8,
      onReady: () => 1,
      aws: { region: Symbol("x"), architecture: 8n },
    };
    let error: unknown;
    try {
      defineCluster(props as unknown as ClusterDefinition);
    } catch (thrown) {
      error = thrown;
    }
    expect(error).toMatchObject({
      code: "ERR_DEFINITION",
      issues: [
        {
          path: "name",
          message: expect.stringMatching(/^must be a name of at most 32 lowercase letters/) as string,
        },
        { path: "members" },
        { path: "aws.region", message: 'must be an AWS region like "eu-central-1", got Symbol(x)' },
        { path: "aws.architecture" },
        { path: "onReady", message: "unknown key" },
      ],
    });
  });
});

test("defineCluster: does not modify the definition", () => {
  const definition: ClusterDefinition = {
    name: "demo",
    target: "aws",
    members: [{ name: "a" }],
    aws: { ...AWS, tags: {} },
  };
  const before = structuredClone(definition);
  defineCluster(definition);
  expect(definition).toEqual(before);
});
