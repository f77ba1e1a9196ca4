/** Random edits, faults and kills against a model of etcd: docs/CONTRIBUTING.md#simulation. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { ALL_EDITS, editOf, firstDefinition } from "./model/edits";
import { ALL_FAULTS, faultOf } from "./model/faults";
import { expectCovered, forAll } from "./model/property";
import { REFUSALS } from "./refusals";
import { Simulation } from "./simulation";

useSimulatedClock();

const anyFault = faultOf(ALL_FAULTS);
const edits = fc.array(editOf(ALL_EDITS), { maxLength: 2 });
const faults = fc.oneof(fc.constant([]), fc.array(anyFault, { maxLength: 2 }));

const round = fc.record({
  edits,
  faults,
  /** Otherwise, the run may begin during an election. */
  waits: fc.boolean(),
  allowsDowntime: fc.boolean(),
  interruption: fc.option(fc.record({ at: fc.nat(40), fault: fc.oneof(fc.constant(undefined), anyFault) }), {
    nil: undefined,
  }),
});

const sequences = fc.record({
  size: fc.constantFrom(1, 3, 3, 5, 2, 4),
  release: fc.constantFrom(...RELEASES),
  isLarge: fc.boolean(),
  isNew: fc.constantFrom(false, false, false, true),
  rounds: fc.array(round, { maxLength: 4 }),
  last: fc.record({ edits, faults }),
});

test("up: keeps the data and the quorum, and repairs every sequence of edits, faults and kills", async () => {
  const covered = new Set<string>();

  await forAll(sequences, 500, async ({ size, release, isLarge, isNew, rounds, last }, trace) => {
    const simulation = new Simulation(firstDefinition(size, release), trace, covered);
    simulation.network.isLarge = isLarge;
    if (!isNew) expect(await simulation.up()).toBeUndefined();
    for (const round of rounds) {
      simulation.change(round);
      if (round.waits) simulation.network.settle();
      simulation.allowsDowntime = round.allowsDowntime;
      await simulation.up(round.interruption);
    }
    simulation.change(last);
    simulation.endFaults();
    await simulation.repair();
  });

  const steps = ["create", "start", "replace", "disarm", "add", "restart", "remove"];
  // rare.test.ts and large.test.ts have these.
  const rare = [
    "removal of the old release",
    "removal while the members are two versions apart",
    "corrupt member that was stopped",
    "undone upgrade after an interrupted removal",
  ];
  // blocked.test.ts has these.
  const blocked = [
    "old log",
    "blocker",
    "blocker without a quorum",
    "blocker of a member that leaves",
    "start with a different release",
  ];
  const refusals = Object.keys(REFUSALS).filter((one) => !rare.includes(one) && !blocked.includes(one));
  const expected = [
    ...steps,
    "promote",
    "move the leadership",
    "enable the downgrade",
    "cancel the",
    ...refusals,
  ];
  expectCovered(covered, expected);
});
