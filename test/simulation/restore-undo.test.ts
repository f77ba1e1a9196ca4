/** What the next command does with an undo that is incomplete, or cannot be saved. */
import { expect, test } from "vitest";
import { backupName, parseBackupName } from "../../lib/backups/backup";
import { CdktfEtcdError } from "../../lib/common/errors";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { firstDefinition } from "./model/edits";
import { runRestore, type ModelRequest } from "./model/restore";
import { Restores } from "./model/restores";
import { addBackup } from "./model/up";
import { Simulation } from "./simulation";

useSimulatedClock();

/** Three members with two backups. */
async function setUp() {
  resetClock();
  const simulation = new Simulation(firstDefinition(3, RELEASES[1]), [], new Set());
  const { project, network } = simulation;
  const restores = new Restores(project);
  await simulation.up();
  const old = network.current!;
  const [name, other] = [1, 2].map((revision) => backupName(addBackup(project, "regular", revision)));

  const restore = async (request: ModelRequest) => {
    let lines: string[] = [];
    const error = await simulation.run("restore", (run) => {
      lines = run.lines;
      return runRestore(restores, run, request);
    });
    const { code, remedy } = error instanceof CdktfEtcdError ? error : { code: undefined, remedy: undefined };
    const output = [...lines, error?.message, remedy].filter(Boolean).join("\n");
    return { code, output, undo: /to undo .* --from (\S+)/.exec(output)?.[1] };
  };
  /** Ends a restore of `name` with a partly written record, before it has saved the final state. */
  const restoreUntil = async (phase: "switching" | "done"): Promise<string> => {
    restores.brokenWrite = { after: phase === "done" ? 2 : 1, isStored: true };
    const { output } = await restore({ name });
    restores.brokenWrite = undefined;
    expect(project.restore?.phase).toBe(phase);
    return output;
  };
  const hasAllWrites = (undo = ""): boolean => parseBackupName(undo)?.revision === old.revision;
  return { simulation, project, network, restores, name, other, restore, restoreUntil, hasAllWrites };
}

test("restore: a repeat after a partly written record keeps the new writes, and prints the whole undo", async () => {
  const { network, name, restore, restoreUntil, hasAllWrites } = await setUp();
  expect(await restoreUntil("done")).toContain(`to continue it, run: cdktf-etcd restore --from ${name}\n`);
  const restored = network.current;

  const { code, output, undo } = await restore({ name });

  expect([code, hasAllWrites(undo)], output).toEqual(["ERR_USAGE", true]);
  expect(network.current).toBe(restored);
  expect(output).toMatch(/backup take.*\nto undo the last restore.*\n.*add --start-over/);
  expect((await restore({ name, startOver: true })).code).toBeUndefined();
  expect(network.current).not.toBe(restored);
});

test("restore --start-over: advises continuing without that option", async () => {
  const { restores, name, restore } = await setUp();
  restores.brokenWrite = { after: 2, isStored: false };
  expect((await restore({ name, startOver: true })).output).toContain(
    `to continue it, run: cdktf-etcd restore --from ${name}\n`,
  );
  restores.brokenWrite = undefined;
  expect((await restore({ name })).output).toMatch(/^continuing[^]*restored cluster/);
});

test.for(["switching", "done"] as const)(
  "restore: refuses the live snapshot as an undo each time in the phase %s, unless it is forced",
  async (phase) => {
    const { network, project, restores, restore, restoreUntil, hasAllWrites } = await setUp();
    await restoreUntil(phase);
    const live = project.restore?.undo;

    for (let attempt = 0; attempt < 2; attempt += 1) {
      const { code, output, undo } = await restore({ name: live });
      expect([code, hasAllWrites(undo)], output).toEqual(["ERR_USAGE", true]);
      expect(output).toContain("lacks the last writes");
    }
    await restore({ name: live, startOver: true });
    expect(restores.sources.get(network.current!)).toBe(live);
  },
);

test("restore --dry-run: says that it would continue an unfinished restore", async () => {
  const { project, name, restore, restoreUntil } = await setUp();
  await restoreUntil("switching");

  expect((await restore({ name, dryRun: true })).output).toContain("would continue the unfinished restore");
  expect(project.restore?.phase).toBe("switching");
});

