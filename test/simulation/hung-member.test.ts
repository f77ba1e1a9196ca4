/** A member whose disk hangs still reports the member list that it had before. */
import { expect, test } from "vitest";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { firstDefinition } from "./model/edits";
import { inject, type Fault } from "./model/faults";
import { Simulation } from "./simulation";

useSimulatedClock();

async function deploy(size: number): Promise<Simulation> {
  resetClock();
  const simulation = new Simulation(firstDefinition(size, RELEASES[0]), [], new Set());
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
