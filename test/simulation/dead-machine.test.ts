/** Random edits and kills while machines are off. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { ExternalError, UsageError } from "../../lib/common/errors";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { editOf, firstDefinition, withSetting } from "./model/edits";
import { faultOf } from "./model/faults";
import { forAll } from "./model/property";
import { Simulation } from "./simulation";

useSimulatedClock();

const round = fc.record({
  edits: fc.array(editOf(["setting", "release", "grow", "shrink", "new name", "undo"]), { maxLength: 2 }),
  faults: fc.array(faultOf(["crash", "down"]), { maxLength: 1 }),
  allowsDowntime: fc.boolean(),
  interruption: fc.option(fc.record({ at: fc.nat(30) }), { nil: undefined, freq: 2 }),
});

const sequences = fc.record({
  size: fc.constantFrom(3, 3, 4, 5),
  release: fc.constantFrom(...RELEASES),
  /** A change that may be unfinished when the machines fail. */
  first: fc.record({ edits: fc.array(editOf(["setting", "release"]), { maxLength: 1 }), at: fc.nat(50) }),
  off: fc.uniqueArray(fc.constantFrom("a", "b", "c"), { minLength: 1, maxLength: 2 }),
  rounds: fc.array(round, { minLength: 1, maxLength: 3 }),
});

test("up: keeps the data and the quorum while machines are off, and finishes when they return", async () => {
  let waited = 0;

  await forAll(sequences, 100, async ({ size, release, first, off, rounds }, trace) => {
    const simulation = new Simulation(firstDefinition(size, release), trace, new Set());
    const { network, project } = simulation;
    expect(await simulation.up()).toBeUndefined();
    simulation.change({ edits: first.edits, faults: [] });
    await simulation.up({ at: first.at });
    for (const name of off) Object.assign(network.host(name), { isOff: true, process: undefined });
    trace.push(`off: ${off.join(", ")}`);
    for (const { allowsDowntime, interruption, ...changes } of rounds) {
      simulation.change(changes);
      network.settle();
      simulation.allowsDowntime = allowsDowntime;
      const error = await simulation.up(interruption);
      const isMissed = off.some((name) => project.definition.members.includes(name));
      if (isMissed) expect(error).toBeDefined();
      if (error instanceof UsageError && error.message.includes("cannot start with")) {
        const release = /\d+\.\d+\.\d+/.exec(error.remedy ?? "")![0];
        project.definition = withSetting(project.definition, "etcd.release", release);
        expect((await simulation.up())?.message, "the advice does not help").not.toContain(
          "cannot start with",
        );
      }
      if (
        !(error instanceof ExternalError) ||
        !error.message.includes("it is off") ||
        error.changed === "nothing"
      )
        continue;
      expect(network.isServing(network.current!)).toBe(true);
      if (error.message.includes("have to wait")) waited += 1;
    }
    for (const name of off) network.host(name).isOff = false;
    simulation.endFaults();
    await simulation.repair();
  });

  expect(waited).toBeGreaterThan(0);
});

test("up: removes a dead machine while another one is off, and keeps a healthy member until that one returns", async () => {
  resetClock();
  const simulation = new Simulation(firstDefinition(5, RELEASES[1]), [], new Set());
  const { network, project } = simulation;
  await simulation.up();
  for (const name of ["d", "e"]) Object.assign(network.host(name), { isOff: true, process: undefined });
  project.definition = { ...project.definition, members: ["a", "b", "d"] };

  expect((await simulation.up())?.message).toContain("d is not reachable");

  expect(network.current?.entries.map(({ host }) => host)).toEqual(["a", "b", "c", "d"]);
  network.host("d").isOff = false;
  expect(await simulation.up()).toBeUndefined();
  expect(network.current?.entries.map(({ host }) => host)).toEqual(["a", "b", "d"]);
});
