/** Revocations between and during runs of `up`. The model fails a run that deletes the mark too early. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { editOf, firstDefinition } from "./model/edits";
import { faultOf } from "./model/faults";
import { expectCovered, forAll } from "./model/property";
import { isServing } from "./refusals";
import { Simulation } from "./simulation";

useSimulatedClock();

const revocation = faultOf(["revoke a watch"]);
const anyFault = fc.oneof(revocation, faultOf(["crash", "freeze", "hang the disk", "thaw", "down"]));

const round = fc.record({
  revocations: fc.array(revocation, { maxLength: 3 }),
  edits: fc.array(editOf(["setting", "grow", "shrink", "undo"]), { maxLength: 1 }),
  faults: fc.array(anyFault, { maxLength: 1 }),
  interruption: fc.option(fc.record({ at: fc.nat(40), fault: fc.oneof(fc.constant(undefined), anyFault) }), {
    nil: undefined,
  }),
});
const sequences = fc.record({ size: fc.constantFrom(1, 3, 3, 5), rounds: fc.array(round, { maxLength: 3 }) });

test("up: ends old watches without losing the quorum, whatever fails or is killed meanwhile", async () => {
  const covered = new Set<string>();

  await forAll(sequences, 100, async ({ size, rounds }, trace) => {
    const simulation = new Simulation(firstDefinition(size, RELEASES[0]), trace, covered);
    const { project, network } = simulation;
    await simulation.up();

    for (const { revocations, edits, faults, interruption } of rounds) {
      simulation.change({ edits, faults: [...revocations, ...faults] });
      network.settle();
      // A run that starts a stopped cluster assumes that no revocation falls into that second.
      const isTooEarly = interruption?.fault?.fault === "revoke a watch" && !isServing(project);
      await simulation.up(isTooEarly ? undefined : interruption);
    }

    simulation.endFaults();
    simulation.allowsDowntime = true;
    await simulation.repair();
    // A run that has found no quorum leaves the restarts to the next, whose plan shows them.
    if ((await simulation.up()) !== undefined) return;
    expect(network.running.filter(({ process }) => process?.hasOldWatch)).toEqual([]);
    expect(network.current?.watchMark).toBeUndefined();
  });

  expectCovered(covered, ["delete the", "move the leadership"]);
});