test("restore --dry-run: refuses a repeat and an incomplete undo, and changes nothing", async () => {
  const { project, name, restore, restoreUntil } = await setUp();
  await restoreUntil("done");
  const before = structuredClone([project.restore, project.backups]);

  for (const asked of [name, project.restore?.undo]) {
    const { code, output } = await restore({ name: asked, dryRun: true });
    expect(code).toBe("ERR_USAGE");
    expect(output).toMatch(/to undo the last restore[^]*old data directories[^]*add --start-over/);
  }
  expect((await restore({ name, dryRun: true, startOver: true })).output).toContain("dry run passed");
  expect([project.restore, project.backups]).toEqual(before);
});

test.for(["--start-over", "a different backup"])("restore: %s first completes the last undo", async (how) => {
  const { name, other, restore, restoreUntil, hasAllWrites } = await setUp();
  await restoreUntil("done");

  const { output, undo } = await restore(
    how === "--start-over" ? { name, startOver: true } : { name: other },
  );

  expect(output).toMatch(/to undo the previous restore[^]*restored cluster[^]*to undo this/);
  expect(hasAllWrites(undo)).toBe(true);
});

test("restore: completes the undo of an unfinished restore even after a failed --start-over", async () => {
  const { project, restores, name, restore, restoreUntil, hasAllWrites } = await setUp();
  await restoreUntil("switching");
  const live = project.restore?.undo;
  restores.isStoreFull = true;
  restores.brokenWrite = { after: 0, isStored: true };
  await restore({ name, startOver: true });
  expect(project.restore?.phase).toBe("stopping");
  restores.isStoreFull = false;
  restores.brokenWrite = undefined;

  const refusal = await restore({ name: live, dryRun: true });
  const [, advised] = /lacks the last writes[^]*not finished; .* --from (\S+)\n/.exec(refusal.output) ?? [];
  expect(advised, refusal.output).toBe(name);
  const { code, output, undo } = await restore({ name: advised });

  expect([code, hasAllWrites(undo)], output).toEqual([undefined, true]);
});

test("restore: repeats a finished restore only with --start-over, even if the cluster does not serve", async () => {
  const { simulation, name, restore } = await setUp();
  await restore({ name });
  const faults = [0, 1].map((machine) => ({ fault: "crash", machine }) as const);
  simulation.change({ edits: [], faults });
  expect((await restore({ name })).output).toMatch(/already restored\n.*run `cdktf-etcd up`/);
  expect((await restore({ name, startOver: true })).output).toContain("restored cluster");
});

test.for(["serves", "is down"])(
  "restore: names --without-undo last if the undo cannot be stored and the cluster %s",
  async (state) => {
    const { simulation, restores, name, restore } = await setUp();
    restores.isStoreFull = true;
    if (state === "is down") simulation.change({ edits: [], faults: [{ fault: "down", machine: 0 }] });
    expect((await restore({ name })).output).toMatch(/to (retry|continue), run: [^]*\n.*add --without-undo$/);

    const { code, output } = await restore({ name, withoutUndo: true });

    expect(code, output).toBeUndefined();
    expect(output).toMatch(/restored cluster.*\nno undo was saved.*data\.before-/);
    expect((await restore({ name })).output).toMatch(
      /already restored\n[^]*\nno undo was saved.*data\.before-/,
    );
  },
);

test("restore: only warns if the last undo cannot be completed, and --without-undo does not try", async () => {
  const { restores, name, other, restore, restoreUntil } = await setUp();
  await restoreUntil("done");
  restores.isStoreFull = true;

  const repeated = await restore({ name });
  expect(repeated.code).toBe("ERR_USAGE");
  expect(repeated.output).toMatch(/warning: cannot complete the undo[^]*old data directories/);
  expect(repeated.output).not.toContain("--without-undo");

  const { output } = await restore({ name: other, withoutUndo: true });
  expect(output).not.toContain("cannot complete the undo");
  expect(output).toMatch(
    /\nto undo the previous restore.*\n.*old data directories.*\nif this is interrupted.*\nrestored cluster/,
  );
});

test("restore: does not name --without-undo for other failures, or after it has replaced the data", async () => {
  const { restores, name, other, restore } = await setUp();
  restores.brokenWrite = { after: 0, isStored: false };
  expect((await restore({ name })).output).toMatch(/to keep the present data instead, run `cdktf-etcd up`$/);

  restores.brokenWrite = { after: 2, isStored: false };
  await restore({ name: other });
  restores.brokenWrite = undefined;
  restores.isStoreFull = true;
  const { output } = await restore({ name: other });
  expect(output).toContain("cannot save the final state");
  expect(output).not.toContain("--without-undo");
});
