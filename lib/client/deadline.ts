/** Settles like `promise`, or rejects with `error()` after `ms`. */
export async function withDeadline<T>(promise: Promise<T>, ms: number, error: () => Error): Promise<T> {
  if (ms === Infinity) return promise;
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(error()), ms);
    void promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** Waits for `promise`, but rejects as soon as `signal` aborts. This does not cancel the work behind `promise`. */
export async function untilAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  promise.catch(() => undefined);
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error);
    signal.addEventListener("abort", onAbort, { once: true });
    void promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", onAbort));
  });
}

/**
 * Returns a signal that aborts when `signal` does, or after `ms`. This avoids `AbortSignal.timeout`, which Node 20 can
 * garbage-collect inside `AbortSignal.any` before it fires.
 */
export function withTimeout(signal: AbortSignal, ms: number): AbortSignal {
  const timeout = new AbortController();
  setTimeout(() => timeout.abort(new Error(`timed out after ${ms / 1000} s`)), ms).unref();
  return AbortSignal.any([signal, timeout.signal]);
}
