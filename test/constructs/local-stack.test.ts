import { existsSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { LocalCluster } from "../../lib/cluster/cluster";
import { buildApp } from "../support/build-app";
import { defaultCluster, local } from "../support/definitions";
import { onlyStack, Synthesized } from "../support/synthesized";
import { temporaryFolder } from "../support/temporary-folder";

async function synthesize(cluster: LocalCluster): Promise<Synthesized> {
  return Synthesized.of(onlyStack(await buildApp(cluster)));
}

/** The state of the cluster is read from the working directory, so tests change to an empty folder. */
let project: string;
let home: string;
beforeEach(() => {
  home = process.cwd();
  project = temporaryFolder("local-stack");
});
afterEach(async () => {
  process.chdir(home);
  await rm(project, { recursive: true });
});

test("LocalStack: matches the snapshot for the default definition", async () => {
  const { text } = await synthesize({ ...defaultCluster("local"), name: "snapshot" });
  await expect(`${text}\n`).toMatchFileSnapshot("__snapshots__/local-default.tf.json");
});

test("LocalStack: has another trigger for each plan if the cluster is in Terraform's state, but not here", async () => {
  process.chdir(project);
  const trigger = async (): Promise<unknown> =>
    (await synthesize(local())).resources("terraform_data")["up"]?.["triggers_replace"];
  expect(await trigger()).toMatchObject({ trigger: "first deploy" });
  writeFileSync("terraform.demo-local.tfstate", "{}");
  expect(await trigger()).not.toMatchObject({ trigger: "first deploy" });
});

test("buildApp: creates an output folder with several levels", async () => {
  const outdir = join(project, "build", "out");
  const app = await buildApp(local({ members: 1 }), { outdir });
  app.synth();
  expect(existsSync(join(outdir, "manifest.json"))).toBe(true);
});

test("LocalStack: without the check, advises no roll for the default of auth, which up has applied", async () => {
  const { text } = await synthesize(local({ postDeployCheck: false }));
  expect(text).toContain("is not verified");
  expect(text).not.toContain("cdktf-etcd roll");
});
