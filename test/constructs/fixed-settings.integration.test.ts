/** Plans the record of the fixed settings by itself, so that Terraform needs no provider. */
import { App, TerraformStack, Testing } from "cdktf";
import { writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { addFixedSettings } from "../../lib/constructs/plan-checks/fixed-settings";
import { TerraformData } from "../../lib/constructs/terraform-data";
import { aws } from "../support/definitions";
import { Terraform } from "../support/terraform";
import { useProject } from "../support/use-project";

useProject();

function writeStack(addResources: (stack: TerraformStack) => unknown): void {
  const stack = new TerraformStack(new App(), "demo");
  addResources(stack);
  writeFileSync("cdk.tf.json", Testing.synth(stack));
}

test("fixed settings: a record from a release with fewer keys is kept, and still guards its keys", async () => {
  const terraform = await Terraform.create();
  onTestFinished(() => terraform.remove());
  const plan = () => terraform.run(process.cwd(), ["plan", "-json", "-detailed-exitcode"], [0, 1, 2]);

  writeStack((stack) => {
    const record = new TerraformData(stack, "fixed_settings", { triggersReplace: {} });
    record.addOverride("input", '${{ name = "demo", "aws.bucket.kmsKeyId" = "" }}');
  });
  await terraform.run(process.cwd(), ["init"]);
  await terraform.run(process.cwd(), ["apply", "-auto-approve"]);

  writeStack((stack) => addFixedSettings(stack, aws(), []));
  const { exitCode, stdout } = await plan();
  expect(exitCode, stdout).toBe(0);

  writeStack((stack) => addFixedSettings(stack, aws({ name: "other" }), []));
  expect((await plan()).stdout).toMatch(/name cannot be changed.*set name: demo/);

  // The plan must fail although the new value, and so the default of `lookup`, is not known yet.
  writeStack((stack) => {
    const kmsKeyId = new TerraformData(stack, "key", { triggersReplace: {} }).getStringAttribute("id");
    const cluster = aws();
    const bucket = { ...cluster.aws.bucket, kmsKeyId };
    addFixedSettings(stack, { ...cluster, aws: { ...cluster.aws, bucket } }, []);
  });
  expect((await plan()).stdout).toContain("remove aws.bucket.kmsKeyId");
});
