/** Sequences that the random ones reach about once in 3,000. Most are killed at every point. */
import { expect, test } from "vitest";
import { backupName } from "../../lib/backups/backup";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { firstDefinition, withSetting } from "./model/edits";
import type { FaultKind } from "./model/faults";
import { runRestore } from "./model/restore";
import { Restores } from "./model/restores";
import { Killed } from "./model/run";
import { addBackup } from "./model/up";
import { Simulation, type Interruption } from "./simulation";

useSimulatedClock();

const [V3_5, V3_6, V3_7] = RELEASES;

/** @param sequence returns the outcome of the run that is killed at `at` */
async function killedAnywhere(
  size: number,
  sequence: (simulation: Simulation, at: number) => Promise<Error | undefined>,
): Promise<void> {
  for (let at = 0, isKilled = true; isKilled; at += 1) {
    resetClock();
    const trace: string[] = [];
    const simulation = new Simulation(firstDefinition(size, V3_6), trace, new Set());
    try {
      isKilled = (await sequence(simulation, at)) instanceof Killed;
      simulation.endFaults();
      await simulation.repair();
    } catch (cause) {
      throw new Error(`${String(cause)}\n${trace.join("\n")}`, { cause });
    }
  }
}

const fail = (simulation: Simulation, ...faults: [FaultKind, machine: number][]): void =>
  simulation.change({ edits: [], faults: faults.map(([fault, machine]) => ({ fault, machine })) });

function setRelease({ project }: Simulation, release: string): void {
  project.definition = withSetting(project.definition, "etcd.release", release);
}

test("up: starts no member under its old ID if files are lost after a killed first deploy", () =>
  killedAnywhere(3, async (simulation, at) => {
    const outcome = await simulation.up({ at });
    fail(simulation, ["lose the folder", 1], ["delete the data while it runs", 0]);
    return outcome;
  }));

test("up: replaces a member whose data is damaged after a killed first deploy", () =>
  killedAnywhere(3, async (simulation, at) => {
    const outcome = await simulation.up({ at });
    fail(simulation, ["damage the data", 0]);
    return outcome;
  }));

test("up: leaves no data of a first attempt with different members", () =>
  killedAnywhere(4, async (simulation, at) => {
    const firstTwoStarted = 9;
    await simulation.up({ at: firstTwoStarted });
    fail(simulation, ["down", 0], ["lose the data", 1]);
    simulation.change({ edits: [{ edit: "new name", choice: 2 }], faults: [] });
    return simulation.up({ at });
  }));

test("up: does not miss the data of a member that a killed run has removed", () =>
  killedAnywhere(4, async (simulation, at) => {
    await simulation.up();
    fail(simulation, ["lose the data", 1]);
    const outcome = await simulation.up({ at });
    fail(simulation, ["lose the folder", 0], ["down", 0]);
    return outcome;
  }));

test("up: adds a removed member again after one of the other two has failed, and the edit was undone", () =>
  killedAnywhere(3, async (simulation, at) => {
    await simulation.up();
    const { project } = simulation;
    const { definition } = project;
    fail(simulation, ["crash", 1]);
    project.definition = { ...definition, members: ["a", "c"] };
    const outcome = await simulation.up({ at });
    fail(simulation, ["crash", 0]);
    project.definition = definition;
    return outcome;
  }));

test("up: refuses etcd 3.5 if a member already has 3.7", () =>
  killedAnywhere(3, async (simulation, at) => {
    await simulation.up();
    setRelease(simulation, V3_7);
    const outcome = await simulation.up({ at });
    const releases = [...simulation.network.hosts.values()].map(({ folder }) => folder?.dataRelease);
    setRelease(simulation, V3_5);
    if (releases.includes(V3_7)) expect((await simulation.up())?.message).toContain("directly");
    return outcome;
  }));

