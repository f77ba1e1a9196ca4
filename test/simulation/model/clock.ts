/** A clock that only moves when the code under test sleeps or calls the model. */
import timers from "node:timers/promises";
import { syncBuiltinESMExports } from "node:module";
import { afterAll, beforeAll } from "vitest";

let time = 0;

/** Replaces the clocks and `setTimeout` of `node:timers/promises`. It is faster than vitest's fake timers. */
export function useSimulatedClock(): void {
  const { setTimeout } = timers;
  const RealDate = Date;
  const now = Date.now.bind(Date);
  beforeAll(() => {
    Date.now = performance.now = () => time;
    globalThis.Date = new Proxy(RealDate, {
      construct: (target, args) => Reflect.construct(target, args.length === 0 ? [time] : args) as Date,
    });
    timers.setTimeout = ((ms = 0) => {
      advance(ms);
      return Promise.resolve();
    }) as typeof setTimeout;
    syncBuiltinESMExports();
  });
  // Quick tests share their process.
  afterAll(() => {
    globalThis.Date = RealDate;
    Date.now = now;
    Reflect.deleteProperty(performance, "now");
    timers.setTimeout = setTimeout;
    syncBuiltinESMExports();
  });
}

export function advance(ms: number): void {
  time += ms;
}

/** Makes a sequence independent of those before it. */
export function resetClock(start = Date.UTC(2027, 0)): void {
  time = start;
}
