/** Evaluates the stack's check of the deployed releases with `terraform console`. */
import { execFileSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { aws, REGION } from "../support/definitions";
import { synthesize } from "../support/synthesized";
import { terraformBinary } from "../support/terraform";
import { useProject } from "../support/use-project";

useProject();

const NO_PROBLEM = `${JSON.stringify('""')}\n`;

test("AwsStack: a plan fails if the members cannot be upgraded to the new release", async () => {
  const problemOf = async (members: readonly string[], release: string): Promise<string> => {
    const { json } = await synthesize(aws({ members: 1, etcd: { release }, aws: { region: REGION } }));
    const parts = Object.entries(json.locals ?? {}).filter(([name]) =>
      /^deployed_.*upgrade_error/.test(name),
    );
    const locals = { ...Object.fromEntries(parts), deployed_etcd_releases: members };
    await writeFile("main.tf.json", JSON.stringify({ locals }));
    const input = "jsonencode(local.deployed_first_upgrade_error)";
    return execFileSync(terraformBinary(), ["console"], {
      input,
      encoding: "utf8",
      stdio: ["pipe", "pipe", "ignore"],
    });
  };
  const steps =
    /the cluster runs etcd 3\.5\.19 and cannot .*etcd\.release to 3\.5\.\d+ and deploy, then to 3\.6\.17/;
  expect(await problemOf(["3.5.33", "3.5.19", "3.5.33"], "3.6.17")).toMatch(steps);
  expect(await problemOf(["3.6.17", "3.6.17"], "3.5.33")).toContain("set etcd.release to 3.6.17.");
  // The second one is a return from an unfinished upgrade.
  expect(await problemOf(["3.5.32", "3.5.100"], "3.6.17")).toBe(NO_PROBLEM);
  expect(await problemOf(["3.6.17", "3.5.33"], "3.5.33")).toBe(NO_PROBLEM);
});
