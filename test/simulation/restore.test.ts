/** Restores that are interrupted, repeated, replaced and abandoned: docs/CONTRIBUTING.md#simulation. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { backupName } from "../../lib/backups/backup";
import { isPending } from "../../lib/backups/restore-record";
import type { RestoreRequest } from "../../lib/backups/restore-source";
import { CdktfEtcdError, UsageError } from "../../lib/common/errors";
import { resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES } from "./model/cluster";
import { editOf, firstDefinition } from "./model/edits";
import { ALL_FAULTS, faultOf, OLD_LOG_FAULTS } from "./model/faults";
import { expectCovered, forAll } from "./model/property";
import { runRestore } from "./model/restore";
import { DOWNLOADS, Restores } from "./model/restores";
import { Killed, Run } from "./model/run";
import { addBackup } from "./model/up";
import { Simulation, type Interruption } from "./simulation";

useSimulatedClock();

// The model has no machine that starts etcd in the middle of a restore.
const LEFT_OUT = ["corrupt the data", "boot with a log from before a restore"];
const anyFault = faultOf([...ALL_FAULTS, ...OLD_LOG_FAULTS].filter((kind) => !LEFT_OUT.includes(kind)));
const sometimes = <T>(item: fc.Arbitrary<T>): fc.Arbitrary<readonly T[]> =>
  fc.oneof(fc.constant([]), fc.array(item, { maxLength: 2 }));
const edits = sometimes(editOf(["setting", "grow", "shrink", "new name", "new names", "undo"]));

const round = fc.record({
  edits,
  faults: sometimes(anyFault),
  command: fc.constantFrom("restore", "restore", "restore", "restore --start-over", "up"),
  backup: fc.nat(1),
  interruption: fc.option<Interruption, undefined>(
    fc.record({ at: fc.nat(90), fault: fc.option(anyFault, { nil: undefined, freq: 2 }) }),
    { nil: undefined },
  ),
  brokenWrite: fc.oneof(
    { arbitrary: fc.constant(undefined), weight: 2 },
    fc.record({ after: fc.nat(4), isStored: fc.boolean() }),
  ),
});

const sequences = fc.record({
  size: fc.constantFrom(1, 3, 3, 5, 2, 4),
  /** Then the clock cannot provide the new revision. */
  hasWrongClock: fc.boolean(),
  rounds: fc.array(round, { minLength: 1, maxLength: 4 }),
  givesUp: fc.boolean(),
  download: fc.constantFrom(...DOWNLOADS),
});

const UNFINISHED = "a restore of this cluster is not finished";

type Sequence = typeof sequences extends fc.Arbitrary<infer T> ? T : never;

