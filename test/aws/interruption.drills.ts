/** Interrupts a first deploy. No instance boots. */
import { readFileSync } from "node:fs";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { stringify } from "yaml";
import { labDefinition, REGION } from "../machines/lab/lab-definition";
import { printed } from "../machines/ssh/expectations";
import { CLI } from "../support/cli";
import { processTree } from "../support/process-tree";
import { AwsProject, PARALLEL } from "./support/aws-project";
import { releaseMirror, type ReleaseMirror } from "./support/release-mirror";

const STEP_MS = 900_000;
const AGAIN = /(^|\n)to continue, run the same command again\n$/;
const ONLY_THE_CHECK = /No changes\.[^]*only the check is missing/;

let project: AwsProject;
let mirror: ReleaseMirror;

beforeEach(async () => {
  project = await AwsProject.create({ definition: "", region: REGION });
  mirror = await releaseMirror(project.namespace);
  await project.write("cluster.yaml", stringify(labDefinition(mirror)));
}, STEP_MS);
afterEach(async () => {
  await project?.dispose();
  await mirror?.remove();
}, STEP_MS);

/** Sends the signal while Terraform creates the first resources. */
async function interruptUp(signal: NodeJS.Signals, env: NodeJS.ProcessEnv) {
  const up = project.start([process.execPath, ...CLI, "up", "--yes", "--timeout", "1h"], env);
  await printed(up, /Creation complete/);
  // The first process is nsenter.
  const { pid } = processTree(up.child.pid!)[1]!;
  process.kill(pid, signal);
  return { up, pid };
}

describe("up on AWS", { timeout: STEP_MS }, () => {
  test("Ctrl-C: finishes the new resources, but not the check; a tainted resource can be kept", async () => {
    const { up } = await interruptUp("SIGINT", PARALLEL);
    const { code, output } = await up.result;
    expect(code, output).toBe(130);
    expect(output).toContain("finishing the new resources");
    expect(output).toMatch(AGAIN);
    expect((await project.deploy()).output).toMatch(ONLY_THE_CHECK);

    await project.terraform.run(await project.synth(), ["taint", "aws_kms_key.storage_key"]);
    expect((await project.deploy()).output).toContain("docs/aws.md#an-interrupted-deploy");
    const page = readFileSync("docs/aws.md", "utf8");
    const [, commands] = /### An interrupted deploy.*?```sh\n(.*?)```/s.exec(page) ?? [];
    expect(await project.shell(`set -e\n${commands}`)).toMatchObject({ code: 0 });
    expect((await project.deploy()).output).toMatch(ONLY_THE_CHECK);
  });

  test.each([
    ["a second Ctrl-C", "SIGINT"],
    ["SIGTERM", "SIGTERM"],
  ] as const)("%s: cancels the new resources", async (_, signal) => {
    const { up, pid } = await interruptUp(signal, { TF_CLI_ARGS_apply: "-parallelism=1" });
    const terraform = processTree(pid).filter(({ name }) => name === "terraform");
    // Signals in quick succession count as one.
    const isRunning = (): boolean =>
      processTree(pid).length > 0 && (signal === "SIGTERM" || process.kill(pid, signal));
    await expect.poll(isRunning, { timeout: STEP_MS, interval: 300 }).toBe(false);
    await expect
      .poll(() => terraform.flatMap((one) => processTree(one.pid)), { timeout: STEP_MS })
      .toEqual([]);
    expect((await up.result).stderr).toMatch(AGAIN);
    expect((await project.readBack()).instances).toEqual([]);
  });
});
