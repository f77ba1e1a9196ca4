import type { ReportedChange } from "../fault-matrix/support/protocol";
import type { KeyEvent } from "./recorder";

export type TimedChange = ReportedChange & { readonly at: number };

/** The changes that one watcher reported for one selection. */
interface WatchedChanges {
  /** Revision of its first list. */
  readonly firstRevision: number;
  readonly covers: (key: string) => boolean;
  readonly changes: readonly TimedChange[];
}

export interface ChangeCheck {
  /** Differences from the history of etcd. */
  readonly problems: readonly string[];
  /** Delay after the first member that reported the change, in milliseconds. */
  readonly lags: readonly { readonly change: string; readonly lagMs: number; readonly at: number }[];
  /** How often the watcher listed again. */
  readonly lists: number;
}

interface ExpectedChange {
  readonly type: ReportedChange["type"];
  readonly key: string;
  readonly revision: number;
  readonly at: number;
}

const format = ({
  revision,
  type,
  key,
}: Pick<ExpectedChange, "type" | "key"> & { revision: number | string }): string =>
  `${revision} ${type} ${key}`;

/** Checks that a watcher reported each change in the history of etcd once, and in order. */
export function checkChanges(
  history: readonly KeyEvent[],
  { firstRevision, covers, changes }: WatchedChanges,
): ChangeCheck {
  const problems: string[] = [];
  const lags: { change: string; lagMs: number; at: number }[] = [];
  const events = history.filter(({ key }) => covers(key));
  const replay = new Replay(events).advance(firstRevision);
  let lists = 0;

  let expected = [...replay.current(), ...replay.rest()];
  let index = 0;
  let lastRevision = firstRevision;
  for (let turn = 0; turn < changes.length; turn += 1) {
    const change = changes[turn]!;
    if (change.isFromList) {
      // All changes from one list, in any order.
      const revision = Number(change.revision);
      const end = changes.findIndex(
        (each, later) => later > turn && !(each.isFromList && each.revision === change.revision),
      );
      const block = changes.slice(turn, end < 0 ? undefined : end);
      problems.push(...compareLists(events, lastRevision, revision, block));
      expected = new Replay(events).advance(revision).rest();
      index = 0;
      lastRevision = revision;
      lists += 1;
      turn += block.length - 1;
      continue;
    }
    const next = expected[index];
    if (next === undefined || format(next) !== format(change)) {
      problems.push(`reported ${format(change)} instead of ${next === undefined ? "nothing" : format(next)}`);
      return { problems, lags, lists };
    }
    lastRevision = Math.max(lastRevision, next.revision);
    if (next.revision > firstRevision)
      lags.push({ change: format(change), lagMs: change.at - next.at, at: next.at });
    index += 1;
  }
  for (const missing of expected.slice(index)) problems.push(`not reported: ${format(missing)}`);
  return { problems, lags, lists };
}

/** Existing keys at a revision, with the revisions of their last puts. */
export function keysAt(history: readonly KeyEvent[], revision: number): ReadonlyMap<string, number> {
  const keys = new Map<string, number>();
  for (const each of history) {
    if (each.revision > revision) break;
    if (each.type === "delete") keys.delete(each.key);
    else keys.set(each.key, each.revision);
  }
  return keys;
}

function compareLists(
  history: readonly KeyEvent[],
  from: number,
  to: number,
  changes: readonly TimedChange[],
): string[] {
  const [before, after] = [keysAt(history, from), keysAt(history, to)];
  const expected = new Set<string>();
  for (const [key, revision] of after) {
    if (!before.has(key)) expected.add(`added ${key}`);
    else if (before.get(key) !== revision) expected.add(`changed ${key}`);
  }
  for (const key of before.keys()) if (!after.has(key)) expected.add(`removed ${key}`);
  const problems: string[] = [];
  for (const { type, key } of changes)
    if (!expected.delete(`${type} ${key}`))
      problems.push(`list at revision ${to}: unexpected ${type} ${key}`);
  for (const missing of expected) problems.push(`list at revision ${to}: missing ${missing}`);
  return problems;
}

class Replay {
  private readonly keys = new Map<string, KeyEvent>();
  private index = 0;

  constructor(private readonly history: readonly KeyEvent[]) {}

  advance(revision: number): this {
    for (
      ;
      this.index < this.history.length && this.history[this.index]!.revision <= revision;
      this.index += 1
    ) {
      const each = this.history[this.index]!;
      if (each.type === "delete") this.keys.delete(each.key);
      else this.keys.set(each.key, each);
    }
    return this;
  }

  /** The existing keys, in the order of a first list: by revision, then by key. */
  current(): ExpectedChange[] {
    return [...this.keys.values()]
      .sort((one, other) => one.revision - other.revision || (one.key < other.key ? -1 : 1))
      .map(({ key, revision, at }) => ({ type: "added", key, revision, at }));
  }

  /** All later events. */
  rest(): ExpectedChange[] {
    const keys = new Set(this.keys.keys());
    return this.history.slice(this.index).map(({ type, key, revision, at }) => {
      const existed = keys.has(key);
      if (type === "delete") keys.delete(key);
      else keys.add(key);
      return { type: type === "delete" ? "removed" : existed ? "changed" : "added", key, revision, at };
    });
  }
}

/** A time span, in milliseconds by `now()`. */
export interface Period {
  readonly from: number;
  readonly to: number;
}

/** Total overlap with periods that do not overlap each other. */
export function overlapMs(one: Period, others: readonly Period[]): number {
  return others.reduce(
    (sum, { from, to }) => sum + Math.max(0, Math.min(one.to, to) - Math.max(one.from, from)),
    0,
  );
}
