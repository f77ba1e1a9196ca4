/** The order of the calls of `up`. test/targets/aws-order.integration.test.ts has that of Terraform's part. */
import { expect, test } from "vitest";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { firstDefinition, withSetting } from "./model/edits";
import { Simulation } from "./simulation";

useSimulatedClock();

const [V3_5, V3_6, V3_7] = RELEASES;

/** The calls with which `up` changes the release of three members, without their arguments. */
async function callsOf(release: string, crashes: number, shown: RegExp): Promise<string[]> {
  resetClock();
  const trace: string[] = [];
  const simulation = new Simulation(firstDefinition(3, V3_6), trace, new Set());
  const { project } = simulation;
  await simulation.up();
  const faults = Array.from({ length: crashes }, (_, machine) => ({ fault: "crash" as const, machine }));
  simulation.change({ edits: [], faults });
  project.definition = withSetting(project.definition, "etcd.release", release);
  trace.length = 0;

  expect(await simulation.up()).toBeUndefined();

  expect(project.backups.map(({ kind }) => kind)).toEqual(["before-upgrade"]);
  return trace.flatMap((line) => shown.exec(line)?.[0] ?? []);
}

test("up: takes the backup of an upgrade before the first restart", async () => {
  expect(await callsOf(V3_7, 0, /backup|stop/)).toEqual(["backup", "stop", "stop", "stop"]);
});

test("up: takes that backup before the first restart, even if the quorum returns later", async () => {
  expect(await callsOf(V3_7, 2, /backup|stop|start/)).toEqual(["start", "start", "backup", "stop", "start"]);
});

test("up: enables a downgrade after the backup, and before the first restart", async () => {
  expect(await callsOf(V3_5, 0, /backup|enable|stop/)).toEqual(["backup", "enable", "stop", "stop", "stop"]);
});

test("up: observes the members, and checks their health, before each restart", async () => {
  const calls = await callsOf(V3_7, 0, /observe|health|move|stop|start/);

  expect(calls.join(" ")).toMatch(
    /^((observe health )+stop start ){2}(observe health )+move health stop start observe$/,
  );
});
