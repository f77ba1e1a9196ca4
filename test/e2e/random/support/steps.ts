/** Draws the steps of a run. They depend only on the seed, and not on what the cluster does. */
import { createHash } from "node:crypto";
import { indexOf, isRenamed, type Member } from "../../../support/drivers/driver";

/** Settings that edits change, with etcd's variables for them. */
export const SETTINGS = {
  snapshotCount: { variable: "ETCD_SNAPSHOT_COUNT", values: [20, 500, 10_000] },
  maxTxnOps: { variable: "ETCD_MAX_TXN_OPS", values: [128, 200, 300] },
} as const;
/** There are few machines, with two names each, so that those of former members return. */
export const MACHINES = ["a", "b", "c", "d", "e", "f"] as const;

const EDITS = ["setting", "resize", "resize", "rename", "replace", "upgrade"] as const;
const COMMANDS = ["roll", "defrag", "renew", "rotate-ca", "auth", "backup", "restore", "down"] as const;
/** Entries that are listed twice are twice as likely. */
const OPERATIONS = [...EDITS, ...EDITS, ...COMMANDS, "rotate-ca", "restore"] as const;
const KILLS = ["kill and rerun", "kill and undo", "kill and edit"] as const;
const MEMBER_FAULTS = [
  "crash before",
  "crash during",
  "freeze before",
  "freeze during",
  "delete data",
] as const;
const FAULTS = ["none", "run twice", ...KILLS, ...KILLS, ...MEMBER_FAULTS] as const;

type Edit = (typeof EDITS)[number];
export type Operation = (typeof OPERATIONS)[number];
export type Setting = keyof typeof SETTINGS;

/** Roughly how many lines the short commands print. */
const OUTPUT_LINES: Partial<Record<Operation, number>> = { backup: 0, renew: 1, auth: 1, down: 2, defrag: 2 };

export interface Definition {
  readonly members: readonly Member[];
  /** Index into the releases, oldest first. */
  readonly release: number;
  readonly settings: Readonly<Record<Setting, number>>;
}

export interface Step {
  readonly operation: Operation;
  readonly fault: (typeof FAULTS)[number];
  /** The definition while the command runs. */
  readonly definition: Definition;
  /** The definition at the end of the step. It differs if the user undoes or edits it after a kill. */
  readonly final: Definition;
  /** A fault during the command happens after this many lines of output, and this delay. */
  readonly moment: { readonly lines: number; readonly delayMs: number };
  readonly signal: "SIGKILL" | "SIGINT";
  readonly freezeMs: number;
  /** Whether the member keeps running while its data is deleted. */
  readonly keepsRunning: boolean;
  /** Selects the member of a fault, or the backup of a restore. */
  readonly pick: <Item>(items: readonly Item[]) => Item | undefined;
}

class Random {
  private count = 0;

  constructor(private readonly seed: number) {}

  /** An integer from 0 to `limit - 1`. */
  below(limit: number): number {
    return createHash("sha256").update(`${this.seed} ${this.count++}`).digest().readUInt32BE() % limit;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)]!;
  }
}

/** A longer run with the same seed starts with the same steps. */
export function drawSteps(
  seed: number,
  count: number,
  releases: number,
): { first: Definition; steps: Step[] } {
  const random = new Random(seed);
  const first: Definition = {
    members: MACHINES.slice(0, random.pick([1, 3, 3, 3])),
    release: random.below(releases - 1),
    settings: { snapshotCount: SETTINGS.snapshotCount.values[0], maxTxnOps: SETTINGS.maxTxnOps.values[0] },
  };
  const steps: Step[] = [];
  while (steps.length < count) steps.push(drawStep(random, steps.at(-1)?.final ?? first, releases));
  return { first, steps };
}

function drawStep(random: Random, before: Definition, releases: number): Step {
  const drawn = random.pick(OPERATIONS);
  const operation = drawn === "upgrade" && before.release + 1 === releases ? "setting" : drawn;
  const fault = random.pick(FAULTS);
  const edit = EDITS.find((one) => one === operation);
  const definition = edit === undefined ? before : edited(random, before, edit);
  let final = fault === "kill and undo" ? before : definition;
  // A second upgrade would skip a minor version, which is refused.
  if (fault === "kill and edit")
    final = edited(random, definition, random.pick(EDITS.filter((one) => one !== "upgrade")));
  const lines = OUTPUT_LINES[operation] ?? 2 + random.below(4 + 2 * before.members.length);
  const choice = random.below(2 ** 32);
  return {
    operation,
    fault,
    definition,
    final,
    moment: { lines, delayMs: random.below(random.pick([1, 100, 1500])) },
    signal: random.pick(["SIGKILL", "SIGKILL", "SIGINT"]),
    freezeMs: 5000 + random.below(20_000),
    keepsRunning: random.below(3) === 0,
    pick: (items) => items[choice % items.length],
  };
}

function edited(random: Random, definition: Definition, edit: Edit): Definition {
  const members = [...definition.members];
  const isFree = (machine: Member): boolean =>
    ![...definition.members, ...members].some((one) => one.startsWith(machine));
  const newMember = (): Member => `${random.pick(MACHINES.filter(isFree))}${random.pick(["", "2"] as const)}`;
  const index = random.below(members.length);
  switch (edit) {
    case "upgrade":
      return { ...definition, release: definition.release + 1 };
    case "setting": {
      const key = random.pick(Object.keys(SETTINGS) as Setting[]);
      const value = random.pick(SETTINGS[key].values.filter((one) => one !== definition.settings[key]));
      return { ...definition, settings: { ...definition.settings, [key]: value } };
    }
    case "rename": {
      const [old, machine] = [members[index]!, MACHINES[indexOf(members[index]!)]!];
      return { ...definition, members: members.with(index, isRenamed(old) ? machine : `${machine}2`) };
    }
    case "replace":
      return { ...definition, members: [...members.toSpliced(index, 1), newMember()] };
    case "resize": {
      const size = random.pick([1, 3, 3, 3, 5].filter((one) => one !== members.length));
      while (members.length > size) members.splice(random.below(members.length), 1);
      while (members.length < size) members.splice(random.below(members.length + 1), 0, newMember());
      return { ...definition, members };
    }
  }
}