async function play(
  { size, hasWrongClock, rounds, givesUp, download }: Sequence,
  trace: string[],
  covered: Set<string>,
): Promise<void> {
  if (hasWrongClock) resetClock(Date.UTC(2020, 0));
  const simulation = new Simulation(firstDefinition(size, RELEASES[1]), trace, covered);
  const { project, network } = simulation;
  const restores = new Restores(project);
  restores.download = download;
  simulation.allowsDowntime = true;
  expect(await simulation.up()).toBeUndefined();
  const backups = [0, 1].map(() => {
    network.settle();
    return backupName(addBackup(project, "regular", network.current!.revision));
  });
  /** Index in `restores.replaced` of the first restore since the last finished one. */
  let unfinishedSince = 0;
  /** The same for the last finished restore, including the unfinished ones that it has replaced. */
  let finishedSince = 0;
  /** The backup of the last finished restore. */
  let finished: string | undefined;

  /** @param since index in `restores.replaced` of the data that a printed undo must have */
  const expectUndo = (lines: readonly string[], since: number): void => {
    const undos = project.backups.filter((one) =>
      lines.some((line) => line.endsWith(`--from ${backupName(one)}`)),
    );
    const { revision = 0, token } = restores.replaced[since] ?? {};
    const hasOldData = undos.some((one) => one.revision >= revision && one.revision < revision + 1e6);
    // A disk can fail after the first member has moved its data. A learner at revision 0 has no writes to lose.
    const existing = [...restores.oldData.values()].some(
      (data) => revision > 0 && data.revision === revision && !data.isDamaged,
    );
    expect(hasOldData || !existing, `lost write: no printed undo has the data before ${token}`).toBe(true);
    if (undos.length > 1) covered.add("two undos");
  };

  const restore = async (
    request: RestoreRequest,
    interruption?: Interruption,
  ): Promise<Error | undefined> => {
    const last = project.restore;
    const resumes = isPending(last) && backupName(last.backup) === request.name;
    const isRepeat = finished === request.name && !resumes && !request.startOver;
    let printed: readonly string[] = [];
    const command = (run: Run): Promise<unknown> => {
      printed = run.lines;
      return runRestore(restores, run, request);
    };

    const title = `restore --from ${backups.indexOf(request.name!)}${request.startOver === true ? " --start-over" : ""}`;
    const error = await simulation.run(title, command, interruption);
    const remedy = error instanceof CdktfEtcdError ? error.remedy : undefined;
    const lines = [...printed, ...(remedy?.split("\n") ?? [])];
    trace.push(...lines.map((line) => `  > ${line}`));
    if (lines.some((line) => line.startsWith("continuing"))) covered.add("continued");

    if (isRepeat && !(error instanceof Killed))
      expect(error, "lost write: a finished restore is repeated").toBeInstanceOf(UsageError);
    if (error instanceof UsageError) {
      expect([isRepeat, project.restore?.token]).toEqual([true, last?.token]);
      if (last?.phase === "done") expectUndo(lines, finishedSince);
      covered.add("repeat refused");
    }

    if (project.restore?.phase === "done" && unfinishedSince < restores.replaced.length) {
      [finishedSince, unfinishedSince] = [unfinishedSince, restores.replaced.length];
      finished = request.name;
      if (remedy?.startsWith("the restore is not finished") === true) covered.add("partly written");
    }
    if (error instanceof Killed || !lines.some((line) => line.startsWith("restored"))) return error;

    expect(restores.sources.get(network.current!), "the restored backup").toBe(request.name);
    if (error !== undefined) {
      expect(remedy).toMatch(/to undo this[^]*do not restore again/);
      covered.add("final state not saved");
    }
    expectUndo(lines, finishedSince);
    return error;
  };

  /** @returns whether it has refused to run */
  const up = async (interruption?: Interruption): Promise<boolean> => {
    const { isMixed } = restores;
    const isRefused = (await simulation.up(interruption))?.message === UNFINISHED;
    if (isMixed) expect(isRefused, "up refuses mixed data").toBe(true);
    if (isRefused) covered.add("up refused");
    return isRefused;
  };

  let name = backups[0]!;
  for (const round of rounds) {
    simulation.change(round);
    restores.brokenWrite = round.brokenWrite;
    if (round.command !== "up") name = backups[round.backup]!;
    if (round.command === "up") await up(round.interruption);
    else await restore({ name, startOver: round.command !== "restore" }, round.interruption);
  }

  simulation.endFaults();
  restores.brokenWrite = undefined;
  const { phase, replacesUnfinished } = project.restore ?? {};
  if (givesUp && phase !== "switching" && replacesUnfinished !== true) {
    expect(restores.isMixed, "mixed data").toBe(false);
    if (phase === "stopping") covered.add("abandoned");
    return simulation.repair();
  }
  let error = (await restore({ name })) as CdktfEtcdError | undefined;
  if (error instanceof UsageError)
    error = (await restore({ name, startOver: true })) as CdktfEtcdError | undefined;
  if (error?.remedy?.includes("do not restore again") === true) {
    expect(error.message).toMatch(/the database of . is gone/);
  } else if (error !== undefined) {
    const { entries = [] } = [...restores.sources.keys()].at(-1) ?? {};
    const { members } = project.definition;
    const isIntact =
      entries.length === members.length &&
      entries.every(({ id, host }) => {
        const { disk } = network.host(host);
        const data = restores.prepared.get(`${project.restore?.token}/${host}`) ?? disk;
        return members.includes(host) && data?.id === id && data.isDamaged !== true;
      });
    expect([isIntact, error.remedy], error.message).toEqual([false, expect.stringContaining("--start-over")]);
    covered.add("started over");
    expect(await restore({ name, startOver: true })).toBeUndefined();
  }
  expect(restores.sources.get(network.current!), "the restored backup").toBe(name);
  const restored = network.current!.entries.map(({ host }) => host);
  expect(restored.toSorted(), "the restored members").toEqual(project.definition.members.toSorted());
  await simulation.repair();
}

