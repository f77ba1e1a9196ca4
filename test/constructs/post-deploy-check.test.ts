import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { SsmParameter } from "@cdktf/provider-aws/lib/ssm-parameter";
import { App, TerraformStack } from "cdktf";
import { mkdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { EtcdCluster, type EtcdClusterProps } from "../../lib";
import { REGION } from "../targets/definitions";
import { Synthesized } from "./synthesized";
import { useProject } from "./use-project";

useProject();

function cluster(aws: EtcdClusterProps["aws"] = {}): EtcdCluster {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  // A range for documentation, which this machine is not in.
  const network = { cidr: "198.51.100.0/24" };
  return new EtcdCluster(stack, "etcd", { name: "locks", members: 1, tls: false, aws: { network, ...aws } });
}

test("post-deploy check: is triggered by every resource of the cluster, including one that is added later", () => {
  const etcd = cluster();
  new SsmParameter(etcd, "later", { name: "later", type: "String", value: "a" });
  const stack = Synthesized.of(TerraformStack.of(etcd));
  const addresses = stack.types
    .filter((type) => type !== "terraform_data")
    .flatMap((type) => Object.keys(stack.resources(type)).map((name) => `${type}.${name}`));
  const [, check] =
    Object.entries(stack.resources("terraform_data")).find(([id]) => id.includes("verify")) ?? [];
  const { replace_triggered_by: triggers } = check?.["lifecycle"] as { replace_triggered_by: string[] };
  expect(triggers.toSorted()).toEqual(addresses.toSorted());
  const [, ids] = Object.entries(stack.json.locals ?? {}).find(([name]) => name.includes("verify_ids")) ?? [];
  expect(ids).toHaveLength(addresses.length);
});

test.each([
  ["no way to the members", {}, [], /cannot verify locks.*Set aws.sessionManager: true/],
  [
    "a range that says nothing about a route",
    { clientAccess: { cidrs: ["0.0.0.0/0"], openToEveryone: true } },
    [],
    /cannot verify/,
  ],
  ["an address in aws.clientAccess", { clientAccess: { cidrs: ["127.0.0.0/8"] } }, [], /^$/],
  ["no plugin", { sessionManager: true }, ["aws"], /^session-manager-plugin not found in PATH/],
  ["Session Manager", { sessionManager: true }, ["aws", "session-manager-plugin"], /^$/],
])("post-deploy check: warns at synthesis only if it cannot work: %s", (title, aws, programs, expected) => {
  mkdirSync(title);
  for (const program of programs) writeFileSync(resolve(title, program), "", { mode: 0o755 });
  vi.stubEnv("PATH", resolve(title));
  onTestFinished(() => void vi.unstubAllEnvs());
  const warnings = cluster(aws)
    .node.metadata.filter(({ type }) => type === "@cdktf/warn")
    .map(({ data }) => String(data));
  expect(warnings.filter((text) => text.includes("verify")).join()).toMatch(expected);
});
