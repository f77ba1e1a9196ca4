/** A roll of a cluster above the limit for hashes. The tests share one cluster and run in this order. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { MACHINE } from "../../../lib/rendering/machine-layout";
import { FILL_ABOVE_LIMIT } from "../../support/fill";
import { labProblem } from "../../support/lab/image/requirements";
import {
  expectRolled,
  interrupt,
  TIMEOUT,
  underLoad,
  unitProperty,
  up,
} from "../../support/lab/ssh/expectations";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import type { WriteLoad } from "../../support/load/write-load";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS, WAIT } from "../../support/timeouts";

const ROLL = ["roll", "--yes", "--timeout", TIMEOUT] as const;

/** A write in flight can fail, so the number is only reported. The writer does not retry with a different member. */
function describeWrites(load: WriteLoad, fromMs: number, toMs: number): string {
  const writes = load.records.filter(({ sentMs }) => sentMs >= fromMs && sentMs <= toMs);
  const reasons = writes.flatMap((write) => ("reason" in write ? write.reason : []));
  const others = reasons.filter((reason) => !reason.includes("ECONNREFUSED"));
  return [
    `${reasons.length} of ${writes.length} writes failed; a stopped member refused ${reasons.length - others.length} of them`,
    `longest time without a write: ${load.longestGapMs(fromMs, toMs)} ms`,
    ...others,
  ].join("\n");
}

describe.skipIf(labProblem() !== undefined)("a database above 64 MiB", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  let lab: SshLab;
  beforeAll(async () => {
    lab = await SshLab.create();
    await up(lab);
    await lab.on("etcd01", 'bash -lec "$1"', FILL_ABOVE_LIMIT);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  /** Whether the member's running process has logged etcd's initial corruption check. */
  async function hasChecked(name: string): Promise<boolean> {
    const read = 'journalctl --sync; journalctl --output=cat "_SYSTEMD_INVOCATION_ID=$1"';
    const log = async () => lab.on(name, read, await unitProperty(lab, name, "InvocationID"));
    await expect.poll(log, WAIT).toContain("ready to serve client requests");
    return (await log()).includes("starting initial corruption check");
  }

  test("roll: skips the initial check of sound members, and loses no acknowledged write", async () => {
    const output = await underLoad(lab, async (load) => {
      const beganMs = Date.now();
      const rolled = await lab.succeeds(...ROLL, "--all");
      const endedMs = Date.now();
      await load.acknowledgedAfter(endedMs, 15);

      console.log(describeWrites(load, beganMs, endedMs));
      return rolled;
    });

    expectRolled(output);
    for (const name of THREE) {
      expect(output).toContain(`${name}: reading its data`);
      expect(await hasChecked(name), name).toBe(false);
    }
  });

  test("etcd: checks its data again after a manual restart, and after a crash", async () => {
    await lab.on("etcd01", "systemctl restart etcd");
    expect(await hasChecked("etcd01")).toBe(true);

    await lab.on("etcd02", "systemctl kill --signal=KILL etcd");
    await expect.poll(() => hasChecked("etcd02"), WAIT).toBe(true);
  });

  test("roll: does not leave the check turned off if it is killed", async () => {
    await interrupt(lab, [...ROLL, "etcd01"], "restarting", "SIGKILL");
    // The machine may finish the restart on its own.
    await up(lab);

    await lab.on("etcd01", "systemctl restart etcd");
    expect(await hasChecked("etcd01")).toBe(true);
  });

  test("up: checks a stopped member, even if a killed call had prepared to skip that", async () => {
    const skip = `sed -nE 's/${MACHINE.corruptCheckPattern}/\\1=false/p' ${MACHINE.envFile} >${MACHINE.onceEnvFile}`;
    await lab.on("etcd03", `systemctl stop etcd; ${skip}; test -s ${MACHINE.onceEnvFile}`);

    await up(lab);

    expect(await hasChecked("etcd03")).toBe(true);
  });
});
