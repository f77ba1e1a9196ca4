/** The revision that a restore chooses if names in the store, or the members, are far ahead of the clock. */
import { expect, test } from "vitest";
import { backupName } from "../../lib/backups/backup";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { firstDefinition } from "./model/edits";
import { runRestore, type ModelRequest } from "./model/restore";
import { Restores } from "./model/restores";
import { addBackup } from "./model/up";
import { Simulation } from "./simulation";

useSimulatedClock();

const GAP = 1e9;
const BACKUP_REVISION = 1e6;
/** The clock is too early to count. */
const WITHOUT_NAMES = BACKUP_REVISION + GAP;

async function setUp() {
  resetClock(Date.UTC(2020, 0));
  const simulation = new Simulation(firstDefinition(3, RELEASES[1]), [], new Set());
  const { project, network } = simulation;
  const restores = new Restores(project);
  await simulation.up();
  const add = (revision: number): string => backupName(addBackup(project, "regular", revision));
  const name = add(BACKUP_REVISION);

  const restore = async (request: ModelRequest = {}) => {
    let lines: string[] = [];
    const error = await simulation.run("restore", (run) => {
      lines = run.lines;
      return runRestore(restores, run, { name, ...request });
    });
    const warnings = lines.filter((line) => line.startsWith("warning") && !line.includes("locks"));
    return { error: error?.message, warnings, revision: project.restore?.revision };
  };
  return { project, network, add, restore };
}

test("restore: counts a name that is 10^12 ahead, and warns about each higher one", async () => {
  const { add, restore } = await setUp();
  add(WITHOUT_NAMES + 1e12);
  const warnings = [1, 2].map((more): unknown => expect.stringContaining(add(WITHOUT_NAMES + 1e12 + more)));

  expect(await restore({ dryRun: true })).toEqual({ warnings });
  expect(await restore()).toEqual({ warnings, revision: WITHOUT_NAMES + 1e12 + GAP });
});

test("restore: restores a backup whose name it has ignored", async () => {
  const { add, restore } = await setUp();
  const name = add(5e14);

  expect(await restore()).toMatchObject({ revision: WITHOUT_NAMES });
  expect(await restore({ name })).toEqual({ warnings: [], revision: 5e14 + GAP });
});

test.each([1e15 - 1, 1e15 - GAP - 2])(
  "restore: refuses a backup with revision %i before it stops a member, and accepts a different one",
  async (revision) => {
    const { network, add, restore } = await setUp();
    const name = add(revision);
    const refusal = { error: expect.stringContaining("too high"), revision: undefined };

    expect(await restore({ name, dryRun: true })).toMatchObject(refusal);
    expect(await restore({ name })).toMatchObject(refusal);
    expect(network.running).toHaveLength(3);
    expect(await restore()).toMatchObject({ error: undefined, revision: WITHOUT_NAMES });
  },
);

test.each([{ withoutUndo: false }, { withoutUndo: true }])(
  "restore: succeeds on the second run if stopped members are far ahead, with %o",
  async (request) => {
    const { network, restore } = await setUp();
    network.current!.revision = 5e14;
    network.pass(0);
    for (const host of network.running) host.process = undefined;

    expect((await restore(request)).error).toContain("higher than expected");
    const { error, revision } = await restore(request);
    expect(error).toBeUndefined();
    expect(revision).toBeGreaterThan(5e14);
  },
);
