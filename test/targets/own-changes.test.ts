/** Plans of a synthesized stack with two clusters. The drill client-keys applies such plans with Terraform. */
import { DataAwsRegion } from "@cdktf/provider-aws/lib/data-aws-region";
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { Vpc } from "@cdktf/provider-aws/lib/vpc";
import { App, TerraformHclModule, TerraformLocal, TerraformStack, TerraformResource } from "cdktf";
import { assert, beforeAll, expect, test } from "vitest";
import { EtcdCluster } from "../../lib";
import { readStackFile } from "../../lib/project/stack-file";
import { planOwnChanges } from "../../lib/targets/aws/own-changes";
import { Configuration } from "../../lib/terraform/configuration";
import type { Terraform } from "../../lib/terraform/terraform";
import { REGION } from "../support/definitions";
import { useProject } from "../support/use-project";

const FOLDER = "cdktf.out/stacks/platform";

useProject();

beforeAll(() => {
  const app = new App({ outdir: "cdktf.out" });
  const stack = new TerraformStack(app, "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  const shop = new EtcdCluster(stack, "shop", { name: "shop", members: 1 });
  const locks = new EtcdCluster(stack, "locks", { name: "locks", members: 1 });
  for (const cluster of [shop, locks]) cluster.grantClient("app", "app-role");

  // The user's own blocks. All but the last one wait for the check of `shop`.
  const policy = shop.node.findChild("client_app").node.findChild("role_policy");
  assert(policy instanceof TerraformResource);
  const region = new DataAwsRegion(stack, "later", { dependsOn: [policy] });
  const owner = new TerraformLocal(stack, "owner", region.id).asString;
  const vpc = new Vpc(stack, "app", { tags: { owner } });
  new TerraformHclModule(stack, "service", { source: "example/service/aws", variables: { vpc: vpc.id } });
  new EtcdCluster(stack, "late", { name: "late", members: 1, dependsOn: [vpc] });
  new Vpc(stack, "app_unrelated", {});
  app.synth();
});

/** Returns the addresses to which the plans of a cluster are limited, if the whole plan creates these resources. */
async function targetsOf(cluster: string, ...prefixes: string[]): Promise<readonly string[] | undefined> {
  const configuration = new Configuration(FOLDER);
  const changes = prefixes.map((prefix) => ({
    address: configuration.addresses.find((address) => address.startsWith(prefix)) ?? prefix,
    type: "",
    change: { actions: ["create"], before: null, after: {} },
  }));

  let targets: readonly string[] | undefined;
  const plan = { hasChanges: true, summary: "", resources: [] };
  const terraform: Partial<Terraform> = {
    configuration: () => configuration,
    limitPlansTo: (addresses) => void (targets = addresses),
    plan: () => Promise.resolve(plan),
  };
  const { output, resources: ownResources } = readStackFile(`${cluster}=${FOLDER}`).stack!;
  const stack = { terraform: terraform as Terraform, output, ownResources };
  await planOwnChanges(stack, { plan, json: { resource_changes: changes }, args: [] }, () => undefined);
  return targets;
}

test.each([
  ["the policy of a client", "aws_iam_role_policy.shop_client_app"],
  ["a resource that waits through a data source and a local", "aws_vpc.app"],
  ["a resource in a module", 'module.service.aws_ecs_service.this["a"]'],
  ["the check of a different cluster", "terraform_data.locks_verify"],
  ["the policy of a different cluster's client", "aws_iam_role_policy.locks_client_app"],
])("own stack: leaves %s to the deploy, with all checks", async (_, address) => {
  const targets = await targetsOf("shop", "terraform_data.shop_verify", address);
  const waiting = /verify_endpoints|client_app_role_policy|aws_vpc\.app$|\.later$|^module\.|^local\./;
  expect(targets?.filter((target) => waiting.test(target))).toEqual([]);
  expect(targets).toContain("aws_vpc.app_unrelated");
  expect(targets).toContainEqual(expect.stringMatching(/^aws_instance\.shop_/));
});

test("own stack: keeps the whole plan if nothing waits for the cluster's check", async () => {
  expect(await targetsOf("shop", "terraform_data.shop_verify", "aws_instance.shop_")).toBeUndefined();
});

test("own stack: refuses only the user's changes that do not wait for a check", async () => {
  await expect(targetsOf("shop", "aws_vpc.app", "aws_vpc.app_unrelated")).rejects.toThrow(
    /does not define: aws_vpc\.app_unrelated$/,
  );
});

test("own stack: does not omit a cluster that itself waits for the check of a different one", async () => {
  expect(await targetsOf("late", "terraform_data.shop_verify", "aws_instance.late_")).toBeUndefined();
  await expect(targetsOf("late", "aws_iam_role_policy.shop_client_app")).rejects.toThrow("does not define");
});
