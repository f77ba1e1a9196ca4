import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, vi } from "vitest";
import { WAIT } from "../../../support/timeouts";

/** Limits the load. */
const PAUSE_MS = 200;
const WRITES_AFTERWARDS = 10;

export interface Store {
  create(name: string): Promise<void>;
  list(): Promise<string[]>;
}

interface WorkloadResult {
  readonly errors: readonly string[];
  /** The longest time without a successful write and list. */
  readonly longestGapMs: number;
}

/** Writes and lists during an operation, and until writes succeed after it. No acknowledged write may be missing. */
export async function underLoad(store: Store, operation: () => Promise<unknown>): Promise<WorkloadResult> {
  const [written, errors]: [string[], string[]] = [[], []];
  const stop = new AbortController();
  let [lastSuccess, longestGapMs] = [performance.now(), 0];
  const loop = (async () => {
    while (!stop.signal.aborted) {
      try {
        const name = randomUUID();
        await store.create(name);
        written.push(name);
        await store.list();
        longestGapMs = Math.max(longestGapMs, Math.round(performance.now() - lastSuccess));
        lastSuccess = performance.now();
      } catch (error) {
        errors.push(String(error));
      }
      await sleep(PAUSE_MS);
    }
  })();
  try {
    await operation();
    const wanted = written.length + WRITES_AFTERWARDS;
    await vi.waitFor(() => expect(written.length, errors.at(-1)).toBeGreaterThanOrEqual(wanted), WAIT);
  } finally {
    stop.abort();
    await loop;
  }
  console.log(
    `${written.length} writes, longest gap ${longestGapMs} ms, ${errors.length} errors`,
    ...new Set(errors),
  );
  expect(await store.list(), "lost write").toEqual(expect.arrayContaining(written));
  return { errors, longestGapMs };
}
