import { isAboutUser, settle, untilAborted, type EndpointProblem } from "../client";
import { ExternalError } from "../common/errors";
import { pause } from "../common/poll";

/** Options that limit how long `ready()` waits. Giving up does not stop the service registration or discovery. */
export interface ReadyOptions {
  /** Cancels the wait, which rejects with the signal's reason. @default - none */
  readonly signal?: AbortSignal | undefined;
  /**
   * How long `ready()` waits for a service registration or discovery to become ready before it rejects.
   *
   * @default - as long as it takes
   */
  readonly timeoutMs?: number | undefined;
}

/** A background loop that repeats an async step, such as renewing a lease, and retries failures with backoff. */
export class Loop {
  private readonly stopping = new AbortController();
  /** A signal that is aborted by `stop()`. */
  readonly signal: AbortSignal = this.stopping.signal;
  /** The error of the loop's last iteration; `undefined` if it succeeded, or if none has finished yet. */
  problem: EndpointProblem | undefined;
  private resting = new AbortController();
  private readonly waiters = new Set<(error?: Error) => void>();

  /**
   * Repeats `step` until `stop()`, pausing `everyMs` in between. After a failed etcd request, calls `failed` and
   * retries with backoff. The loop keeps the Node process alive.
   */
  async run(everyMs: number, step: () => Promise<void>, failed: (problem: EndpointProblem) => void) {
    let failures = 0;
    try {
      while (!this.signal.aborted) {
        this.resting = new AbortController();
        const result = await settle(untilAborted(step(), this.signal));
        this.problem = result.ok ? undefined : result.problem;
        failures = result.ok ? 0 : failures + 1;
        if (!result.ok) emitSafely(() => failed(result.problem));
        if (result.ok || needsAction(result.problem)) for (const notify of this.waiters) notify(this.problem);
        await pause(result.ok ? everyMs : retryDelayMs(failures), this.resting.signal);
      }
    } catch (error) {
      if (error !== this.signal.reason) throw error;
    }
  }

  /** Skips the pause, so that the loop's next iteration starts now, or as soon as the current one has ended. */
  wake(): void {
    this.resting.abort();
  }

  /** Ends the loop, and rejects all calls of `until()` with `reason`. */
  stop(reason: Error): void {
    this.stopping.abort(reason);
    this.wake();
    for (const notify of this.waiters) notify(reason);
  }

  /**
   * Waits until `isDone` returns true, checking now and after each successful iteration of the loop. Rejects on an
   * error that retries cannot fix, on a timeout, or if the loop is stopped.
   */
  async until(isDone: () => boolean, { signal, timeoutMs = Infinity }: ReadyOptions = {}): Promise<void> {
    this.signal.throwIfAborted();
    if (isDone()) return;
    let notify!: (error?: Error) => void;
    const done = new Promise<void>((resolve, reject) => {
      notify = (error) => {
        if (error !== undefined) reject(error);
        else if (isDone()) resolve();
      };
    });
    this.waiters.add(notify);
    // Beyond this limit of 24 days, Node's timers fire at once.
    const timer = timeoutMs < 2 ** 31 && setTimeout(() => notify(this.timedOut(timeoutMs)), timeoutMs);
    await untilAborted(done, signal).finally(() => {
      if (timer) clearTimeout(timer);
      this.waiters.delete(notify);
    });
  }

  private timedOut(timeoutMs: number): Error {
    const { message = "no member has responded", remedy } = this.problem ?? {};
    return new ExternalError(`not ready within ${timeoutMs} ms: ${message}`, { remedy, cause: this.problem });
  }
}

/** Whether an error is permanent: retries fail until the credentials, permissions, request or TLS setup are fixed. */
function needsAction({ kind }: EndpointProblem): boolean {
  if (isAboutUser(kind)) return kind !== "invalid-token";
  return kind === "too-large" || kind === "tls" || /^(speaks|(server|client)-certificate)-/.test(kind);
}

/**
 * Returns the delay before a retry: exponential backoff up to 1 s, with jitter to spread the clients' retries. It
 * starts short, so that clients recover quickly after a leader election.
 */
function retryDelayMs(failures: number): number {
  return Math.min(1000, 50 * 2 ** failures) * (0.5 + Math.random() / 2);
}

/** Emits an event. An error thrown by a listener becomes an uncaught exception, and does not interrupt the caller. */
export function emitSafely(emit: () => void): void {
  try {
    emit();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
