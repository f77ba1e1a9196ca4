/** Refusals and the cleanup of the acceptance run. No machine boots, so each deploy fails at its check. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { quoteForShell } from "../../../../lib/common/messages";
import { existingResources } from "../../../support/aws/aws-state";
import { ACCOUNT_ID } from "../../../support/aws/emulator";
import { printed } from "../../../support/aws/shared-steps";
import { STACK } from "../../../support/cli";
import type { Lab } from "../../../support/lab/lab";
import { REGION } from "../../../support/lab/lab-definition";
import { processTree } from "../../../support/process-tree";
import { succeeds } from "../../../support/succeeds";
import { STEP_MS } from "../../../support/timeouts";
import { IN_LAB, setKey, WAIT } from "../support/shared-lab";
import {
  ACCEPTANCE,
  acceptanceLab,
  clusterName,
  FOR_LAB,
  hasPrinted,
  OTHER_CLUSTER,
  resultsFolder,
  startAcceptance,
} from "./support/in-lab";

let lab: Lab;
/** The resources of the other cluster. */
let before: unknown;

const resources = async () => existingResources(await lab.project.readBack());
const deletions = (output: string): string[] => output.match(/(?<=^ {2})aws --region .*/gm) ?? [];

async function createVolume(cluster: string): Promise<string> {
  const { VolumeId } = await lab.project.emulator.response("ec2", "create_volume", {
    AvailabilityZone: `${REGION}b`,
    Size: 1,
    TagSpecifications: [{ ResourceType: "volume", Tags: [{ Key: "etcd-cluster", Value: cluster }] }],
  });
  return VolumeId as string;
}

async function expectNothingCreated(): Promise<void> {
  expect(existsSync(join(lab.project.folder, "acceptance-runs"))).toBe(false);
  expect(await resources()).toEqual(before);
}

describe("acceptance run", IN_LAB, () => {
  beforeAll(async () => {
    lab = await acceptanceLab();
    await setKey(lab, ["aws", "state"], { bucket: "production", key: "demo.tfstate" });
    await setKey(lab, ["aws", "bucket"], { name: "production-backups" });
    await createVolume("demo");
    before = await resources();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test.for([
    ["--account 111122223333 --yes", `the credentials belong to account ${ACCOUNT_ID}, not 111122223333`],
    ["--yes", "required option '--account <id>'"],
    [`--account ${ACCOUNT_ID} --based-on missing.yaml`, "missing.yaml"],
    [`--account ${ACCOUNT_ID}`, "cannot ask for confirmation"],
  ] as const)("refuses %s", async ([args, reason]) => {
    const { code, output } = await startAcceptance(lab, ...args.split(" ")).result;
    expect({ code, output }).toEqual({ code: 2, output: expect.stringContaining(reason) });
    expect(output).not.toMatch(STACK);
    await expectNothingCreated();
  });

  test("prints the resources and their cost, and creates nothing after a no", async () => {
    const COMMAND = [...ACCEPTANCE, "--account", ACCOUNT_ID].map(quoteForShell).join(" ");
    const { code, output } = await lab.project.shell('echo no | script -qec "$COMMAND" /dev/null', {
      COMMAND,
    });
    expect(output).toMatch(/3 m7g\.large instances[^]*1 USD[^]*Start\? [^]*not confirmed/);
    expect(code).toBe(2);
    await expectNothingCreated();
  });

  test("after Ctrl-C during the deploy, destroys it, and only lists what Terraform does not know", async () => {
    const running = startAcceptance(lab, ...FOR_LAB, "--yes", "--timeout", "1s");
    expect(await hasPrinted(running, "$ npx cdktf deploy"), running.output()).toBe(true);
    const results = resultsFolder(lab, running.output());
    const unknown = await createVolume(clusterName(running.output()));
    const log = (): string => readFileSync(join(results, "commands.log"), "utf8");
    await expect.poll(log, { ...WAIT, interval: 100 }).toMatch(/aws_vpc\..*Creation complete/);
    const npm = processTree(running.child.pid!)[1]!;
    process.kill(-npm.pid, "SIGINT");
    // An impatient user must not end the cleanup.
    await expect.poll(log, WAIT).toContain("Destruction complete");
    process.kill(-npm.pid, "SIGINT");

    const { code, output } = await running.result;
    expect(code, output).toBe(130);
    expect(output).toMatch(/^2\. deploy +interrupted[^]*^3\. .* not run[^]*^cleanup +passed/m);
    expect(deletions(output)).toEqual([`aws --region ${REGION} ec2 delete-volume --volume-id ${unknown}`]);
    expect(existsSync(join(results, "project"))).toBe(false);
    await succeeds(lab.project.shell(deletions(output).join()));
    expect(await resources()).toEqual(before);
    expect(output + readFileSync(join(lab.project.folder, "variables.log"), "utf8")).not.toMatch(
      /production/,
    );
  });

  test("after a failure, saves the consoles; if destroy fails too, keeps the state, and its advice works", async () => {
    const { project } = lab;
    const running = startAcceptance(lab, ...FOR_LAB, "--yes", "--timeout", "1s");
    await hasPrinted(running, "\nconsoles\n");
    await project.emulator.loseZone(`${REGION}a`);
    const { code, output } = await running.result;
    await project.emulator.loseZone(undefined);

    expect(code, output).toBe(1);
    expect(output).toMatch(/^2\. deploy +FAILED[^]*^cleanup +FAILED/m);
    expect(output).not.toMatch(STACK);
    const results = resultsFolder(lab, output);
    const consoles = readdirSync(results).filter((file) => file.startsWith("console-failure-"));
    expect(consoles).toHaveLength(3);
    for (const file of consoles) expect(readFileSync(join(results, file), "utf8")).toContain("Linux version");
    const state = (): string =>
      readFileSync(join(results, `project/terraform.${clusterName(output)}-aws.tfstate`), "utf8");
    expect(state()).toContain('"aws_vpc"');

    await succeeds(project.shell(["set -ex", ...deletions(output)].join("\n")));
    expect(await resources()).toEqual(before);
    await succeeds(project.shell(printed(/(?<=try this first:\n).*/, output), OTHER_CLUSTER));
    expect(state()).not.toContain('"aws_vpc"');
  });
});
