import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack } from "cdktf";
import { expect, test } from "vitest";
import { EtcdCluster } from "../../lib";
import { requireProviderVersion } from "../../lib/constructs/provider-versions";
import { buildApp } from "../support/build-app";
import { aws, REGION } from "../support/definitions";
import { onlyStack, Synthesized } from "../support/synthesized";

const PATH = "terraform.required_providers.aws";

test.each(["before", "after"])("EtcdCluster: keeps a provider version that is pinned %s it", (order) => {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  if (order === "before") stack.addOverride(`${PATH}.version`, "6.46.0");
  new EtcdCluster(stack, "etcd", { name: "locks", members: 1, tls: false });
  if (order === "after") stack.addOverride(PATH, { version: "6.46.0" });
  expect(Synthesized.of(stack).json).toHaveProperty(`${PATH}.version`, "6.46.0");
});

test("provider version: is reported once when it is replaced, and only in the user's own stack", async () => {
  const reports = (stack: TerraformStack): number => {
    Synthesized.of(stack);
    const annotations = stack.node.findAll().flatMap(({ node }) => node.metadata);
    return annotations.filter(({ data }) => String(data).includes("replaces this stack's AWS provider"))
      .length;
  };
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  for (const name of ["locks", "shop"]) new EtcdCluster(stack, name, { name, members: 1, tls: false });
  expect(reports(stack)).toBe(1);
  expect(reports(onlyStack(await buildApp(aws({ members: 1, tls: false }))))).toBe(0);
});

test("provider version: warns only about a pin that is known not to work", () => {
  const warns = (version: string): boolean => {
    const stack = new TerraformStack(new App(), "platform");
    stack.addOverride(`${PATH}.version`, version);
    requireProviderVersion(stack);
    Synthesized.of(stack);
    return stack.node.metadata.some(({ data }) => String(data).includes(`${version}, which does not work`));
  };
  const broken = ["6.25.0", "= 6.57.0", "6.30", "~> 6.30.0", "5.99.1", "~> 4.0"];
  const others = ["5.100.0", "6.46.0", "~> 5.0", "~> 6.25", "~> 6.57.0", ">= 4.0", "7.0.0"];
  expect([...broken, ...others].filter(warns)).toEqual(broken);
});
