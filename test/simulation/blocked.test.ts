/** Members that only the user can repair: an old disk has returned, or the machine reports a blocker. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { backupName } from "../../lib/backups/backup";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { ALL_EDITS, editOf, firstDefinition, withSetting } from "./model/edits";
import { ALL_FAULTS, BLOCKER_FAULTS, faultOf, OLD_LOG_FAULTS, type FaultKind } from "./model/faults";
import { ModelMachines } from "./model/machines";
import { expectCovered, forAll } from "./model/property";
import { runRestore } from "./model/restore";
import { Restores } from "./model/restores";
import { addBackup } from "./model/up";
import { isServing } from "./refusals";
import { Simulation } from "./simulation";

useSimulatedClock();

const BLOCKING_FAULTS = [...OLD_LOG_FAULTS, ...BLOCKER_FAULTS];
const anyFault = fc.oneof(faultOf(BLOCKING_FAULTS), faultOf(ALL_FAULTS));

const round = fc.record({
  edits: fc.array(editOf(ALL_EDITS), { maxLength: 1 }),
  faults: fc.array(anyFault, { maxLength: 2 }),
  allowsDowntime: fc.boolean(),
  interruption: fc.option(fc.record({ at: fc.nat(30), fault: fc.oneof(fc.constant(undefined), anyFault) }), {
    nil: undefined,
    freq: 2,
  }),
});

const sequences = fc.record({
  size: fc.constantFrom(3, 3, 5, 5, 1, 2, 4),
  release: fc.constantFrom(...RELEASES),
  first: faultOf(BLOCKING_FAULTS),
  rounds: fc.array(round, { maxLength: 3 }),
});

test("up: leaves blocked members alone in every sequence, and its advice repairs them", async () => {
  const covered = new Set<string>();

  await forAll(sequences, 100, async ({ size, release, first, rounds }, trace) => {
    const simulation = new Simulation(firstDefinition(size, release), trace, covered);
    expect(await simulation.up()).toBeUndefined();
    simulation.change({ edits: [], faults: [first] });
    for (const round of rounds) {
      simulation.change(round);
      simulation.allowsDowntime = round.allowsDowntime;
      await simulation.up(round.interruption);
    }
    simulation.endFaults();
    await simulation.repair();
  });

  expectCovered(covered, ["old log", "blocker"]);
});

type Faults = readonly (readonly [FaultKind, machine: number])[];

function fail(simulation: Simulation, faults: Faults): void {
  simulation.change({ edits: [], faults: faults.map(([fault, machine]) => ({ fault, machine })) });
  simulation.network.settle();
}

async function deploy(size: number, faults: Faults): Promise<Simulation> {
  resetClock();
  const simulation = new Simulation(firstDefinition(size, RELEASES[1]), [], new Set());
  await simulation.up();
  fail(simulation, faults);
  return simulation;
}

function setMembers({ project }: Simulation, names: string): void {
  project.definition = { ...project.definition, members: Array.from(names) };
}

function set({ project }: Simulation, key: string, value: string): void {
  project.definition = withSetting(project.definition, key, value);
}

const listedIn = ({ network }: Simulation): string =>
  network.current!.entries.map(({ host }) => host).join("");

const processesOf = ({ network }: Simulation): unknown[] =>
  network.running.map(({ process }) => process!.startedAt);

const NAMES_C = /^c (is blocked|has the data of member)/;
const UNUSABLE: [string, Faults][] = [
  ["has a removed member's log", [["return a removed member's log", 2]]],
  ["waits with a log from before a restore", [["boot with a log from before a restore", 2]]],
  ["runs without its disk", [["unmount the disk", 2]]],
  [
    "is stopped without its disk",
    [
      ["unmount the disk", 2],
      ["crash", 2],
    ],
  ],
  [
    "is stopped, and cannot start",
    [
      ["forbid the binary", 2],
      ["crash", 2],
    ],
  ],
];
const SERVING: [string, Faults] = ["serves, but could not start again", [["forbid the binary", 2]]];

describe.each([...UNUSABLE, SERVING])("up, if a member %s", (_, faults) => {
  test.each(["crash", "down"] as const)("starts the others, and then names it, after: %s", async (fault) => {
    const simulation = await deploy(5, [...faults, [fault, 0]]);

    expect((await simulation.up())?.message).toMatch(NAMES_C);

    expect(simulation.network.running.map(({ name }) => name)).toEqual(
      expect.arrayContaining(Array.from("abde")),
    );
    await simulation.repair();
  });

  test.each(["ab", "abd"])("removes or replaces its machine: %s", async (names) => {
    const simulation = await deploy(3, faults);
    setMembers(simulation, names);

    expect(await simulation.up()).toBeUndefined();

    expect(listedIn(simulation)).toBe(names);
  });

  test("removes a different machine that is dead", async () => {
    const simulation = await deploy(5, faults);
    Object.assign(simulation.network.host("e"), { isOff: true, process: undefined });
    setMembers(simulation, "abcd");

    expect((await simulation.up())?.message).toMatch(NAMES_C);

    expect(listedIn(simulation)).toBe("abcd");
    await simulation.repair();
  });

  test.each([RELEASES[0], RELEASES[2]])("postpones the change to etcd %s", async (release) => {
    const simulation = await deploy(3, faults);
    const before = processesOf(simulation);
    set(simulation, "etcd.release", release);

    expect(await simulation.up()).toBeDefined();

    expect(processesOf(simulation)).toEqual(before);
    expect(simulation.network.current!.downgradeTo).toBeUndefined();
    await simulation.repair();
  });
});

test.each(UNUSABLE)("up: postpones restarts and growth if a member %s", async (_, faults) => {
  const simulation = await deploy(3, faults);
  const before = processesOf(simulation);
  setMembers(simulation, "abcd");
  set(simulation, "etcd.settings.snapshotCount", "1");

  expect((await simulation.up())?.message).toMatch(/have to wait:\n +d: add.*\n +[ab]: restart/);

  expect(processesOf(simulation)).toEqual(before);
  await simulation.repair();
});

test("up: restarts and adds the others while a member serves that could not start again", async () => {
  const simulation = await deploy(3, SERVING[1]);
  setMembers(simulation, "abcd");
  set(simulation, "etcd.settings.snapshotCount", "1");

  expect((await simulation.up())?.message).toBe("c is blocked: its binary cannot run");

  const counts = simulation.network.running.map(
    ({ process }) => process!.settings["etcd.settings.snapshotCount"],
  );
  expect(counts).toEqual(["1", "1", undefined, "1"]);
  await simulation.repair();
});

test("up: postpones restarts while a member still serves whose disk was swapped for an old one", async () => {
  const simulation = await deploy(3, []);
  const host = simulation.network.host("c");
  const { process } = host;
  fail(simulation, [["return a removed member's log", 2]]);
  host.process = process;
  set(simulation, "etcd.settings.snapshotCount", "1");

  expect((await simulation.up())?.message).toMatch(/have to wait:\n +[ab]: restart/);

  await simulation.repair();
});

test("up: does not start a member with a different release while another one is blocked", async () => {
  const simulation = await deploy(5, [
    ["return a removed member's log", 2],
    ["crash", 0],
  ]);
  set(simulation, "etcd.release", RELEASES[2]);

  expect((await simulation.up())?.message).toMatch(/^a cannot start with etcd/);

  await simulation.repair();
});

test.each(["damage the data", "return a removed member's log"] as const)(
  "up: names a blocked member whose vote is needed after a second fault: %s",
  async (fault) => {
    const simulation = await deploy(3, [
      ["unmount the disk", 2],
      ["crash", 2],
      [fault, 1],
    ]);

    expect((await simulation.up())?.message).toMatch(NAMES_C);

    await simulation.repair();
    expect(isServing(simulation.project)).toBe(true);
  },
);

describe.each(BLOCKER_FAULTS)("up, after two members of three have the fault: %s", (fault) => {
  test.each(["thaw", "down"] as const)("names both, and advises no restore, after: %s", async (second) => {
    const simulation = await deploy(3, [
      [fault, 1],
      [fault, 2],
      [second, 0],
    ]);

    const error = await simulation.up();

    expect(error).toMatchObject({
      message: expect.stringMatching(/^b is blocked.*\nc is blocked/) as string,
      remedy: "run `unblock b`\nrun `unblock c`",
    });
    await simulation.repair();
    expect(isServing(simulation.project)).toBe(true);
  });
});

describe.each(OLD_LOG_FAULTS)("after the fault: %s", (fault) => {
  test("up: does not move the log if it is also damaged", async () => {
    const simulation = await deploy(3, [
      [fault, 2],
      ["damage the data", 2],
      ["down", 0],
    ]);

    expect((await simulation.up())?.message).toMatch(NAMES_C);

    await simulation.repair();
  });

  test("up: adds a former member's machine with that log", async () => {
    const simulation = await deploy(4, []);
    const { disk } = simulation.network.host("d");
    setMembers(simulation, "abc");
    await simulation.up();
    simulation.network.host("d").disk = disk;
    fail(simulation, [[fault, 3]]);
    setMembers(simulation, "abcd");

    expect(await simulation.up()).toBeUndefined();

    expect(listedIn(simulation)).toBe("abcd");
  });

  test("restore: replaces the log, and keeps it", async () => {
    const simulation = await deploy(3, [[fault, 2]]);
    const { project, network } = simulation;
    const { disk } = network.host("c");
    const restores = new Restores(project);
    const name = backupName(addBackup(project, "regular", network.current!.revision));

    expect(await simulation.run("restore", (run) => runRestore(restores, run, { name }))).toBeUndefined();

    expect([...restores.oldData.values()]).toContain(disk);
    expect(await simulation.up()).toBeUndefined();
  });
});

test("up: removes a machine that boots with an old log at any point before its data is moved", async () => {
  const fault = { fault: "boot with a log from before a restore", machine: 2 } as const;
  // At later points, c has no data, so the fault would hit a different machine.
  for (let at = 0; at <= 18; at += 1) {
    const simulation = await deploy(3, [["return a removed member's log", 2]]);
    setMembers(simulation, "def");

    await simulation.up({ at, fault });
    await simulation.repair();

    expect(listedIn(simulation)).toBe("def");
  }
});

test.each<[string, Faults]>([
  ["up has started", []],
  ["has booted before the run", [["boot with a log from before a restore", 2]]],
])("model: rejects moving the data of a running member that %s", async (_, faults) => {
  const simulation = await deploy(3, faults);

  const move = simulation.run("move", (run) => new ModelMachines(simulation.project, run).setDataAside("c"));

  await expect(move).rejects.toThrow("the data of c is moved while it runs");
});

test("up: reports a lost quorum, even if a new member's machine is blocked", async () => {
  const simulation = await deploy(3, [["forbid the binary", 0]]);
  setMembers(simulation, "def");
  await simulation.up();
  setMembers(simulation, "abc");
  fail(simulation, [
    ["unmount the disk", 4],
    ["crash", 4],
    ["damage the data", 3],
  ]);
  expect((await simulation.up())?.message).toContain("the members have no quorum");
  await simulation.repair();
});

test.each([
  ["stays", "bcd"],
  ["leaves", "abd"],
  ["leaves with the damaged one", "bde"],
])("up: without a quorum, first names a blocked member that %s, and its repair helps", async (_, names) => {
  const simulation = await deploy(3, [
    ["unmount the disk", 2],
    ["crash", 2],
    ["damage the data", 0],
  ]);
  setMembers(simulation, names);

  expect(await simulation.up()).toMatchObject({
    message: expect.stringContaining("the members have no quorum") as string,
    remedy: expect.stringMatching(/^c is blocked.*\n {2}run `unblock c`\n[^]*restore/) as string,
  });

  await simulation.repair();
  expect(Array.from(listedIn(simulation)).sort().join("")).toBe(names);
});
