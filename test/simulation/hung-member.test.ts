/** A member whose disk hangs still reports the member list that it had before. */
import { expect, test } from "vitest";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { firstDefinition, withSetting } from "./model/edits";
import { inject, type Fault } from "./model/faults";
import { isServing } from "./refusals";
import { Simulation } from "./simulation";

useSimulatedClock();

async function deploy(size: number, trace: string[] = []): Promise<Simulation> {
  resetClock();
  const simulation = new Simulation(firstDefinition(size, RELEASES[0]), trace, new Set());
  await simulation.up();
  return simulation;
}

function fail({ network }: Simulation, ...faults: Fault[]): void {
  for (const fault of faults) inject(fault, network);
}

const votersIn = ({ network }: Simulation): string[] =>
  network.current!.voters.map(({ host }) => host).sort();

function setMembers({ project }: Simulation, members: string[]): void {
  project.definition = { ...project.definition, members };
}

test.each(["crash", "damage the data"] as const)(
  "up: adds a removed member again that a hung one still lists, after a third fault: %s",
  async (fault) => {
    const simulation = await deploy(5);
    fail(simulation, { fault: "crash", machine: 0 }, { fault: "hang the disk", machine: 2 });
    setMembers(simulation, ["f", "g", "h", "i", "j"]);
    const afterRemoval = 11;
    await simulation.up({ at: afterRemoval, fault: { fault, machine: 1 } });
    expect(votersIn(simulation)).not.toContain("a");
    setMembers(simulation, ["a", "g", "h", "i", "j"]);
    simulation.endFaults();

    await simulation.repair();

    expect(votersIn(simulation)).toEqual(["a", "g", "h", "i", "j"]);
  },
);

test.each(["during", "after"])(
  "up: starts a voter that a hung member does not list, %s a failed election",
  async (when) => {
    const simulation = await deploy(3);
    setMembers(simulation, ["d", "e", "f"]);
    const afterHealthCheck = 9;
    await simulation.up({ at: afterHealthCheck, fault: { fault: "hang the disk", machine: 1 } });
    expect(votersIn(simulation)).toEqual(["a", "b", "c", "d"]);
    fail(simulation, { fault: "crash", machine: 3 }, { fault: "lose the folder", machine: 0 });
    if (when === "after") simulation.network.settle();
    await simulation.up();
    simulation.endFaults();

    await simulation.repair();

    expect(votersIn(simulation)).toEqual(["d", "e", "f"]);
  },
);

test("up: does not stop the leader if its successor hangs, and the handover fails", async () => {
  let failedHandovers = 0;

  for (let at = 0; at < 60; at += 1) {
    const trace: string[] = [];
    const simulation = await deploy(3, trace);
    const { project } = simulation;
    project.definition = withSetting(project.definition, "etcd.settings.snapshotCount", "1");

    await simulation.up({ at, fault: { fault: "hang the disk", machine: 1 } });

    if (!trace.join("\n").includes("b: hang the disk\n  move the leadership to b")) continue;
    failedHandovers += 1;
    expect(isServing(project), trace.join("\n")).toBe(true);
  }

  expect(failedHandovers).toBeGreaterThan(0);
});

test.each([
  ["stay in the definition", ["a", "b", "c", "d", "e"], ["a", "b", "c", "k", "l"]],
  ["are removed from the definition", ["a", "b", "c"], ["a", "b", "c"]],
])("up: removes two hung members of five that %s, once they are off", async (_, members, expected) => {
  const simulation = await deploy(5);
  fail(simulation, { fault: "hang the disk", machine: 3 }, { fault: "hang the disk", machine: 4 });
  setMembers(simulation, members);
  simulation.endFaults();

  await simulation.repair();

  expect(votersIn(simulation)).toEqual(expected);
  expect(["d", "e"].map((name) => simulation.network.host(name).isOff)).toEqual([true, true]);
});

test("up: keeps two hung members of three, whose disks the user has to repair", async () => {
  const simulation = await deploy(3);
  fail(simulation, { fault: "hang the disk", machine: 1 }, { fault: "hang the disk", machine: 2 });
  simulation.endFaults();

  await simulation.repair();

  expect(votersIn(simulation)).toEqual(["a", "b", "c"]);
});
