/** Databases above the limit for hashes, whose corruption no alarm and no health check reports. */
import { expect, test } from "vitest";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES, type Network } from "./model/cluster";
import { firstDefinition, type Edit } from "./model/edits";
import { Killed } from "./model/run";
import { Simulation } from "./simulation";

useSimulatedClock();

const EDITS = ["setting", "grow", "shrink", "new name"] as const;

/** The leader is `a`. Shrinking leaves only this member. */
async function editedCluster(edit: Edit["edit"]): Promise<Simulation> {
  resetClock();
  const simulation = new Simulation(firstDefinition(3, RELEASES[1]), [], new Set());
  simulation.network.isLarge = true;
  await simulation.up();
  await simulation.up();
  expect(simulation.network.hashed).toEqual([]);

  simulation.change({ edits: [{ edit, choice: 1 }], faults: [] });
  return simulation;
}

test.each(EDITS)("up: hashes each member once for the edit %s", async (edit) => {
  const simulation = await editedCluster(edit);

  expect(await simulation.up()).toBeUndefined();

  expect(simulation.network.hashed).toEqual(["a", "b", "c"]);
});

test.each(EDITS)("up: repairs a corrupt leader before the edit %s, even if it is killed", async (edit) => {
  for (let at = 0, isKilled = true; isKilled; at += 1) {
    const simulation = await editedCluster(edit);
    simulation.network.host("a").disk!.isCorrupt = true;

    isKilled = (await simulation.up({ at })) instanceof Killed;

    await simulation.repair();
    expect(
      simulation.network.running.filter(({ disk }) => disk?.isCorrupt),
      "lost write",
    ).toEqual([]);
  }
});

test.each([
  ["grow", "a"],
  ["shrink", "a"],
  ["grow", "abc"],
  ["setting", "ab"],
] as const)(
  "up: before the edit %s, compares the stopped members %s after their start",
  async (edit, stopped) => {
    const simulation = await editedCluster(edit);
    const { network } = simulation;
    network.host("a").disk!.isCorrupt = true;
    for (const name of stopped) network.host(name).process = undefined;
    network.settle();

    expect((await simulation.up())?.message).toBe("the data of a differs from the majority's");
    expect(await simulation.up()).toBeUndefined();

    expect(
      network.running.filter(({ disk }) => disk?.isCorrupt),
      "lost write",
    ).toEqual([]);
  },
);

test.each(EDITS)("up: only restarts members if compactions prevent the comparison: %s", async (edit) => {
  const simulation = await editedCluster(edit);
  simulation.network.isCompacting = true;

  const error = await simulation.up();

  expect(error?.message ?? "done").toMatch(edit === "setting" ? "done" : "cannot compare the data");
  expect(simulation.network.current?.entries.map(({ host }) => host)).toEqual(["a", "b", "c"]);
  expect(simulation.network.hashed).toHaveLength(6);
});

test.each<[string, (network: Network) => unknown, string[]]>([
  ["all agree", () => undefined, ["a", "b", "c"]],
  ["compactions prevent the comparison", (network) => (network.isCompacting = true), []],
  ["c is corrupt", (network) => (network.host("c").disk!.isCorrupt = true), ["a", "b"]],
  ["c is stopped", (network) => (network.host("c").process = undefined), ["a", "b"]],
])("up: restarts only members of a majority as proven sound: %s", async (_, cause, expected) => {
  const simulation = await editedCluster("setting");
  cause(simulation.network);
  simulation.network.settle();

  expect(await simulation.up()).toBeUndefined();

  expect(simulation.network.startedAsSound.toSorted()).toEqual(expected);
});

test("up: keeps damaged data if the other members cannot be compared", async () => {
  const simulation = await editedCluster("undo");
  simulation.change({ edits: [], faults: [{ fault: "damage the data", machine: 2 }] });
  simulation.network.isCompacting = true;

  expect((await simulation.up())?.message).toContain("cannot compare the data");

  expect(simulation.network.host("c").disk).toBeDefined();
});

test("up: hashes the other members only once if one cannot start with its data", async () => {
  const simulation = await editedCluster("undo");
  simulation.change({ edits: [], faults: [{ fault: "damage the data", machine: 2 }] });

  expect(await simulation.up()).toBeUndefined();

  expect(simulation.network.hashed).toEqual(["a", "b"]);
});
