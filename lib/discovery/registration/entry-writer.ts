import { setTimeout as sleep } from "node:timers/promises";
import { EndpointProblem, keyValueOf } from "../../client";
import type { RegistryContext } from "../context";
import { retryDelayMs } from "../failures";
import { canBeSplit } from "../watching/reads";
import { WatchHub } from "../watching/watch-hub";
import type { Entry, Writer } from "./entry";
import type { Plan } from "./registration-options";
import { SharedLease } from "./shared-lease";

/** Keys in one transaction: etcd allows 128 operations by default (`--max-txn-ops`). */
const BATCH_SIZE = 64;

/**
 * For the watches of the entries. Moving thousands of them to another member costs more than waiting for a slow one,
 * and checks are only needed as often as a lease with the default TTL is renewed.
 */
const WATCH_TIMING = { hedgeAfterMs: 1000, checkEveryMs: 5000 };

/** After these problems, the member may still apply the request. */
const UNCERTAIN: readonly string[] = ["no-quorum", "timed-out", "disconnected", "unknown"];

/**
 * Writes the entries of all registrations of a registry, and watches their keys.
 *
 * Sends one transaction at a time. Thousands at once would be slow, so that `hedged` would also send them to the other
 * members. A member that does not respond may still apply a request later. Therefore a key is only written if it has
 * not changed since it was last read.
 */
export class EntryWriter implements Writer {
  private leases: readonly SharedLease[] = [];
  private readonly due = new Set<Entry>();
  private isWriting = false;
  private readonly hub: WatchHub;

  constructor(private readonly context: RegistryContext) {
    this.hub = new WatchHub({ ...context, timing: { ...context.timing, ...WATCH_TIMING } });
  }

  leaseFor(plan: Plan): SharedLease {
    const existing = this.leases.find((lease) => lease.accepts(plan));
    if (existing !== undefined) return existing;
    const lease = new SharedLease(this.context, plan.ttlSeconds);
    this.leases = [...this.leases.filter(({ hasEnded }) => !hasEnded), lease];
    return lease;
  }

  follow(entry: Entry, revision: bigint): () => void {
    return this.hub.follow([{ key: entry.key }], entry, revision);
  }

  write(entry: Entry): void {
    this.due.add(entry);
    if (!this.isWriting) void this.writeAll();
  }

  private async writeAll(): Promise<void> {
    this.isWriting = true;
    // Entries that are registered, changed or closed together are written together.
    await Promise.resolve();
    let failures = 0;
    while (this.due.size > 0) {
      const batch = this.nextBatch();
      try {
        await this.writeBatch(batch);
        failures = 0;
      } catch (error) {
        if (!(error instanceof EndpointProblem)) throw error;
        for (const entry of batch) {
          entry.failed(error);
          if (entry.isDue) this.due.add(entry);
        }
        if (this.due.size > 0) await sleep(retryDelayMs(failures), undefined, { ref: false });
        failures += 1;
      }
    }
    this.isWriting = false;
  }

  private nextBatch(): Entry[] {
    const batch: Entry[] = [];
    for (const entry of this.due) {
      if (batch.length === BATCH_SIZE) break;
      this.due.delete(entry);
      batch.push(entry);
    }
    return batch;
  }

  /**
   * An entry that is too large, that the user may not write, or whose lease is gone does not keep the others from
   * being written.
   */
  private async writeBatch(entries: readonly Entry[]): Promise<void> {
    const batch = entries.flatMap((entry) => {
      const { key, expectedRevision, value, isDue } = entry;
      const leaseId = entry.lease.id;
      return isDue && leaseId !== undefined ? [{ entry, key, expectedRevision, value, leaseId }] : [];
    });
    const [first] = batch;
    if (first === undefined) return;
    try {
      await this.transact(batch);
    } catch (error) {
      if (!(error instanceof EndpointProblem)) throw error;
      const isLeaseLost = error.kind === "lease-not-found";
      if (!isLeaseLost && !canBeSplit(error)) throw error;
      if (batch.length > 1) {
        const middle = entries.length >> 1;
        await this.writeBatch(entries.slice(0, middle));
        await this.writeBatch(entries.slice(middle));
      } else if (isLeaseLost) first.entry.lease.lost(first.leaseId);
      else first.entry.refused(error, first.value);
    }
  }

  /** Writes or deletes the keys if none of them has changed since it was last seen; else reads all of them. */
  private async transact(batch: readonly Write[]): Promise<void> {
    const transaction = {
      compare: batch.map(({ key, expectedRevision }) => ({
        key,
        target: "Mod" as const,
        result: "Equal" as const,
        mod_revision: String(expectedRevision),
      })),
      success: batch.map(({ key, value, leaseId }) =>
        value === undefined
          ? { request_delete_range: { key } }
          : { request_put: { key, value, lease: leaseId } },
      ),
      failure: batch.map(({ key }) => ({ request_range: { key } })),
    };
    const { client, timing } = this.context;
    const { value: answer } = await client.hedged(async (member) => {
      for (const { entry } of batch) entry.unanswered += 1;
      let isAnswered = true;
      try {
        return await member.call((etcd, options) => etcd.kv.txn(transaction, options));
      } catch (error) {
        isAnswered = error instanceof EndpointProblem && !UNCERTAIN.includes(error.kind);
        throw error;
      } finally {
        if (isAnswered) for (const { entry } of batch) entry.unanswered -= 1;
      }
    }, timing);
    const revision = BigInt(answer.header.revision);
    batch.forEach(({ entry, value, leaseId }, index) => {
      const [kv] = answer.succeeded ? [] : answer.responses[index]!.response_range.kvs;
      if (!answer.succeeded) entry.observe(kv && keyValueOf(kv), revision);
      else if (value === undefined) entry.observe(undefined, revision);
      else entry.wrote(value, leaseId, revision);
    });
  }
}

interface Write {
  readonly entry: Entry;
  readonly key: Buffer;
  readonly expectedRevision: bigint;
  readonly value: Buffer | undefined;
  readonly leaseId: string;
}
