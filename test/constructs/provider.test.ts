/** The AWS provider that the resources of an EtcdCluster use. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack } from "cdktf";
import { describe, expect, test } from "vitest";
import { EtcdCluster, type EtcdClusterProps } from "../../lib";
import { REGION } from "../support/definitions";
import { Synthesized } from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

/** A stack of a user's own CDKTF app. */
function userStack(): TerraformStack {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  return stack;
}

describe("provider", () => {
  const WEST = "us-west-2";
  const west = (stack: TerraformStack, region: string = WEST) =>
    new AwsProvider(stack, "west", { region, alias: "west" });
  const inWest: EtcdClusterProps = { name: "locks", aws: { region: WEST, sessionManager: true } };

  test("is used by all resources and data sources of the cluster, and by no others", () => {
    const stack = userStack();
    new EtcdCluster(stack, "here", { ...inWest, tls: false, aws: { ...inWest.aws, region: REGION } });
    const there = new EtcdCluster(stack, "there", { ...inWest, provider: west(stack) });
    there.grantClient("checkout", "checkout-role");
    const synthesized = Synthesized.of(stack);
    const { resource = {}, data = {} } = synthesized.json;
    const elements = [...Object.entries(resource), ...Object.entries(data)]
      .filter(([type]) => type.startsWith("aws_"))
      .flatMap(([, byName]) => Object.entries(byName));
    const providers = (prefix: string) =>
      new Set(elements.filter(([name]) => name.startsWith(prefix)).map(([, { provider }]) => provider));
    expect(providers("there_")).toEqual(new Set(["aws.west"]));
    expect(providers("here_")).toEqual(new Set([undefined]));
    // IAM is global.
    for (const type of ["aws_iam_role", "aws_iam_role_policy", "aws_iam_instance_profile"]) {
      const names = synthesized.all(type).map(({ name, role }) => `${String(role)} ${String(name)}`);
      expect(new Set(names).size).toBe(names.length);
    }
  });

  test("gives a client's policy a name for each region, because IAM is global", () => {
    const names = [REGION, WEST].flatMap((region) => {
      const stack = userStack();
      const cluster = new EtcdCluster(stack, "etcd", { name: "locks", provider: west(stack, region) });
      cluster.grantClient("checkout", "checkout-role");
      const policies = Synthesized.of(stack).all("aws_iam_role_policy");
      return policies.filter(({ role }) => role === "checkout-role").map(({ name }) => name);
    });
    expect(new Set(names).size).toBe(2);
  });

  test.each<[string, (stack: TerraformStack) => Partial<EtcdClusterProps>, RegExp]>([
    [
      "no provider, and a default provider for another region",
      () => ({}),
      /aws\.region is us-west-2, but the stack's default AwsProvider is for eu-central-1\. For a cluster in us-west-2, create an AwsProvider/,
    ],
    [
      "a provider for another region",
      (stack) => ({ provider: west(stack, "us-west-1") }),
      /aws\.region is us-west-2, but the cluster's provider is for us-west-1/,
    ],
    [
      "a name instead of a provider",
      () => ({ provider: "aws.west" }) as object,
      /provider: must be an AwsProvider/,
    ],
    [
      "a provider of another stack",
      () => ({ provider: west(new TerraformStack(new App(), "other")) }),
      /provider: belongs to the stack other, but the cluster to platform/,
    ],
  ])("rejects %s", (_, props, message) => {
    const stack = userStack();
    expect(() => {
      new EtcdCluster(stack, "etcd", { ...inWest, ...props(stack) });
      Synthesized.of(stack);
    }).toThrow(message);
  });

  test("is checked during the plan if its region is not in the stack", () => {
    const stack = new TerraformStack(new App(), "platform");
    // The region is in the environment.
    new AwsProvider(stack, "aws", {});
    new EtcdCluster(stack, "etcd", inWest);
    const [zones] = Object.values(Synthesized.of(stack).data("aws_availability_zones"));
    expect(zones?.["lifecycle"]).toMatchObject({
      postcondition: [{ condition: '${self.id == "us-west-2"}' }],
    });
  });
});
