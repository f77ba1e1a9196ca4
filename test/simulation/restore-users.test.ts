/** The users after a restore, repeated commands, and the commands that a restore prints. */
import fc from "fast-check";
import { expect, test } from "vitest";
import type { Authentication } from "../../lib/backups/auth-buckets";
import { backupName } from "../../lib/backups/backup";
import { CdktfEtcdError } from "../../lib/common/errors";
import { DAY_MS } from "../../lib/common/time";
import { advance, useSimulatedClock } from "./model/clock";
import { RELEASES, Violation } from "./model/cluster";
import { firstDefinition } from "./model/edits";
import { faultOf, type Fault, type FaultKind } from "./model/faults";
import { expectCovered, forAll, withTrace } from "./model/property";
import { UNSAVED_USERS } from "./model/restore";
import { DOWNLOADS, type Restores } from "./model/restores";
import { addBackup } from "./model/up";
import { CREATED_USERS, enableAuth, NO_USERS, toggleUser } from "./model/users";
import { backupIn, Operator } from "./operator";
import { Simulation, type Interruption } from "./simulation";

useSimulatedClock();

const USERS = {
  none: () => NO_USERS,
  created: () => CREATED_USERS,
  changed: (users) => toggleUser(enableAuth(users)),
  /** Authentication stays off, if it is. */
  open: toggleUser,
} satisfies Record<string, (users: Authentication) => Authentication>;

const faultNamed = (fault: FaultKind, machine = 0): Fault => ({ fault, machine });
const DOWN = [faultNamed("down")];
/** Two of three members lose their data. */
const MINORITY = [faultNamed("lose the data"), faultNamed("lose the data")];
const DAMAGED = [faultNamed("damage the data"), faultNamed("damage the data", 1)];
const ALL_LOST = [...MINORITY, faultNamed("lose the data")];

const rarely = fc.constantFrom(false, false, false, true);
const anyUsers = fc.constantFrom<keyof typeof USERS>("changed", "changed", "open", "created", "none");
const anyFault = fc.oneof(
  faultOf(["change a user", "change a user", "enable authentication"]),
  faultOf(["crash", "down", "freeze", "lose the data", "damage the data"]),
);
const outage = fc.constantFrom(DOWN, MINORITY, [...MINORITY, ...DOWN], DAMAGED, ALL_LOST);
/** The named steps make second preparations and chains of unfinished restores more likely. */
const anyStep = fc.oneof(
  fc.nat(70),
  fc.constantFrom(
    "prepare a",
    "write the phase switching",
    "move the new data of a in",
    "read the revisions",
  ),
);
const round = fc.record({
  faults: fc.oneof({ arbitrary: fc.array(anyFault, { maxLength: 2 }), weight: 3 }, outage),
  waitsADay: rarely,
  command: fc.constantFrom("--from", "--from", "printed", "printed", "plain", "--from UNDO", "up"),
  /** Index among the backups, or among the printed commands. */
  choice: fc.nat(5),
  flags: fc.record({ withUsers: rarely, startOver: rarely, withoutUndo: rarely }),
  interruption: fc.option<Interruption, undefined>(
    fc.record({ at: anyStep, fault: fc.option(anyFault, { nil: undefined, freq: 2 }) }),
    { nil: undefined },
  ),
  brokenWrite: fc.oneof(
    { arbitrary: fc.constant(undefined), weight: 3 },
    fc.record({ after: fc.nat(5), isStored: fc.boolean() }),
  ),
});
const sequences = fc.record({
  size: fc.constantFrom(1, 3, 3),
  auth: fc.constantFrom<Restores["auth"]>(undefined, undefined, true, false),
  isIdle: fc.boolean(),
  /** The users in three backups. The last ones are also the present ones. */
  users: fc.tuple(anyUsers, anyUsers, anyUsers),
  /** Index of the first of these that the last member misses, because it has crashed. */
  missedFrom: fc.constantFrom<number | undefined>(undefined, undefined, 1, 2),
  download: fc.constantFrom(...DOWNLOADS),
  rounds: fc.array(round, { minLength: 1, maxLength: 5 }),
});
type Sequence = typeof sequences extends fc.Arbitrary<infer T> ? T : never;

