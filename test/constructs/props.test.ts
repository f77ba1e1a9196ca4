/** What the props of an EtcdCluster have that cluster.yaml does not, and the other way around. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { Vpc } from "@cdktf/provider-aws/lib/vpc";
import { App, TerraformStack, TerraformVariable } from "cdktf";
import { describe, expect, test } from "vitest";
import { DefinitionError, EtcdCluster } from "../../lib";
import { aws, REGION } from "../support/definitions";
import { Synthesized } from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

const emptyStack = (): TerraformStack => new TerraformStack(new App(), "platform");

function userStack(): TerraformStack {
  const stack = emptyStack();
  new AwsProvider(stack, "aws", { region: REGION });
  return stack;
}

function issues(props: object, stack = userStack()): string[] {
  try {
    new EtcdCluster(stack, "etcd", { name: "shop", ...props });
  } catch (error) {
    if (!(error instanceof DefinitionError)) throw error;
    return error.issues.map(({ path, message, remedy }) => `${path}: ${message}; ${remedy ?? ""}`);
  }
  return [];
}

describe("region", () => {
  test("is that of the cluster's provider", () => {
    const stack = emptyStack();
    const provider = new AwsProvider(stack, "west", { region: "us-west-2", alias: "west" });
    new AwsProvider(stack, "aws", { region: REGION });
    expect(new EtcdCluster(stack, "here", { name: "shop" }).cluster.aws.region).toBe(REGION);
    const there = new EtcdCluster(stack, "there", { name: "shop", aws: { sessionManager: true }, provider });
    expect(there.cluster.members[0]?.subnet.availabilityZone).toBe("us-west-2a");
  });

  test.each<[string, (stack: TerraformStack) => unknown]>([
    ["no provider", () => undefined],
    ["a provider without a region", (stack) => new AwsProvider(stack, "aws")],
    [
      "a region from a variable",
      (stack) =>
        new AwsProvider(stack, "aws", { region: new TerraformVariable(stack, "in", {}).stringValue }),
    ],
  ])("is required with %s", (_, prepare) => {
    const [stack, advised] = [emptyStack(), emptyStack()];
    for (const each of [stack, advised]) prepare(each);
    expect(issues({ members: 8 }, stack).toSorted()).toEqual([
      expect.stringMatching(/^aws\.region: is missing, .*before the cluster, or set aws\.region$/),
      expect.stringMatching(/^members: /),
    ]);
    expect(issues({ aws: { region: REGION } }, advised)).toEqual([]);
  });
});

describe("keys", () => {
  test("that have no effect on AWS are errors, whatever their values", () => {
    const props = {
      target: "local",
      local: { clientPort: "high" },
      ssh: { usr: "admin" },
      members: [{ name: "a" }, { name: "b", sshHost: "b.example.com" }, { name: "c", hostKey: 1 }],
      etcd: { backup: { folder: "/mnt/backups", maxDiskPercent: 0 } },
    };
    const paths = ["target", "local", "ssh", "etcd.backup.folder", "etcd.backup.maxDiskPercent"];
    expect(issues(props)).toEqual(
      [...paths, "members[1].sshHost", "members[2].hostKey"].map(
        (path) => `${path}: has no effect on AWS; remove it`,
      ),
    );
  });

  test.each<[object, string]>([
    [
      { colour: 1 },
      "colour: unknown key; valid keys: name, members, learners, etcd, tls, auth, clients, postDeployCheck, aws, provider, dependsOn",
    ],
    [{ dependson: [] }, 'dependson: unknown key; did you mean "dependsOn"?'],
    [
      { members: [{ name: "a", sshHots: "a" }] },
      "members[0].sshHots: unknown key; valid keys: name, address",
    ],
    [{ aws: { stat: {} } }, "aws.stat: unknown key; examples/cluster-full.yaml of cdktf-etcd lists all keys"],
    [
      { aws: { portStep: 1 } },
      "aws.portStep: unknown key; examples/cluster-full.yaml of cdktf-etcd lists all keys",
    ],
    [{ region: REGION }, "region: unknown key; it belongs under aws"],
    [{ etcd: { backup: true } }, "etcd.backup: must be false (no backups) or omitted (hourly backups); "],
    [{ dependsOn: ["aws_vpc.main"] }, "dependsOn: must be a list of resources, data sources or modules; "],
    [{ cluster: aws({}) }, "name: cannot be combined with cluster; remove it"],
  ])("errors name only keys of the props: case %#", (props, issue) => {
    expect(issues(props)).toEqual([issue]);
  });
});

describe("references", () => {
  test("work in tag values, alone and in a text", () => {
    const stack = userStack();
    const stage = new TerraformVariable(stack, "stage", {}).stringValue;
    new EtcdCluster(stack, "etcd", {
      name: "shop",
      members: 1,
      aws: { tags: { stage, app: `shop-${stage}` } },
    });
    expect(Synthesized.of(stack).all("aws_instance")).toMatchObject([
      { tags: { stage: "${var.stage}", app: "shop-${var.stage}" } },
    ]);
  });

  test("do not hide mistakes in the rest of a text, and are refused in the network's ranges", () => {
    const stack = userStack();
    const value = new TerraformVariable(stack, "value", {}).stringValue;
    const aws = {
      tags: { owner: `${value} & others` },
      clientAccess: { cidrs: [`${value}\${file("/etc/passwd")}`] },
      network: { cidr: value },
    };
    expect(issues({ aws }, stack)).toEqual([
      expect.stringMatching(/^aws\.network\.cidr: .*got a reference.*; write the range itself/),
      expect.stringMatching(/^aws\.tags\.owner: must consist of/),
    ]);
    expect(issues({ aws: { ...aws, network: {}, tags: {} } })).toEqual([
      expect.stringMatching(/^aws\.clientAccess\.cidrs\[0\]: must not contain "\$\{"/),
    ]);
  });
});

test("dependsOn: all resources wait, but no data source, so that the plan's checks run during the plan", () => {
  const stack = userStack();
  const first = new Vpc(stack, "first", {});
  new EtcdCluster(stack, "etcd", { name: "shop", dependsOn: [first] }).grantClient("checkout", "role");
  const { resource = {}, data = {} } = Synthesized.of(stack).json;
  const others = Object.values(resource)
    .flatMap((byName) => Object.entries(byName))
    .filter(([, { depends_on }]) => !(depends_on as string[] | undefined)?.includes("aws_vpc.first"));
  expect(others.map(([name]) => name)).toEqual(["first"]);
  expect(JSON.stringify(data)).not.toContain("aws_vpc.first");
  // The cluster's own dependencies are kept.
  expect(JSON.stringify(resource["aws_instance"])).toContain("aws_iam_role_policy.");
});
