/** The users after a restore, repeated commands, and the commands that a restore prints. */
import fc from "fast-check";
import { expect, test } from "vitest";
import type { Authentication } from "../../lib/backups/auth-buckets";
import { backupName } from "../../lib/backups/backup";
import { CdktfEtcdError } from "../../lib/common/errors";
import { DAY_MS } from "../../lib/common/time";
import { advance, resetClock, useSimulatedClock } from "./model/clock";
import { RELEASES, Violation } from "./model/cluster";
import { firstDefinition } from "./model/edits";
import { faultOf, type FaultKind } from "./model/faults";
import { expectCovered, forAll } from "./model/property";
import { UNSAVED_USERS, type Restores } from "./model/restore";
import { addBackup } from "./model/up";
import { CREATED_USERS, enableAuth, NO_USERS, toggleUser } from "./model/users";
import { backupIn, Operator } from "./operator";
import { Simulation } from "./simulation";

useSimulatedClock();

const USERS = {
  none: () => NO_USERS,
  created: () => CREATED_USERS,
  changed: (users) => toggleUser(enableAuth(users)),
} satisfies Record<string, (users: Authentication) => Authentication>;

const rarely = fc.constantFrom(false, false, false, true);
const anyUsers = fc.constantFrom<keyof typeof USERS>("changed", "changed", "created", "none");
const anyFault = fc.oneof(
  faultOf(["change a user", "change a user", "enable authentication"]),
  faultOf(["crash", "down", "freeze", "lose the data"]),
);
const round = fc.record({
  faults: fc.array(anyFault, { maxLength: 2 }),
  waitsADay: rarely,
  command: fc.constantFrom("--from", "--from", "printed", "printed", "plain", "--from UNDO", "up"),
  /** Index among the backups, or among the printed commands. */
  choice: fc.nat(5),
  flags: fc.record({ withUsers: rarely, startOver: rarely, withoutUndo: rarely }),
  interruption: fc.option(
    fc.record({ at: fc.nat(60), fault: fc.option(anyFault, { nil: undefined, freq: 2 }) }),
    { nil: undefined },
  ),
  brokenWrite: fc.option(fc.record({ after: fc.nat(5), isStored: fc.boolean() }), {
    nil: undefined,
    freq: 2,
  }),
});
const sequences = fc.record({
  size: fc.constantFrom(1, 3, 3),
  auth: fc.constantFrom<Restores["auth"]>(undefined, undefined, true, false),
  isIdle: fc.boolean(),
  /** The users in two backups, and the present ones. */
  users: fc.tuple(anyUsers, anyUsers, anyUsers),
  rounds: fc.array(round, { minLength: 1, maxLength: 5 }),
});
type Sequence = typeof sequences extends fc.Arbitrary<infer T> ? T : never;

async function play(sequence: Sequence, trace: string[], covered: Set<string>): Promise<void> {
  const simulation = new Simulation(firstDefinition(sequence.size, RELEASES[1]), trace, covered);
  const { project, network } = simulation;
  const operator = new Operator(simulation, trace, covered);
  const { restores } = operator;
  restores.auth = sequence.auth;
  simulation.allowsDowntime = true;
  await simulation.up();

  const backups = sequence.users.flatMap((kind, index) => {
    const cluster = network.current!;
    cluster.users = USERS[kind](cluster.users);
    network.settle();
    return index < 2 ? backupName(addBackup(project, "regular", cluster.revision)) : [];
  });
  network.isIdle = sequence.isIdle;

  for (const { faults, waitsADay, command, choice, flags, interruption, brokenWrite } of sequence.rounds) {
    simulation.change({ edits: [], faults });
    if (waitsADay) advance(DAY_MS);
    restores.brokenWrite = brokenWrite;
    const { advice } = operator;
    const undo = command === "--from UNDO" ? project.restore?.undo : undefined;
    const name = command === "plain" ? undefined : (undo ?? backups[choice % 2]);

    if (command === "up") await operator.up(interruption);
    else if (command === "printed" && advice.length > 0)
      await operator.follow(advice[choice % advice.length]!, interruption);
    else await operator.restore({ name, ...flags }, interruption);
  }

  simulation.endFaults();
  restores.brokenWrite = undefined;
  await followAdvice(operator);
}

