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
    await sleep(intervalMs, undefined, signal && { signal }).catch(() => undefined);
    signal?.throwIfAborted();
  }
  return true;
}
