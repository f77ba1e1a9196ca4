import { setTimeout as sleep } from "node:timers/promises";

interface PollOptions {
  readonly timeoutMs: number;
  /** Pause between two attempts. */
  readonly intervalMs: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Polls `condition` until it is true or `timeoutMs` has passed. It is checked at least once.
 *
 * @returns false if it timed out
 * @throws the abort reason, if `signal` aborts
 */
export async function pollUntil(
  condition: (waitedMs: number) => boolean | Promise<boolean>,
  { timeoutMs, intervalMs, signal }: PollOptions,
): Promise<boolean> {
  const began = performance.now();
  while (!(await condition(performance.now() - began))) {
    // The deadline is tested after the condition, so that a success during the last pause is not reported as a timeout.
    if (performance.now() - began >= timeoutMs) return false;
    await pause(intervalMs, signal);
    signal?.throwIfAborted();
  }
  return true;
}

/** Waits until the time is up or the signal is aborted. @returns false if it was aborted */
export async function pause(ms: number, signal: AbortSignal | undefined): Promise<boolean> {
  if (ms > 0) {
    await sleep(ms, undefined, { signal }).catch(() => undefined);
  }
  return signal?.aborted !== true;
}
