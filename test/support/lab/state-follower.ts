import { setTimeout as sleep } from "node:timers/promises";
import { readBack, type AwsState } from "../aws/aws-state";
import type { Emulator } from "../aws/emulator";

const POLL_MS = 500;

/** Passes the state of the emulator to the lab. `emulator/hypervisor.py` is the other side. */
export class StateFollower {
  private queue: Promise<unknown> = Promise.resolve();
  /** Number of the emulator's changes that the lab has applied. */
  private applied = 0;
  private programs = 0;

  constructor(
    private readonly emulator: Emulator,
    private readonly apply: (state: AwsState) => Promise<void>,
  ) {}

  /** Applies changes while a program runs. If Terraform stops an instance meanwhile, it waits for the shutdown. */
  async during<Result>(program: Promise<Result>): Promise<Result> {
    const ended = Promise.allSettled([program]).then(() => true);
    this.programs++;
    try {
      let previous = await this.countChanges();
      for (let hasEnded = false; !hasEnded;) {
        hasEnded = await Promise.race([ended, sleep(POLL_MS, false)]);
        const count = await this.countChanges();
        // Reading the state is expensive, so the lab waits for a pause between changes.
        if (count !== this.applied && (count === previous || hasEnded)) await this.sync();
        previous = count;
      }
    } finally {
      this.programs--;
      await this.countChanges();
    }
    return program;
  }

  sync(): Promise<void> {
    const done = this.queue.then(() => this.readAndApply());
    this.queue = done.catch(() => undefined);
    return done;
  }

  async idle(): Promise<void> {
    await this.queue;
  }

  /** The state takes many requests, so it is only consistent if nothing has changed between them. */
  private async readAndApply(): Promise<void> {
    const count = await this.countChanges();
    const state = readBack(this.emulator, ["buckets", "kmsKeys"]);
    await Promise.allSettled([state]);
    if ((await this.countChanges()) !== count) return this.readAndApply();
    await this.apply(await state);
    this.applied = count;
  }

  /** The request also reports the lab's progress to the emulator. */
  private async countChanges(): Promise<number> {
    const applied = this.programs > 0 ? this.applied : null;
    return (await this.emulator.response("emulator", "count_changes", { applied }))["count"] as number;
  }
}
