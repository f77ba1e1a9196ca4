import type { ServiceInstance } from "./service-instance";

/** Chooses among instances of one service. */
export interface Picker {
  /**
   * @param instances all current instances, e.g. of a snapshot. Records of missing instances are deleted.
   * @returns `undefined` if there are none
   */
  pick<M>(instances: readonly ServiceInstance<M>[]): ServiceInstance<M> | undefined;
  /** Result of a request to an instance. Pickers that do not use results ignore it. */
  report(instance: ServiceInstance<unknown>, outcome: "succeeded" | "failed"): void;
}

export interface RandomOptions {
  /** From 0 up to, but without, 1. @default Math.random */
  readonly random?: (() => number) | undefined;
}

/** Picks a random instance: best for many independent clients. */
export function random({ random: next = Math.random }: RandomOptions = {}): Picker {
  return {
    pick: (instances) => instances[Math.floor(next() * instances.length)],
    report: () => undefined,
  };
}

/** Picks the instances in turn, in the order of their keys, even while instances are added and removed. */
export function roundRobin(): Picker {
  const turns = new Turns();
  return {
    pick: (instances) => turns.next(instances),
    report: () => undefined,
  };
}

/** Continues after the last key. With an index, a change of the list would skip or repeat instances. */
class Turns {
  private lastKey = "";

  next<M>(instances: readonly ServiceInstance<M>[]): ServiceInstance<M> | undefined {
    let first: ServiceInstance<M> | undefined;
    let next: ServiceInstance<M> | undefined;
    for (const one of instances) {
      if (first === undefined || one.key < first.key) first = one;
      if (one.key > this.lastKey && (next === undefined || one.key < next.key)) next = one;
    }
    const picked = next ?? first;
    if (picked !== undefined) this.lastKey = picked.key;
    return picked;
  }
}

/**
 * Picks instances whose last request did not fail, in turn. If all have failed, it picks the one that failed first. A
 * success clears earlier failures.
 */
export function leastRecentlyFailed(): Picker {
  const turns = new Turns();
  /** In the order of their last failures, which a Map keeps. */
  const failed = new Map<string, { readonly createRevision: bigint }>();
  return {
    pick: (instances) => {
      forgetOthers(failed, instances);
      const healthy = instances.filter(({ key }) => !failed.has(key));
      if (healthy.length > 0) return turns.next(healthy);
      const [longestAgo] = failed.keys();
      return instances.find(({ key }) => key === longestAgo);
    },
    report: ({ key, createRevision }, outcome) => {
      failed.delete(key);
      if (outcome === "failed") failed.set(key, { createRevision });
    },
  };
}

/** Deletes records of missing instances, and of instances that were registered again under the same key. */
function forgetOthers(
  records: Map<string, { readonly createRevision: bigint }>,
  instances: readonly ServiceInstance<unknown>[],
): void {
  if (records.size === 0) return;
  const current = new Map(instances.map(({ key, createRevision }) => [key, createRevision]));
  for (const [key, record] of records) if (current.get(key) !== record.createRevision) records.delete(key);
}

export interface HealthAwareOptions extends RandomOptions {
  /**
   * Failures in a row after which an instance is left out for a while.
   * @default 3
   */
  readonly failures?: number | undefined;
  /**
   * How long it is left out the first time, in milliseconds; twice as long each time after that.
   * @default 1000
   */
  readonly firstPauseMs?: number | undefined;
  /** @default 30000 */
  readonly longestPauseMs?: number | undefined;
  /** Milliseconds of a clock that is never set back. @default performance.now */
  readonly now?: (() => number) | undefined;
}

interface HealthRecord {
  readonly createRevision: bigint;
  failures: number;
  pauses: number;
  pausedUntil: number;
}

/**
 * Uses the results of requests: an instance that fails several times in a row is left out, longer each time, and then
 * gets a single test request. If all are left out, the one whose pause ends first is picked, because it may have
 * recovered.
 */
export function healthAware({
  failures = 3,
  firstPauseMs = 1000,
  longestPauseMs = 30_000,
  now = () => performance.now(),
  random = Math.random,
}: HealthAwareOptions = {}): Picker {
  const turns = new Turns();
  const records = new Map<string, HealthRecord>();
  /** Randomized, so that clients do not all return to the instance at the same time. */
  const pauseMs = (pauses: number): number =>
    Math.min(longestPauseMs, firstPauseMs * 2 ** pauses) * (0.75 + random() / 2);
  const pausedUntil = ({ key }: ServiceInstance<unknown>): number =>
    records.get(key)?.pausedUntil ?? -Infinity;

  return {
    pick: (instances) => {
      forgetOthers(records, instances);
      const at = now();
      const available = instances.filter((one) => pausedUntil(one) <= at);
      if (available.length === 0)
        return instances.toSorted((one, other) => pausedUntil(one) - pausedUntil(other))[0];
      const picked = turns.next(available);
      const record = picked && records.get(picked.key);
      // Until the result of this request is reported, no other one is sent there.
      if (record !== undefined && record.failures >= failures)
        record.pausedUntil = at + pauseMs(record.pauses);
      return picked;
    },
    report: ({ key, createRevision }, outcome) => {
      if (outcome === "succeeded") {
        records.delete(key);
        return;
      }
      const known = records.get(key);
      const record =
        known?.createRevision === createRevision
          ? known
          : { createRevision, failures: 0, pauses: 0, pausedUntil: -Infinity };
      records.set(key, record);
      record.failures += 1;
      if (record.failures < failures) return;
      record.pausedUntil = now() + pauseMs(record.pauses);
      record.pauses += 1;
    },
  };
}
