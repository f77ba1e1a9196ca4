/** Applications that are already running when a cluster on AWS is created, or when their access ends. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { DEPLOY } from "../../support/aws/shared-steps";
import type { CliResult } from "../../support/cli";
import { awsDriver } from "../../support/drivers/aws";
import { Lab } from "../../support/lab/lab";
import { Terminal } from "../../support/lab/terminal";
import type { Application } from "../../support/load/application";
import { processTree } from "../../support/process-tree";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { succeeds } from "../../support/succeeds";
import { Testbed } from "../../support/testbed";
import { STEP_MS } from "../../support/timeouts";
import { expectNoWatch, followWarning, revokeWhileWatching, startEarly } from "../scenarios/watches";
import { IN_LAB, instanceIds, setKey, shareLab, useDeployPolicy, WAIT } from "./support/shared-lab";

let lab: Lab;
let bed: Testbed;

function useNewLab(): void {
  stopAfterFailure();
  shareLab(() => lab);
  beforeAll(async () => {
    lab = await Lab.create();
    await useDeployPolicy(lab);
    bed = new Testbed(awsDriver(lab));
    await bed.edit({ members: ["a", "b", "c"] });
  }, STEP_MS);
}

/** Removes what cdktf adds to the lines of the check. */
const unwrapped = (output: string): string => output.replace(/\s*\n.*\(local-exec\):\s*/g, " ");

/**
 * Starts the first deploy, and pauses its check until the application watches. Otherwise, the application would have
 * about a second to connect before the check enables authentication.
 */
async function deployUntilWatched(
  application: Application,
): Promise<{ checkPid: number; result: Promise<CliResult> }> {
  // This shell provides `npx cdktf`.
  await lab.project.shell("true");
  const { child, result } = bed.driver.start(["/bin/sh", "-c", DEPLOY]);
  const isCheck = ({ pid }: { pid: number }): boolean =>
    readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("\0--post-deploy");
  const check = await vi.waitFor(
    () => processTree(child.pid!).find(isCheck) ?? expect.fail("no check"),
    WAIT,
  );

  process.kill(check.pid, "SIGSTOP");
  try {
    await expect.poll(() => application.watches, WAIT).toBeGreaterThan(0);
  } finally {
    process.kill(check.pid, "SIGCONT");
  }
  return { checkPid: check.pid, result };
}

describe("first deploy", IN_LAB, () => {
  useNewLab();

  test("cdktf deploy: closes a new cluster that an application uses, and its advice ends the watch", async () => {
    const application = await startEarly(bed);
    const { result } = await deployUntilWatched(application);
    const deployed = await succeeds(result);
    await application.next("write denied");
    expect(application.watches).toBe(1);

    const before = instanceIds(lab);
    expect(await followWarning(bed, unwrapped(deployed))).toContain("restarting etcd-0 to end open watches");
    await expectNoWatch(bed, application);
    expect(instanceIds(lab).filter((id) => !before.includes(id))).toHaveLength(1);
    expect(lab.unsafeStops).toEqual([]);
  });

  test("up: skips the restart with termination protection, and its advice ends the watch", async () => {
    const [application] = await revokeWhileWatching(bed, "reader");
    await setKey(lab, ["aws", "terminationProtection"], true);
    const before = instanceIds(lab);
    const { output } = await bed.succeeds(bed.up);
    expect(output).toMatch(/are not ended: termination protection.*terminationProtection: false/);
    expect(instanceIds(lab)).toEqual(before);

    await setKey(lab, ["aws", "terminationProtection"], false);
    await bed.succeeds(bed.up);
    await expectNoWatch(bed, application);
  });
});

describe("killed first deploy", IN_LAB, () => {
  useNewLab();

  test("cdktf deploy: after its check was killed at a random moment, the advice closes the cluster", async () => {
    const application = await startEarly(bed);
    const { checkPid, result } = await deployUntilWatched(application);

    // The check now enables authentication within about a second, and then has the members to verify.
    await Promise.race([sleep(Math.random() * 1000), application.next("write denied")]);
    process.kill(checkPid, "SIGKILL");
    expect((await result).code).toBe(1);

    const again = await bed.driver.start(["/bin/sh", "-c", DEPLOY]).result;
    if (again.code === 0) await followWarning(bed, unwrapped(again.output));
    else {
      expect(unwrapped(again.output)).toMatch(/authentication is still off.*run `cdktf-etcd roll`/);
      await bed.succeeds(["roll", "--yes"]);
    }
    await application.next("write denied");
    await expectNoWatch(bed, application);
    await new Terminal(lab).succeeds(DEPLOY);
  });
});

describe("killed first up", IN_LAB, () => {
  useNewLab();

  test("cdktf deploy: does not pass without a change after up has applied the plan, but not authentication", async () => {
    const application = await startEarly(bed);
    await bed.interrupt(bed.up, "SIGINT", /Apply complete/);
    await application.next("wrote", "saw");

    expect(unwrapped(await new Terminal(lab).fails(DEPLOY))).toMatch(
      /authentication is still off.*`cdktf-etcd roll`/,
    );
    await bed.succeeds(["roll", "--yes"]);
    await application.next("write denied");
    await expectNoWatch(bed, application);
    expect(await new Terminal(lab).succeeds(DEPLOY)).toContain("cluster demo on AWS is healthy");
  });
});
