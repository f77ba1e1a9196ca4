/** Follows docs/recovery.md in a lab whose third zone fails, while a client writes. Needs the AWS CLI. */
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { parse } from "yaml";
import { TIMEOUT_VARIABLE } from "../../../lib/terraform/deploy-variables";
import { PARALLEL } from "../../support/aws/aws-project";
import type { CliResult } from "../../support/cli";
import { Lab } from "../../support/lab/lab";
import { REGION } from "../../support/lab/lab-definition";
import { WriteLoad } from "../../support/load/write-load";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { succeeds } from "../../support/succeeds";
import { HANG_MS, STEP_MS } from "../../support/timeouts";
import { planOf } from "./support/plan";
import { expectNoLoss, IN_LAB, memberList, setKey, useDeployPolicy, WAIT } from "./support/shared-lab";

const PAGE = readFileSync("docs/recovery.md", "utf8");

/** The code blocks below a heading of the page. */
function blocks(heading: string): string[] {
  const section = PAGE.split(/^#+ /m).find((one) => one.startsWith(heading)) ?? expect.fail(heading);
  return [...section.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, block = ""]) => block);
}

let lab: Lab;
let load: WriteLoad | undefined;

/** Runs commands as in one shell, and answers their questions. */
async function attempt(commands = ""): Promise<CliResult> {
  const script = commands.replace(/^cdktf-etcd (up|roll)\b.*/gm, `$& --yes --timeout ${HANG_MS / 1000}s`);
  const save =
    "export -p | grep -E '^export (AWS_DEFAULT_REGION|instance|interface|volume|stack|prefix|pattern)='";
  const lines = [
    `set -ae; PATH="${resolve("bin")}:$PATH"; touch variables; . ./variables`,
    `trap "${save} > variables || true" EXIT`,
    script,
  ];
  const env = { ...PARALLEL, [TIMEOUT_VARIABLE]: `${HANG_MS / 1000}s` };
  const result = await lab.syncDuring(lab.project.shell(lines.join("\n"), env));
  console.log(`${script}\n${result.output.replace(/^ {2}aws_.*\n/gm, "")}`);
  return result;
}

function run(commands: string | undefined): Promise<string> {
  return succeeds(attempt(commands ?? expect.fail("the page lacks this block")));
}

/** Checks the member list, and that these members have all acknowledged writes. */
async function expectVoters(...names: string[]): Promise<void> {
  expect(await memberList(lab)).toEqual(names);
  load!.setEndpoints(names.map((name) => lab.endpoint(name)));
  await expectNoLoss(lab, load!);
}

describe("lost zone", IN_LAB, () => {
  stopAfterFailure();

  beforeAll(async () => {
    lab = await Lab.create();
    await useDeployPolicy(lab);
    await setKey(lab, ["target"], "aws");
    await run("cdktf-etcd up");
    const { endpoints, tls, project } = lab;
    load = new WriteLoad({ endpoints, tls, wrap: (words) => project.namespace.command(words, "/") });
    await load.acknowledgedAfter(0, 10);
  }, STEP_MS);
  afterAll(async () => {
    await load?.stop();
    await lab?.dispose();
  }, STEP_MS);

  test("roll: cannot stop the instance, and names the page", async () => {
    // The machine keeps running, so that it comes back with all that it knew.
    await lab.network.pullCable("etcd-2");
    await lab.project.emulator.loseZone(`${REGION}c`);
    const { code, output } = await attempt("cdktf-etcd roll etcd-2");
    expect(code, output).not.toBe(0);
    expect(output).toContain("docs/recovery.md");
  });

  test("the page's commands exchange the member, and no write is lost", async () => {
    expect(await run(blocks("1.")[0])).toMatch(/instance=i-\w+ interface=eni-\w+ volume=vol-\w+\n/);
    expect(await run(blocks("2.")[0])).toMatch(/Member +\w+ removed/);
    await expectVoters("etcd-0", "etcd-1");
    await setKey(lab, ["members"], (parse(blocks("3.")[0] ?? "") as { members: unknown }).members);
    const [variables, , list, remove] = blocks("4.");
    await run(variables);
    expect((await run(list)).match(/^aws_\w+\./gm)).toHaveLength(4);
    await run(remove);
    // Unlike `up`, the plan of `cdktf deploy` fails if it finds a member in EC2 that is not defined.
    await run("cdktf-etcd pki init");
    expect((await planOf(lab.project.terraform, await lab.project.synth())).errors).toEqual([]);
    expect(await run(blocks("5.")[0])).toContain("cluster demo on AWS is healthy");
    await expectVoters("etcd-0", "etcd-1", "etcd-3");
  });

  test("the old member stays out when its zone is back, even after a reboot", async () => {
    const old = lab.machine("etcd-2");
    const rejected = ["journalctl", "--boot", "--unit=etcd", "--grep=permanently removed"];
    await lab.project.emulator.loseZone(undefined);
    await lab.network.plugCable("etcd-2");
    await vi.waitFor(() => old.run(rejected), WAIT);
    await old.cutPower();
    await old.powerOn();
    await vi.waitFor(() => old.run(rejected), WAIT);
    await expectVoters("etcd-0", "etcd-1", "etcd-3");
  });

  test("the page's commands delete the old member's resources", async () => {
    await run(blocks("When the zone is back")[0]);
    const { volumes, interfaces } = await lab.project.readBack();
    const zones = [...volumes, ...interfaces].map(({ availabilityZone }) => availabilityZone);
    expect(zones).not.toContain(`${REGION}c`);
    await expectVoters("etcd-0", "etcd-1", "etcd-3");
  });

  test("up: uses three zones again", async () => {
    await setKey(lab, ["members"], 3);
    await run("cdktf-etcd up");
    await expectVoters("etcd-0", "etcd-1", "etcd-2");
  });
});
