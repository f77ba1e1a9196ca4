/** Plans the record of the fixed settings by itself, so that Terraform needs no provider. */
import { App, TerraformStack, Testing } from "cdktf";
import { execSync } from "node:child_process";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { addFixedSettings } from "../../lib/constructs/plan-checks/fixed-settings";
import { TerraformData } from "../../lib/constructs/terraform-data";
import { ensurePki } from "../../lib/pki/issue";
import { aws } from "../support/definitions";
import { inEmptyFolder } from "../support/in-process";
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

describe("fixed settings: the folder in pki/", () => {
  const RECORD = "pki/demo/deployment";
  let terraform: Terraform;
  beforeAll(async () => {
    terraform = await Terraform.create();
  });
  afterAll(() => terraform.remove());
  beforeEach(() => void inEmptyFolder());

  const clusterIn = (region: string, stackName: string, name = "demo") => ({
    ...aws({ name, members: 1, aws: { region } }),
    stackName,
  });
  const DEV = clusterIn("eu-west-1", "dev");
  const PROD = clusterIn("eu-central-1", "prod");

  /** Runs Terraform with the state of the cluster's stack, and returns its errors. */
  async function errorsOf(cluster: typeof DEV, command = ["plan"]): Promise<string> {
    const stack = new TerraformStack(new App({ outdir: "cdktf.out" }), cluster.stackName);
    // A value that is unknown during the first plan must not defer the check until keys are uploaded.
    const kmsKeyId = new TerraformData(stack, "key", { triggersReplace: {} }).getStringAttribute("id");
    const bucket = { ...cluster.aws.bucket, kmsKeyId };
    addFixedSettings(stack, { ...cluster, aws: { ...cluster.aws, bucket } }, []);

    const folder = `cdktf.out/stacks/${cluster.stackName}`;
    mkdirSync(folder, { recursive: true });
    writeFileSync(`${folder}/cdk.tf.json`, Testing.synth(stack));
    await terraform.run(folder, ["init"]);
    const { exitCode, stdout } = await terraform.run(folder, [...command, "-json"], [0, 1]);
    return exitCode === 0 ? "" : stdout.replaceAll("\\u003e", ">");
  }

  async function followAdvice(cluster: typeof DEV): Promise<void> {
    const errors = await errorsOf(cluster);
    execSync(/echo .*? > pki\/demo\/deployment/.exec(errors)?.[0] ?? expect.fail(errors));
    expect(await errorsOf(cluster)).toBe("");
  }

  test("is refused for the first deploy in a different region or stack, until the name differs", async () => {
    await ensurePki(DEV);
    await ensurePki(PROD);
    expect(await errorsOf(DEV)).toBe("");
    for (const other of [PROD, clusterIn("eu-west-1", "prod"), clusterIn("eu-central-1", "dev")]) {
      expect(await errorsOf(other)).toMatch(/pki\/demo .*eu-west-1 dev.*Give this cluster a different name/);
    }

    const renamed = clusterIn("eu-central-1", "prod", "demo-prod");
    await ensurePki(renamed);
    expect(await errorsOf(renamed)).toBe("");
  });

  test("can be taken over with the advice, even if its record is damaged", async () => {
    await ensurePki(DEV);
    await followAdvice(PROD);
    expect(await errorsOf(DEV)).toContain("eu-central-1 prod");
    for (const damage of ["", Buffer.from([0xff, 0xfe])]) {
      writeFileSync(RECORD, damage);
      await followAdvice(PROD);
    }
  });

  test("is accepted without a record, and with a record that has only the same region", async () => {
    await ensurePki({ ...DEV, stackName: undefined });
    expect(await errorsOf(DEV)).toBe("");
    expect(await errorsOf(PROD)).toContain("different name");
    rmSync(RECORD);
    expect(await errorsOf(PROD)).toBe("");
  });

  test("is never refused for a deployed cluster, even after a move to a different stack", async () => {
    await ensurePki(DEV);
    expect(await errorsOf(DEV, ["apply", "-auto-approve"])).toBe("");
    renameSync("cdktf.out/stacks/dev", "cdktf.out/stacks/storage");
    const moved = clusterIn("eu-west-1", "storage");
    expect(await errorsOf(moved, ["plan", "-detailed-exitcode"])).toBe("");

    rmSync(RECORD);
    mkdirSync(RECORD);
    expect(await errorsOf(moved, ["plan", "-detailed-exitcode"])).toBe("");
    expect(await errorsOf(moved, ["destroy", "-auto-approve"])).toBe("");
  });
});