test("up: refuses to undo an upgrade while the last member with the old release leaves", async () => {
  let refusals = 0;
  await killedAnywhere(3, async (simulation, at) => {
    const { project } = simulation;
    await simulation.up();
    setRelease(simulation, V3_7);
    const outcome = await simulation.up({ at });
    fail(simulation, ["crash", 0]);
    simulation.endFaults();
    setRelease(simulation, V3_6);
    project.definition = { ...project.definition, members: ["b", "c"] };
    simulation.allowsDowntime = true;
    const { message = "" } = (await simulation.up()) ?? {};
    expect(message, "lost quorum").not.toContain("invalid downgrade");
    if (message.includes("the last member with that version leaves")) refusals += 1;
    return outcome;
  });
  expect(refusals).toBeGreaterThan(0);
});

test("restore: saves the writes to a member of an unfinished restore that thaws after the next one was killed", async () => {
  resetClock();
  const simulation = new Simulation(firstDefinition(1, V3_6), [], new Set());
  const { project, network } = simulation;
  const restores = new Restores(project);
  await simulation.up();
  const [first, second] = [1, 2].map((revision) => backupName(addBackup(project, "regular", revision)));
  const restore = (name?: string, interruption?: Interruption): Promise<unknown> =>
    simulation.run("restore", (run) => runRestore(restores, run, { name }), interruption);
  fail(simulation, ["lose the data", 0]);
  await restore(first, { at: "read the revisions", fault: { fault: "freeze", machine: 0 } });
  await restore(second, { at: "prepare a" });
  simulation.endFaults();
  const thawed = network.current!;
  expect(restores.sources.get(thawed)).toBe(first);

  expect((await simulation.up())?.message).toContain("not finished");
  expect(await restore(second)).toBeUndefined();

  const undo = project.backups.find((one) => backupName(one) === project.restore?.undo);
  expect(undo?.revision, "lost write").toBe(thawed.revision);
});

test("up: ends if the members stop while one is corrupt", async () => {
  resetClock();
  const simulation = new Simulation(firstDefinition(4, V3_6), [], new Set());
  await simulation.up();
  fail(simulation, ["delete the data while it runs", 0], ["corrupt the data", 2]);

  const afterBackup = 5;
  const error = await simulation.up({ at: afterBackup, fault: { fault: "down", machine: 0 } });

  expect(error?.message).toContain("no quorum");
});

test.each([3, 4, 5])(
  "up: does not spread the data that a new member has copied from the corrupt leader of %i",
  async (size) => {
    let copies = 0;
    for (let at = 0, isInjected = true; isInjected; at += 1) {
      resetClock();
      const trace: string[] = [];
      const simulation = new Simulation(firstDefinition(size, V3_6), trace, new Set());
      await simulation.up();
      simulation.project.definition = firstDefinition(size + 1, V3_6);

      await simulation.up({ at, fault: { fault: "corrupt the data", machine: 0 } });
      isInjected = trace.some((line) => line.endsWith("corrupt the data"));
      if (simulation.network.running.filter(({ disk }) => disk?.isCorrupt).length > 1) copies += 1;

      await simulation.repair().catch((cause: unknown) => {
        throw new Error(`${String(cause)}\n${trace.join("\n")}`, { cause });
      });
    }
    expect(copies).toBeGreaterThan(0);
  },
);

test("up: replaces a dead member before a running learner, which waits for healthy members", async () => {
  resetClock();
  const simulation = new Simulation(firstDefinition(5, V3_6), [], new Set());
  await simulation.up();
  fail(simulation, ["lose the folder", 0]);
  const beforePromotion = 30;
  await simulation.up({ at: beforePromotion });
  expect(simulation.network.current?.voters).toHaveLength(4);
  fail(simulation, ["delete the data while it runs", 0], ["lose the folder", 1]);

  expect(await simulation.up()).toBeUndefined();
});

test("up: restarts no member while another one has not joined since the first deploy", async () => {
  resetClock();
  const simulation = new Simulation(firstDefinition(3, V3_6), [], new Set());
  const { project, network } = simulation;
  const afterLastStart = 11;
  await simulation.up({ at: afterLastStart, fault: { fault: "freeze", machine: 2 } });
  expect(network.current?.entries.map(({ hasJoined }) => hasJoined)).toEqual([true, true, false]);
  project.definition = withSetting(project.definition, "etcd.settings.snapshotCount", "5");

  expect((await simulation.up())?.message).toContain("would lose its quorum");

  simulation.endFaults();
  expect(await simulation.up()).toBeUndefined();
});

