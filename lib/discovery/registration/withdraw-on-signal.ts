interface Withdrawable {
  withdraw(): Promise<unknown>;
  /** Rejects the promises of callers that wait for it. */
  dismiss(): void;
}

/** Signals that arrive this soon after the first one are copies of it. */
const REPEATED_WITHIN_MS = 100;

const watches = new Map<NodeJS.Signals, SignalWatch>();

/**
 * Withdraws `registration` when the process receives one of the signals.
 *
 * @returns a function that stops this
 */
export function withdrawOnSignals(
  signals: readonly NodeJS.Signals[],
  registration: Withdrawable,
): () => void {
  for (const signal of signals) {
    const watch = watches.get(signal) ?? new SignalWatch(signal);
    watches.set(signal, watch);
    watch.add(registration);
  }
  return () => {
    for (const signal of signals) watches.get(signal)?.remove(registration);
  };
}

/** One listener per signal for all registrations of the process. */
class SignalWatch {
  private readonly registrations = new Set<Withdrawable>();
  private isListening = false;
  /** The current withdrawal, and when it began. */
  private withdrawal: { readonly at: number } | undefined;

  constructor(private readonly signal: NodeJS.Signals) {}

  add(registration: Withdrawable): void {
    this.registrations.add(registration);
    if (this.isListening) return;
    this.isListening = true;
    // Must run first, because `once` listeners are not counted after they have run.
    process.prependListener(this.signal, this.onSignal);
  }

  remove(registration: Withdrawable): void {
    this.registrations.delete(registration);
    this.stopIfIdle();
  }

  private readonly onSignal = (): void => {
    if (this.withdrawal === undefined) void this.withdraw();
    // A second signal ends the process immediately. npm and `node --watch` forward Ctrl-C, so it can arrive twice.
    else if (this.isAlone && performance.now() - this.withdrawal.at > REPEATED_WITHIN_MS) this.endProcess();
  };

  /** Whether the application does not listen to the signal. */
  private get isAlone(): boolean {
    return process.listenerCount(this.signal) - listenersOfSignalExit(this.signal) === 1;
  }

  private async withdraw(): Promise<void> {
    const { isAlone } = this;
    this.withdrawal = { at: performance.now() };
    const all = [...this.registrations];
    await Promise.allSettled(all.map((registration) => registration.withdraw()));
    this.withdrawal = undefined;
    if (isAlone) this.endProcess();
    else this.stopIfIdle();
    // Only now, because an unhandled rejection would end the process before everything is withdrawn.
    for (const registration of all) registration.dismiss();
  }

  private stopIfIdle(): void {
    if (this.registrations.size === 0 && this.withdrawal === undefined) this.stop();
  }

  private stop(): void {
    process.removeListener(this.signal, this.onSignal);
    this.isListening = false;
  }

  /** Ends the process as the signal does without a listener. */
  private endProcess(): void {
    this.stop();
    process.kill(process.pid, this.signal);
  }
}

/**
 * State of the package `signal-exit`: v4 has it in the global object, v3 in `process`. `count` is the number of its
 * copies that listen.
 */
interface Emitter {
  readonly count?: unknown;
}

/** Signals that it listens to, in both versions: https://github.com/tapjs/signal-exit/blob/v4.1.0/src/signals.ts */
const ITS_SIGNALS: ReadonlySet<string> = new Set(
  "ABRT ALRM HUP INT IO IOT POLL PWR QUIT STKFLT SYS TERM TRAP USR2 VTALRM XCPU XFSZ"
    .split(" ")
    .map((name) => `SIG${name}`),
);

/**
 * Number of listeners of `signal-exit`, which execa and many other packages load. They only end the process if there
 * is no other listener, so they do not count as others.
 */
function listenersOfSignalExit(signal: NodeJS.Signals): number {
  if (!ITS_SIGNALS.has(signal)) return 0;
  const { [Symbol.for("signal-exit emitter")]: v4 } = globalThis as { [name: symbol]: Emitter | undefined };
  const { __signal_exit_emitter__: v3 } = process as { __signal_exit_emitter__?: Emitter };
  return countOf(v4) + countOf(v3);
}

function countOf(emitter: Emitter | undefined): number {
  return typeof emitter?.count === "number" ? emitter.count : 0;
}
