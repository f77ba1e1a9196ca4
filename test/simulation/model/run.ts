/** One run of a command. Every call into the model goes through it, so that it can be interrupted anywhere. */
import { Violation, type Network } from "./cluster";

const CALL_MS = 10;
/** A run that needs more calls is in an endless loop. */
const MAX_CALLS = 5000;

/** Ends a run. Later calls, e.g. from a `catch`, have no effect either. */
export class Killed extends Error {}

export interface Interruption {
  /**
   * Even numbers are before a call, odd ones after it. A series of polls counts as one call. A title stands for the end
   * of the first call that has it.
   */
  readonly at: number | string;
  /** @default - the run is killed */
  readonly fault?: (() => void) | undefined;
  /** Whether the fault is a hung disk. @default false */
  readonly isHang?: boolean;
}

export class Run {
  /** What the command has printed. */
  readonly lines: string[] = [];
  /** Calls that change something. */
  readonly changes: string[] = [];
  readonly signal = new AbortController().signal;
  /** The command may catch errors, or report a different one first. */
  violation: Violation | undefined;
  allowsDowntime = false;
  /** A command cannot know about a fault until it has checked the health, or observed the machines. */
  hasUnseenFault = false;
  /** Only the machines show that files are gone. */
  hasUnobservedFault = false;
  /** Only a request through Raft, or a failed move of the leadership, shows that a disk hangs. */
  hasUnseenHang = false;
  /** Whether the run has reached the point of its interruption. */
  isInterrupted = false;
  private isKilled = false;
  private points = 0;
  private calls = 0;
  private lastCall = "";

  /** @param trace gets a line for each call, for the report of a failure */
  constructor(
    readonly network: Network,
    private readonly trace: string[],
    private readonly interruption?: Interruption,
  ) {}

  readonly onLine = (line: string): void => void this.lines.push(line);

  read<T>(title: string, action: () => T): Promise<T> {
    return new Promise((resolve) => resolve(this.call(title, action)));
  }

  /** Checks that the action costs neither data nor the quorum, unless the user has allowed an outage. */
  change<T>(title: string, action: () => T): Promise<T> {
    const { network } = this;
    return this.read(title, () => {
      const cluster = network.current;
      const [hadMajority, wasRecoverable] = cluster
        ? [network.hasConnectedMajority(cluster), network.isRecoverable(cluster)]
        : [];
      const result = action();
      this.changes.push(title);
      if (cluster === undefined) return result;
      if (wasRecoverable === true && !this.hasUnobservedFault && !network.isRecoverable(cluster))
        throw new Violation(`lost write: after "${title}", too few voters have their data`);
      if (
        hadMajority === true &&
        !network.hasConnectedMajority(cluster) &&
        !this.allowsDowntime &&
        !this.hasUnseenFault &&
        !this.hasUnseenHang
      )
        throw new Violation(`lost quorum: after "${title}", too few voters run`);
      return result;
    });
  }

  /** @returns the error with which the command has ended */
  async outcome(command: Promise<unknown>): Promise<Error | undefined> {
    const error = await command.then(
      () => undefined,
      (reason: unknown) => reason as Error,
    );
    if (this.violation !== undefined) throw this.violation;
    if (this.isKilled) return new Killed();
    this.trace.push(`  → ${error?.message ?? "done"}`);
    return error;
  }

  private call<T>(title: string, action: () => T): T {
    if (this.isKilled || this.violation !== undefined) throw new Killed();
    const isNew = title !== this.lastCall;
    this.lastCall = title;
    try {
      if (++this.calls > MAX_CALLS) throw new Violation("the run does not end");
      if (isNew) this.interrupt();
      if (isNew) this.trace.push(`  ${title}`);
      this.network.pass(CALL_MS);
      const result = action();
      this.checkOneCluster();
      if (isNew) this.interrupt(title);
      return result;
    } catch (error) {
      if (error instanceof Violation) this.violation = error;
      throw error;
    }
  }

  private checkOneCluster(): void {
    const data = this.network.running.map(({ process }) => process!.data);
    // Without a quorum, `up` cannot recognize a disk that has returned.
    const clusters = new Set(data.filter((one) => one.hasReturned !== true).map(({ cluster }) => cluster));
    const restored = [...clusters].find(({ token }) => token !== "");
    if (restored !== undefined && clusters.size > 1)
      throw new Violation(`members with old data run beside those of ${restored.key}`);
  }

  private interrupt(finishedCall?: string): void {
    const point = this.points++;
    if (this.interruption === undefined || this.isInterrupted) return;
    if (this.interruption.at !== point && this.interruption.at !== finishedCall) return;

    this.isInterrupted = true;
    if (this.interruption.fault !== undefined) {
      this.interruption.fault();
      this.hasUnseenFault = this.hasUnobservedFault = true;
      this.hasUnseenHang = this.interruption.isHang === true;
      return;
    }
    this.trace.push("  kill -9");
    this.isKilled = true;
    throw new Killed();
  }
}
