import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { FeedHealth } from "../../lib/discovery/watching/feed-health";

const timing = { callTimeoutMs: 2000, hedgeAfterMs: 300, checkEveryMs: 500 };

beforeEach(() => {
  // On Node 20.9, a fake hrtime would also change the clock for vitest's time limits.
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
  });
});
afterEach(() => {
  vi.useRealTimers();
});

const wait = (ms: number): unknown => vi.advanceTimersByTime(ms);

/** A check that finds the cluster at this revision. */
const check = (health: FeedHealth, revision: bigint): boolean => health.checked(revision, performance.now());

test("feed health: checks a new feed after 200 ms, then every 500 ms", () => {
  const health = new FeedHealth(timing);
  expect(health.dueInMs).toBe(200);
  wait(200);
  check(health, 7n);
  expect(health.dueInMs).toBe(500);
  wait(400);
  expect(health.dueInMs).toBe(100);
});

test("feed health: a new watch delays the check, but many of them do not prevent it", () => {
  const health = new FeedHealth(timing);
  wait(200);
  check(health, 7n);
  wait(450);
  health.watchCreated();
  expect(health.dueInMs).toBe(200);
  for (let count = 0; count < 5; count += 1) {
    wait(100);
    health.watchCreated();
  }
  expect(health.dueInMs).toBe(50);
});

test("feed health: a feed that reports its progress works, and is complete up to the check", () => {
  const health = new FeedHealth(timing);
  for (let revision = 1n; revision < 20n; revision += 1n) {
    wait(500);
    const at = performance.now();
    expect(check(health, revision)).toBe(true);
    wait(100);
    health.replied();
    expect(health.progressed(revision)).toBe(at);
    expect(health.progressed(revision)).toBeUndefined();
  }
});

test("feed health: a silent feed does not work after two checks without an answer", () => {
  const health = new FeedHealth(timing);
  wait(200);
  expect(check(health, 7n)).toBe(true);
  wait(500);
  expect(check(health, 7n)).toBe(true);
  wait(501);
  expect(check(health, 7n)).toBe(false);
});

test("feed health: a feed that still sends events has more time to reach the revision of the check", () => {
  const health = new FeedHealth(timing);
  wait(200);
  for (let ms = 0; ms <= 3000; ms += 500) {
    expect(check(health, 7n + BigInt(ms))).toBe(true);
    wait(500);
    health.replied();
    expect(health.progressed(6n)).toBeUndefined();
  }
  expect(check(health, 9999n)).toBe(false);
});
