import { randomUUID } from "node:crypto";
import { runName } from "../../../changes/lock";
import { pause } from "../../../client";
import { RESTORE_KEYS } from "../../../cluster/bucket";
import { ExternalError } from "../../../errors";
import type { StepOptions } from "../../target";
import { BucketClient, type BucketAddress } from "./bucket-client";

/** How long the lock of a killed run blocks the next one. */
const TTL_MS = 30_000;
const RENEW_MS = 5000;
const POLL_MS = 1000;

/** Lets one run at a time restore a cluster. The lock is an object in the bucket, which its holder keeps rewriting. */
export class BucketLock {
  private readonly name = runName();
  private readonly bucket: BucketClient;

  constructor(
    address: BucketAddress,
    private readonly options: StepOptions,
  ) {
    // Without the signal, so that an interrupted run can release the lock.
    this.bucket = new BucketClient(address);
  }

  /** @throws {ExternalError} if another run has the lock */
  async with<T>(use: () => Promise<T>): Promise<T> {
    await this.take();
    const ended = new AbortController();
    const renewing = (async () => {
      // `check` reports a lost lock, and a lock that is not released expires.
      while (await pause(RENEW_MS, ended.signal)) await this.passTo(this.name).catch(() => undefined);
      await this.passTo(undefined).catch(() => undefined);
    })();
    try {
      return await use();
    } finally {
      ended.abort();
      await renewing;
    }
  }

  /** @throws {ExternalError} if this run has lost the lock, e.g. while a laptop slept */
  async check(): Promise<void> {
    const { holder } = await this.read();
    if (holder !== this.name) throw lockedBy(holder);
  }

  private async take(): Promise<void> {
    const { signal, onLine } = this.options;
    const { holder, etag } = await this.read();
    if (holder !== undefined) {
      onLine(`the cluster is locked by ${holder}; checking whether that run has ended`);
      for (const until = performance.now() + TTL_MS; performance.now() < until;) {
        await pause(POLL_MS, signal);
        signal.throwIfAborted();
        if ((await this.read()).etag !== etag) throw lockedBy(holder);
      }
    }
    if (!(await this.write(this.name, etag))) await this.check();
  }

  private async passTo(next: string | undefined): Promise<void> {
    const { holder, etag } = await this.read();
    if (holder === this.name) await this.write(next, etag);
  }

  private async read() {
    const found = await this.bucket.readJson(RESTORE_KEYS.lock);
    return { holder: (found?.value as { holder?: string } | undefined)?.holder, etag: found?.etag };
  }

  private write(holder: string | undefined, etag: string | undefined): Promise<boolean> {
    const condition = etag === undefined ? { IfNoneMatch: "*" } : { IfMatch: etag };
    return this.bucket.writeJson(RESTORE_KEYS.lock, { holder, renewal: randomUUID() }, condition);
  }
}

function lockedBy(holder = "another run"): ExternalError {
  return new ExternalError(`the cluster is being restored by ${holder}`, {
    remedy: "wait until that run has finished",
  });
}
