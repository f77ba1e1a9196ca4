/** For the files in this folder. Each deploys one cluster, which its tests share. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { parseDocument } from "yaml";
import { boundaryArn, enforceDeployPolicy } from "../../../support/aws/deploy-policy";
import { labProblem } from "../../../support/lab/image/requirements";
import type { Lab } from "../../../support/lab/lab";
import { WriteLoad } from "../../../support/load/write-load";
import { HANG_MS, STEP_MS } from "../../../support/timeouts";
import type { Fault } from "../faults/fault";
import { expectedAlarms, watchedInstances } from "./alarms";
import { recordFaults } from "./fault-report";
import { runFaults } from "./fault-runner";

export const IN_LAB = { timeout: STEP_MS, skip: labProblem() !== undefined };
export const WAIT = { timeout: HANG_MS, interval: 1000 };

/**
 * Disposes of the lab at the end. After a failed test, it prints the machines' logs, and ends all faults. The remaining
 * tests are only skipped if the members do not recover.
 */
export function shareLab(getLab: () => Lab): void {
  let brokenBy: string | undefined;
  beforeEach(({ skip }) => skip(brokenBy !== undefined, `"${brokenBy}" has broken the cluster`));
  afterEach(async ({ task: { name, result } }) => {
    if (result?.state !== "fail") return;
    const lab = getLab();
    brokenBy = name;
    for (const machine of lab.machines) {
      const journal = await machine.run(["journalctl", "--unit=etcd*", "--lines=200"]).catch(String);
      console.log(`${machine.name}:\n${machine.console.slice(-3000)}\n${journal}`);
    }
    // vitest shows errors at the end of the file, which can be many minutes later.
    console.log(`FAILED: ${result.errors?.map(({ stack, message }) => stack ?? message).join("\n")}`);
    await lab.undoFaults();
    lab.unsafeStops.length = 0;
    await vi.waitFor(() => shell(lab, "etcd-0", "etcdctl endpoint health --cluster"), {
      ...WAIT,
      timeout: 180_000,
    });
    brokenBy = undefined;
  }, STEP_MS);
  afterAll(() => getLab()?.dispose(), STEP_MS);
}

/** Declares a test for each fault, which updates its row in test/e2e/aws/faults/README.md. */
export function testFaults(getLab: () => Lab, faults: readonly Fault[]): void {
  for (const fault of faults) test(fault.title, async () => recordFaults(await runFaults(getLab(), fault)));
}

export const shell = (lab: Lab, member: string, commands: string): Promise<string> =>
  lab.machine(member).run(["bash", "-lec", commands]);

/** Runs on etcd-0. Repeats the command if it times out, as it can while other machines boot. */
export const etcdctl = (lab: Lab, words: string): Promise<string> =>
  vi.waitFor(() => shell(lab, "etcd-0", `etcdctl ${words}`), WAIT);

/** The names of the voters, and etcdctl's whole line for each other member. */
export async function memberList(lab: Lab): Promise<string[]> {
  const lines = (await etcdctl(lab, "member list")).trim().split("\n");
  return lines.map((line) => /, started, (\S+),.*, false$/.exec(line)?.[1] ?? line).toSorted();
}

export const instanceIds = (lab: Lab): string[] => lab.machines.map(({ instanceId }) => instanceId);

/** Sets a key of `cluster.yaml`. */
export async function setKey(lab: Lab, path: readonly string[], value: unknown): Promise<void> {
  const definition = parseDocument(await readFile(join(lab.project.folder, "cluster.yaml"), "utf8"));
  definition.setIn(path, value);
  await lab.project.write("cluster.yaml", definition.toString());
}

/** Limits all commands to the deploy policy in docs/, and the members to its permissions boundary. */
export async function useDeployPolicy(lab: Lab): Promise<void> {
  await enforceDeployPolicy(lab.project.emulator);
  await setKey(lab, ["aws", "permissionsBoundary"], boundaryArn());
}

/** Starts a client that writes until the end of the test, and waits for its first writes. */
export async function startLoad({
  endpoints,
  tls,
  inVpc,
}: Pick<Lab, "endpoints" | "tls" | "inVpc">): Promise<WriteLoad> {
  const load = new WriteLoad({ endpoints, tls, wrap: inVpc });
  onTestFinished(() => load.stop());
  await load.acknowledgedAfter(0, 10);
  return load;
}

/** Checks that the cluster accepts writes and has all acknowledged ones, and that no stop has cost the quorum. */
export async function expectNoLoss(lab: Lab, load: WriteLoad): Promise<void> {
  expect(lab.unsafeStops).toEqual([]);
  await load.acknowledgedAfter(Date.now(), 10);
  expect((await load.check()).problems, "lost write").toEqual([]);
}

/** Checks that alarms watch exactly the existing instances. The emulator stores alarms, but does not evaluate them. */
export async function expectAlarms({ project }: Lab): Promise<void> {
  const { instances } = await project.readBack();
  const ids = Object.fromEntries(instances.map(({ id, tags }) => [tags["etcd-member"] ?? "", id]));
  expect(await watchedInstances(project.emulator)).toEqual(expectedAlarms(ids));
}