test("up: lets a member of an abandoned first deploy join only without a downgrade", async () => {
  resetClock();
  const covered = new Set<string>();
  const simulation = new Simulation(firstDefinition(4, V3_6), [], covered);
  const { project, network } = simulation;
  await simulation.up({ at: 7 });
  project.definition = { ...project.definition, members: ["b", "c", "d"] };
  await simulation.up();
  expect(network.host("a").disk).toBeDefined();
  project.definition = firstDefinition(4, V3_5);

  await simulation.repair();

  expect(covered).toContain("join during a downgrade");
});

test("up: replaces a copy of the corrupt leader that runs a newer release, after that leader has crashed", async () => {
  resetClock();
  const trace: string[] = [];
  const simulation = new Simulation(firstDefinition(3, V3_5), trace, new Set());
  await simulation.up();
  const edits = [
    { edit: "new names", choice: 0 },
    { edit: "release", choice: 1 },
  ] as const;
  simulation.change({ edits, faults: [] });

  const beforeFirstJoin = 14;
  await simulation.up({ at: beforeFirstJoin, fault: { fault: "corrupt the data", machine: 0 } });
  expect(simulation.network.host("d").disk?.isCorrupt).toBe(true);
  fail(simulation, ["crash", 0]);
  simulation.endFaults();

  await simulation.repair().catch((cause: unknown) => {
    throw new Error(`${String(cause)}\n${trace.join("\n")}`, { cause });
  });
});

test.each([
  ["follower", 2, "c"],
  ["leader", 0, "a"],
])(
  "up: changes no other member while the disk of a %s hangs, but removes that one",
  async (_, machine, sick) => {
    resetClock();
    const simulation = new Simulation(firstDefinition(3, V3_6), [], new Set());
    const { project, network } = simulation;
    await simulation.up();
    const without = (name: string) => ({
      ...project.definition,
      members: ["a", "b", "c"].filter((one) => one !== name),
    });
    fail(simulation, ["hang the disk", machine]);
    network.settle();

    project.definition = without("b");
    expect((await simulation.up())?.message).toContain("so b is not changed");

    project.definition = without(sick);
    expect(await simulation.up()).toBeUndefined();
    expect(network.current?.entries.map(({ host }) => host)).toEqual(project.definition.members);
  },
);

test("up: fails safely if an upgrade is undone without a quorum, after a killed removal has completed it", async () => {
  resetClock();
  const covered = new Set<string>();
  const simulation = new Simulation(firstDefinition(3, V3_6), [], covered);
  const { project, network } = simulation;
  await simulation.up();
  const { definition } = project;
  fail(simulation, ["freeze", 0], ["hang the disk", 1]);
  project.definition = { members: ["a", "c"], settings: { "etcd.release": V3_7 } };
  network.settle();
  simulation.allowsDowntime = true;
  const afterRemoval = 31;
  await simulation.up({ at: afterRemoval });
  fail(simulation, ["crash", 0]);
  project.definition = definition;
  simulation.endFaults();

  await simulation.repair();

  expect(covered).toContain("undone upgrade after an interrupted removal");
});

test("up: refuses to remove the last member with 3.5 while another has 3.7, until that edit is undone", async () => {
  resetClock();
  const covered = new Set<string>();
  const simulation = new Simulation(firstDefinition(3, V3_5), [], covered);
  const { project, network } = simulation;
  const afterFirstStart = 7;
  await simulation.up({ at: afterFirstStart });
  setRelease(simulation, V3_7);
  await simulation.up({ at: afterFirstStart });
  project.definition = { ...project.definition, members: ["d", "b", "c"] };
  await simulation.repair();
  expect(covered).toContain("removal while the members are two versions apart");

  project.definition = { ...project.definition, members: ["a", "b", "c"] };
  await simulation.repair();

  expect(network.running.map(({ process }) => process!.settings["etcd.release"])).toEqual([V3_6, V3_6, V3_6]);
});
