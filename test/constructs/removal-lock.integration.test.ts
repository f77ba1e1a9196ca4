/** Deploys the locks by themselves, so that Terraform needs no provider. */
import { App, TerraformStack, Testing } from "cdktf";
import { Construct } from "constructs";
import { writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { RemovalLock } from "../../lib/constructs/plan-checks/removal-lock";
import { TerraformData } from "../../lib/constructs/terraform-data";
import { aws } from "../support/definitions";
import { Terraform } from "../support/terraform";
import { useProject } from "../support/use-project";

const ADVICE = "put_the_EtcdCluster_back__to_remove_it_first_deploy_it_with_preventDestroy_false";

useProject();

let terraform: Terraform;
beforeAll(async () => {
  terraform = await Terraform.create();
});
afterAll(() => terraform.remove());

/** The value of `preventDestroy`, by the ID of each cluster in the stack. */
type Clusters = Readonly<Record<string, boolean>>;

async function run(clusters: Clusters, ...args: string[]): Promise<{ exitCode: number; stdout: string }> {
  const stack = new TerraformStack(new App(), "platform");
  new TerraformData(stack, "other", { triggersReplace: {} });
  for (const [id, preventDestroy] of Object.entries(clusters)) {
    const cluster = aws();
    new RemovalLock(new Construct(stack, id), "lock", {
      ...cluster,
      aws: { ...cluster.aws, preventDestroy },
    });
  }
  writeFileSync("cdk.tf.json", Testing.synth(stack));
  await terraform.run(process.cwd(), ["init"]);
  return terraform.run(process.cwd(), [...args, "-auto-approve", "-json"], [0, 1]);
}

async function expectDeployed(clusters: Clusters, command = "apply"): Promise<void> {
  const { exitCode, stdout } = await run(clusters, command);
  expect(exitCode, stdout).toBe(0);
}

async function expectRefused(clusters: Clusters, ...args: string[]): Promise<void> {
  const { exitCode, stdout } = await run(clusters, ...args);
  expect(exitCode, stdout).toBe(1);
  expect(stdout).toMatch(new RegExp(`shop_lock_\\w+__${ADVICE}`));
}

test("removal lock: refuses every run without a protected cluster, or with a new ID", async () => {
  await expectDeployed({ shop: true, locks: true });

  await expectRefused({}, "apply");
  await expectRefused({}, "destroy");
  await expectRefused({ locks: true }, "apply");
  await expectRefused({ locks: true }, "apply", "-target=terraform_data.other");
  await expectRefused({ renamed: true, locks: true }, "apply");
});

test("removal lock: lets one of two clusters go after a deploy with preventDestroy: false", async () => {
  await expectDeployed({ shop: true, locks: true });
  await expectDeployed({ shop: true, locks: false });
  await expectDeployed({ shop: true });
  await expectRefused({}, "apply");
});

test("removal lock: protects again after preventDestroy is back on, and does not block a destroy", async () => {
  await expectDeployed({ shop: false });
  await expectDeployed({ shop: true });
  await expectRefused({}, "apply");
  await expectDeployed({ shop: false }, "destroy");
});