type Round = Sequence["rounds"][number] & {
  /** Is called after the round. */
  readonly afterwards?: (operator: Operator, simulation: Simulation) => void;
};
type Script = Omit<Sequence, "rounds"> & { readonly rounds: readonly Round[] };

/** Gives the cluster one set of users after the other, and returns a backup of each. */
function createHistory(simulation: Simulation, { users, missedFrom = Infinity }: Script): string[] {
  const { project, network } = simulation;
  const cluster = network.current!;

  return users.map((kind, index) => {
    if (index === missedFrom && cluster.entries.length > 1) {
      simulation.change({ edits: [], faults: [faultNamed("crash", 2)] });
      network.settle();
    }
    // Earlier users stand for a cluster that was created again, so no member can be left with later ones.
    const next = USERS[kind](cluster.users);
    if (index < missedFrom || next.revision > cluster.users.revision) cluster.users = next;
    network.settle();
    return backupName(addBackup(project, "regular", cluster.revision));
  });
}

async function play(sequence: Script, trace: string[], covered: Set<string>): Promise<void> {
  const simulation = new Simulation(firstDefinition(sequence.size, RELEASES[1]), trace, covered);
  const { project, network } = simulation;
  const operator = new Operator(simulation, trace, covered);
  const { restores } = operator;
  restores.auth = sequence.auth;
  restores.download = sequence.download;
  simulation.allowsDowntime = true;
  await simulation.up();
  network.isIdle = sequence.isIdle;
  const backups = createHistory(simulation, sequence);
  // An undo with the same revision and time would count as the same backup.
  network.settle();

  for (const { faults, waitsADay, command, choice, flags, interruption, ...round } of sequence.rounds) {
    simulation.change({ edits: [], faults });
    if (waitsADay) advance(DAY_MS);
    restores.brokenWrite = round.brokenWrite;
    const { advice } = operator;
    const undo = command === "--from UNDO" ? project.restore?.undo : undefined;
    const name = command === "plain" ? undefined : (undo ?? backups[choice % backups.length]);

    if (command === "up") await operator.up(interruption);
    else if (command === "printed" && advice.length > 0)
      await operator.follow(advice[choice % advice.length]!, interruption);
    else await operator.restore({ name, ...flags }, interruption);
    round.afterwards?.(operator, simulation);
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

    if (error.message.startsWith(UNSAVED_USERS)) {
      expect(error.remedy).toContain("add --with-users");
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
  await forAll(sequences, 130, (sequence, trace) => play(sequence, trace, covered));

  expectCovered(covered, [
    "kept: running",
    "kept: all down",
    "kept: minority",
    "kept: open cluster",
    "kept: from before an unfinished restore",
    "backup's users: --with-users",
    "backup's users: no database",
    "backup's users: never had any",
    "backup's users: newer than a minority",
    "prepared again before the stop",
    "prepared again after the stop",
    "damaged database",
    "users in no backup",
    "undo with users",
    "undo without users",
    "printed restore",
    "printed undo",
    "too soon",
    "plain continues",
    "plain after a day",
    "repeat after done",
    "repeat after switching",
  ]);
});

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
/** Kills a restore when all members have the new data. */
const KILLED = { interruption: { at: "read the revisions" } };
const WITH_USERS = { flags: { ...NO_FLAGS, withUsers: true } };
const WITHOUT_UNDO = { flags: { ...NO_FLAGS, withoutUndo: true } };

/** @returns the events that the rounds have covered */
async function playRounds(rounds: Partial<Round>[], settings: Partial<Sequence> = {}): Promise<string[]> {
  const covered = new Set<string>();
  const sequence: Script = {
    size: 3,
    auth: undefined,
    isIdle: true,
    users: ["changed", "changed", "changed"],
    missedFrom: undefined,
    download: "kept",
    rounds: rounds.map((one) => ({ ...ROUND, ...one })),
    ...settings,
  };
  await withTrace((trace) => play(sequence, trace, covered));
  return [...covered];
}

/** Plays the rounds once for each step of the one that gets the interruption. Without a fault, that is a kill. */
async function atEveryStep(
  fault: FaultKind | undefined,
  roundsWith: (interrupted: Partial<Round>) => Partial<Round>[],
  settings: Partial<Sequence> = {},
): Promise<string[]> {
  const covered: string[] = [];
  // The end of a call is the same moment as the beginning of the next.
  for (let at = 1, hasMoreSteps = true; hasMoreSteps; at += 2) {
    const interrupted: Partial<Round> = {
      interruption: { at, fault: fault && faultNamed(fault) },
      afterwards: (_, { wasInterrupted }) => (hasMoreSteps = wasInterrupted),
    };
    covered.push(...(await playRounds(roundsWith(interrupted), settings)));
  }
  return covered;
}

test("restore: ends with the same users after a kill at any step", () =>
  atEveryStep(undefined, (killed) => [killed]));

test("restore: keeps the users of stopped members after a kill at any step, including the second preparation", async () => {
  const covered = await atEveryStep(undefined, (killed) => [{ faults: DOWN, ...killed }]);
  expect(covered).toContain("prepared again after the stop");
});

test("restore: keeps the earlier users after a restore with --with-users was killed at any step", async () => {
  const covered = await atEveryStep(undefined, (killed) => [{ ...WITH_USERS, ...killed }, { choice: 1 }]);
  expect(covered).toContain("kept: from before an unfinished restore");
});

test.for([
  ["changed", "kept"],
  ["created", "too old"],
] as const)(
  "restore: keeps a change of the %s users at any step, if the download is %s",
  async ([present, download]) => {
    const users: Sequence["users"] = ["changed", "changed", present];
    expect(await atEveryStep("change a user", (changed) => [changed], { users, download })).toEqual(
      expect.arrayContaining(["prepared again before the stop", "prepared again after the stop"]),
    );
  },
);

test("restore: keeps a change of the users at any step if it replaces an unfinished restore", () =>
  atEveryStep("change a user", (changed) => [UNFINISHED, changed]));

test("restore: keeps the users if authentication is enabled at any step", () =>
  atEveryStep("enable authentication", (enabled) => [enabled], { users: ["changed", "none", "open"] }));

test.for<[string, Partial<Round>, Partial<Sequence>, string]>([
  ["all members are down", { faults: DOWN }, {}, "kept: all down"],
  ["two databases are damaged", { faults: [...DAMAGED, ...DOWN] }, { missedFrom: 2 }, "damaged database"],
  ["the cluster is open", { faults: DOWN }, { users: ["changed", "none", "open"] }, "kept: open cluster"],
  ["no undo is saved", { faults: DOWN, ...WITHOUT_UNDO }, {}, "kept: all down"],
  ["a minority is newer than the backup", { faults: MINORITY }, { missedFrom: 2 }, "kept: minority"],
  [
    "a minority is older than the backup",
    { faults: MINORITY, choice: 1 },
    { missedFrom: 1 },
    "backup's users: newer than a minority",
  ],
  ["no database is left", { faults: ALL_LOST }, {}, "backup's users: no database"],
  [
    "the cluster has never had users",
    { faults: DOWN },
    { users: ["changed", "none", "created"] },
    "backup's users: never had any",
  ],
])("restore: chooses the users in one run if %s", async ([, round, settings, expected]) => {
  expect(await playRounds([round], settings)).toContain(expected);
});

test.for<[string, Partial<Round>]>([
  ["kept the users", {}],
  ["had --with-users", WITH_USERS],
  ["replaced the users of stopped members", { faults: DOWN, ...WITH_USERS }],
])("restore: finishes or replaces a restore of commit a22a25ff that %s", async ([, round]) => {
  const afterwards = (operator: Operator): void => operator.useOldRecord(round.faults === undefined);

  for (const at of [
    "write the phase stopping",
    "write the phase switching",
    "move the new data of b in",
    "read the revisions",
  ]) {
    const killed = { ...round, interruption: { at }, afterwards };
    expect(await playRounds([killed])).toContain("printed restore");
    await playRounds([killed, { choice: 1, faults: DOWN }]);
  }
});

test("restore: needs --with-users after a chain of unfinished restores whose first one has no undo", async () => {
  const first = { ...KILLED, flags: { ...NO_FLAGS, withUsers: true, withoutUndo: true } };
  const later = [1, 0].map((choice) => ({ ...KILLED, ...WITH_USERS, choice }));
  expect(await playRounds([first, ...later, { choice: 1 }])).toContain("users in no backup");
});

test("restore: needs --with-users if an unfinished restore without an undo has replaced a minority's users", async () => {
  const first = { ...KILLED, ...WITHOUT_UNDO, faults: MINORITY, choice: 2 };
  expect(await playRounds([first, { choice: 0 }], { missedFrom: 2 })).toContain("users in no backup");
});

test("restore: keeps a user deleted if an unfinished restore has brought the users of a new cluster", async () => {
  const rounds = [{ ...KILLED, ...WITH_USERS }, { choice: 1 }];
  expect(await playRounds(rounds, { users: ["created", "changed", "changed"] })).toContain(
    "kept: from before an unfinished restore",
  );
});

// Found with the seed 581891.
test("restore: prefers the users that an unfinished restore has saved to those of an outdated database", () => {
  const killed = { interruption: { at: "write the phase switching" } };
  return playRounds([killed, { ...killed, ...WITH_USERS, faults: MINORITY }, { choice: 1 }], {
    missedFrom: 2,
  });
});

// Found with the seed 250087.
test.for<[string, Partial<Round>, Partial<Round>]>([
  ["all data is lost", WITHOUT_UNDO, { faults: ALL_LOST }],
  ["it has replaced them", { flags: { ...NO_FLAGS, withUsers: true, withoutUndo: true } }, {}],
])(
  "restore: needs --with-users if a restore without an undo has followed a change of the users, and %s",
  async ([, second, third]) => {
    const change = faultNamed("change a user");
    for (const faults of [[change], [change, ...DOWN]]) {
      const rounds = [KILLED, { ...KILLED, ...second, faults, choice: 2 }, third];
      expect(await playRounds(rounds)).toContain("users in no backup");
    }
  },
);

test.for(["changed", "created"] as const)(
  "restore: keeps the saved %s users if a restore without an undo has found no newer ones",
  async (present) => {
    const second = { ...KILLED, ...WITHOUT_UNDO, faults: DOWN, choice: 1 };
    const rounds = [{ ...KILLED, choice: 2 }, second, { faults: ALL_LOST }];
    const covered = await playRounds(rounds, { users: ["changed", "changed", present] });
    expect(covered).not.toContain("users in no backup");
  },
);

test("restore: keeps a user deleted if a stopped, open cluster lost it during an unfinished restore", async () => {
  const faults = [faultNamed("change a user"), ...DOWN];
  const users: Sequence["users"] = ["changed", "none", "open"];
  const afterwards = (_: Operator, { network }: Simulation): void =>
    expect(network.current!.users.users.has("app")).toBe(false);
  await playRounds([KILLED, { faults, choice: 1, afterwards }], { users });
});

test("restore: prefers the users of the plan to those of an outdated database", async () => {
  const faults = [faultNamed("lose the data")];
  const interruption = { at: "prepare a", fault: faultNamed("lose the data") };
  expect(await playRounds([{ faults, interruption }], { missedFrom: 1 })).toContain("kept: minority");
});

test("restore: prints the undo of the first unfinished restore, even if the second one has restored that undo", () =>
  playRounds([
    { ...KILLED, ...WITH_USERS, faults: DOWN },
    { ...KILLED, command: "--from UNDO" },
    { choice: 1 },
  ]));

test("restore: keeps authentication on if only the stopped members show it", () =>
  playRounds([{ faults: DOWN }], { users: ["none", "none", "changed"] }));

test("restore: keeps authentication on if only the stopped members of an unfinished restore show it", () =>
  playRounds([{ faults: DOWN, ...UNFINISHED }, { faults: DOWN }], {
    users: ["none", "changed", "changed"],
  }));

test("restore: prints only commands that work when it undoes an unfinished restore", () =>
  playRounds([UNFINISHED, { command: "--from UNDO" }]));

test("restore: refuses to repeat a finished restore after up has canceled its repetition", async () => {
  const stopped = { flags: { ...NO_FLAGS, startOver: true }, brokenWrite: { after: 1, isStored: false } };
  expect(await playRounds([{}, stopped, { command: "up" }, {}])).toContain("repeat after up");
});

test("restore: refuses to repeat a finished restore after a different one was killed", async () => {
  const killed = { choice: 1, interruption: { at: "write the phase stopping" } };
  expect(await playRounds([{}, killed, {}])).toContain("repeat after stopping");
});
