import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack } from "cdktf";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { EtcdCluster, type EtcdClusterProps } from "../../lib";
import { REGION } from "../support/definitions";
import { Synthesized, type Attributes } from "../support/synthesized";
import { temporaryFolder } from "../support/temporary-folder";
import { useProject } from "../support/use-project";

useProject();

function cluster(aws: EtcdClusterProps["aws"] = {}, props: Partial<EtcdClusterProps> = {}): EtcdCluster {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  // A range for documentation, which this machine is not in.
  const network = { cidr: "198.51.100.0/24" };
  return new EtcdCluster(stack, "etcd", { name: "locks", members: 1, aws: { network, ...aws }, ...props });
}

const checkIn = (blocks: Readonly<Record<string, Attributes>>): Attributes | undefined =>
  Object.entries(blocks).find(([id]) => id.includes("verify"))?.[1];

test("post-deploy check: is triggered by every resource of the cluster, including one that is added later", () => {
  const etcd = cluster();
  etcd.allowFrom("10.8.0.0/16");
  const stack = Synthesized.of(TerraformStack.of(etcd));
  const addresses = stack.types
    .filter((type) => type !== "terraform_data")
    .flatMap((type) => Object.keys(stack.resources(type)).map((name) => `${type}.${name}`));
  expect(checkIn(stack.data("aws_partition"))?.["depends_on"]).toEqual(addresses.toSorted());
  // A deploy that only removes the rule again has nothing else that triggers the check.
  const triggers = (one: Synthesized) => checkIn(one.resources("terraform_data"))?.["triggers_replace"];
  expect(triggers(stack)).not.toEqual(triggers(Synthesized.of(TerraformStack.of(cluster()))));
});

test.each([
  [true, [expect.stringMatching(/^terraform_data\.etcd_verify_endpoints/)]],
  [false, undefined],
])("grantClient: the role's policy waits for the check if there is one (%s)", (postDeployCheck, expected) => {
  const etcd = cluster({}, { postDeployCheck });
  etcd.grantClient("checkout", "checkout-role");
  const stack = Synthesized.of(TerraformStack.of(etcd));
  const policy = stack.all("aws_iam_role_policy").find(({ role }) => role === "checkout-role");
  expect(policy?.["depends_on"]).toEqual(expected);
  // That would be a cycle.
  expect(JSON.stringify(stack.data("aws_partition"))).not.toContain("client_checkout_role_policy");
});

/** The warnings about the check after a synthesis on a machine that only has these programs. */
function warningsOf(etcd: EtcdCluster, programs: readonly string[] = []): string[] {
  const folder = temporaryFolder("bin", process.cwd());
  for (const program of programs) writeFileSync(join(folder, program), "", { mode: 0o755 });
  vi.stubEnv("PATH", folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  Synthesized.of(TerraformStack.of(etcd));
  return etcd.node.metadata.map(({ data }) => String(data)).filter((text) => text.includes("verify"));
}

test.each([
  ["the default clients", {}],
  ["a security group", { clientAccess: { securityGroupIds: ["sg-0123456789abcdef0"] } }],
  ["a range that is wider than a VPC", { clientAccess: { cidrs: ["127.0.0.0/8"] } }],
  ["0.0.0.0/0", { clientAccess: { cidrs: ["0.0.0.0/0"], openToEveryone: true } }],
])("post-deploy check: warns that this machine has no way to the members with %s", (_, aws) => {
  expect(warningsOf(cluster({ ...aws, sessionManager: false }))).toEqual([
    expect.stringMatching(/cannot verify locks.*sessionManager: true/),
  ]);
});

test("post-deploy check: does not warn if an address of this machine is allowed", () => {
  const etcd = cluster();
  etcd.allowFrom("127.0.0.0/16");
  expect(warningsOf(etcd)).toEqual([]);
});

test("post-deploy check: uses Session Manager in a new VPC, and warns if one of its programs is missing", () => {
  const warnings = (...programs: string[]) => warningsOf(cluster(), programs);
  expect(warnings("aws")).toEqual([expect.stringMatching(/^session-manager-plugin not found in PATH/)]);
  expect(warnings("aws", "session-manager-plugin")).toEqual([]);
});

test.each([
  [{ postDeployCheck: false }, 1],
  [{ postDeployCheck: false, auth: true }, 1],
  [{ postDeployCheck: false, auth: "keep" }, 0],
  [{ postDeployCheck: false, auth: false }, 0],
  [{ postDeployCheck: false, tls: false }, 0],
  [{}, 0],
] as const)("synthesis: with %j, has %i warning that roll must enable authentication", (props, count) => {
  const advice = /authentication: run `npx cdktf-etcd roll --stack cdktf.out\/stacks\/platform`/;
  const warnings = cluster({}, props).node.metadata.filter(({ data }) => advice.test(String(data)));
  expect(warnings).toHaveLength(count);
});