test("restore: keeps an undo, never mixes old and new data, and finishes after any interruption", async () => {
  const covered = new Set<string>();
  await forAll(sequences, 220, (sequence, trace) => play(sequence, trace, covered));

  const expected = [
    "continued",
    "two undos",
    "up refused",
    "abandoned",
    "started over",
    "final state not saved",
    "repeat refused",
    "partly written",
    "old log",
  ];
  expectCovered(covered, expected);
});

// Found with the seed 27001.
test("restore: prints the final state that it has saved, even if a different database is gone", async () => {
  const sequence: Sequence = {
    size: 4,
    hasWrongClock: false,
    rounds: [
      {
        edits: [],
        faults: [
          { fault: "delete the data while it runs", machine: 2 },
          { fault: "damage the data", machine: 5 },
        ],
        command: "restore",
        backup: 0,
        interruption: { at: "write the phase switching", fault: undefined },
        brokenWrite: undefined,
      },
      {
        edits: [],
        faults: [{ fault: "lose the data", machine: 4 }],
        command: "restore",
        backup: 0,
        interruption: {
          at: "move the new data of b in",
          fault: { fault: "delete the data while it runs", machine: 1 },
        },
        brokenWrite: undefined,
      },
    ],
    givesUp: false,
    download: "kept",
  };
  const covered = new Set<string>();

  await play(sequence, [], covered);

  expect([...covered]).toEqual(expect.arrayContaining(["continued", "started over", "two undos"]));
});

test.for([
  ["restore", false, "kept", [undefined, "members may be stopped"]],
  [
    "restore with a second download",
    false,
    "no room",
    [undefined, "no member was stopped", "members may be stopped"],
  ],
  ["restore --without-undo", true, "kept", [undefined, "members may be stopped"]],
] as const)(
  "%s: the revision never goes back, even if the members overtake it during any step",
  async ([, withoutUndo, download, expected]) => {
    const outcomes = new Set<string | undefined>();

    for (let at = 1; at < 50; at += 2) {
      resetClock(Date.UTC(2020, 0));
      const simulation = new Simulation(firstDefinition(3, RELEASES[1]), [], new Set());
      const { project, network } = simulation;
      const restores = new Restores(project);
      restores.download = download;
      await simulation.up();
      const old = network.current!;
      const name = backupName(addBackup(project, "regular", old.revision));
      const fault = (): void => {
        if (network.isServing(old)) old.revision += 5e9;
        network.pass(0);
      };

      const run = new Run(network, [], { at, fault });
      const error = (await run.outcome(runRestore(restores, run, { name, withoutUndo }))) as
        CdktfEtcdError | undefined;
      outcomes.add(error?.remedy?.split(";")[0]);
      if (error !== undefined)
        await simulation.run("restore", (again) => runRestore(restores, again, { name, withoutUndo }));
      expect(network.current!.revision).toBeGreaterThan(old.revision);
    }

    expect([...outcomes]).toEqual(expected);
  },
);