/** Without faults, the last printed command and the advice after it must lead to a restored cluster. */
async function followAdvice(operator: Operator): Promise<void> {
  let line = operator.advice.at(-1);
  for (let attempt = 0; line !== undefined; attempt += 1) {
    const error = await operator.follow(line);
    if (!(error instanceof CdktfEtcdError)) return;
    if (attempt === 3) throw new Violation("the advice does not help");

    if (error.message === UNSAVED_USERS) {
      // After `--without-undo`, only the members have the users. If `up` cannot start them, the users are given up.
      if ((await operator.up()) === undefined) continue;
      expect(
        await operator.restore({ name: backupIn(line), withUsers: true, startOver: true }),
      ).toBeUndefined();
      return;
    }
    const next = operator.advice.at(-1);
    line =
      next === line && error.remedy?.includes("add --start-over") === true ? `${next} --start-over` : next;
  }
}

test("restore: keeps the users and authentication, is not repeated by mistake, and prints commands that work", async () => {
  const covered = new Set<string>();
  await forAll(sequences, 200, (sequence, trace) => play(sequence, trace, covered));

  expectCovered(covered, [
    "users kept",
    "resumed with saved users",
    "undo implies users",
    "printed restore",
    "printed undo",
    "too soon",
    "plain continues",
    "plain after a day",
    "repeat after done",
    "repeat after stopping",
    "repeat after switching",
  ]);
});

type Round = Sequence["rounds"][number];

const NO_FLAGS = { withUsers: false, startOver: false, withoutUndo: false };
const ROUND: Round = {
  faults: [],
  waitsADay: false,
  command: "--from",
  choice: 0,
  flags: NO_FLAGS,
  interruption: undefined,
  brokenWrite: undefined,
};
/** A restore of the second backup, whose members serve before it is recorded as done. */
const UNFINISHED = { choice: 1, brokenWrite: { after: 2, isStored: false } };
const faultNamed = (fault: FaultKind) => ({ fault, machine: 0 });

/** @returns the events that the rounds have covered */
async function playRounds(rounds: Partial<Round>[], settings: Partial<Sequence> = {}): Promise<string[]> {
  const covered = new Set<string>();
  const sequence: Sequence = {
    size: 3,
    auth: undefined,
    isIdle: true,
    users: ["changed", "changed", "changed"],
    rounds: rounds.map((one) => ({ ...ROUND, ...one })),
    ...settings,
  };
  resetClock();
  await play(sequence, [], covered);
  return [...covered];
}

/** Plays `before`, and then a restore with the fault or a kill, once for each of its steps. */
async function atEveryStep(
  fault: FaultKind | undefined,
  before: Partial<Round>[] = [],
  settings: Partial<Sequence> = {},
): Promise<void> {
  for (let at = 0; at < 50; at += 1) {
    await playRounds([...before, { interruption: { at, fault: fault && faultNamed(fault) } }], settings);
  }
}

test("restore: ends with the same users after a kill at any step", () => atEveryStep(undefined));

test.for(["changed", "created"] as const)("restore: keeps a change of the %s users at any step", (present) =>
  atEveryStep("change a user", [], { users: ["changed", "changed", present] }),
);

test("restore: keeps a change of the users at any step if it replaces an unfinished restore", () =>
  atEveryStep("change a user", [UNFINISHED]));

test("restore: keeps the users if authentication is enabled at any step", () =>
  atEveryStep("enable authentication", [{ command: "up", faults: [faultNamed("change a user")] }], {
    users: ["changed", "changed", "none"],
  }));

test("restore: keeps authentication on if only the stopped members show it", () =>
  playRounds([{ faults: [faultNamed("down")] }], { users: ["none", "none", "changed"] }));

test("restore: keeps authentication on if only the stopped members of an unfinished restore show it", () =>
  playRounds([{ faults: [faultNamed("down")], ...UNFINISHED }, { faults: [faultNamed("down")] }], {
    users: ["none", "changed", "changed"],
  }));

test("restore: prints only commands that work when it undoes an unfinished restore", () =>
  playRounds([UNFINISHED, { command: "--from UNDO" }]));

test("restore: refuses to repeat a finished restore after up has canceled its repetition", async () => {
  const stopped = { flags: { ...NO_FLAGS, startOver: true }, brokenWrite: { after: 1, isStored: false } };
  expect(await playRounds([{}, stopped, { command: "up" }, {}])).toContain("repeat after up");
});
