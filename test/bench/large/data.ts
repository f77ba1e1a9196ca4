import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Etcd3 } from "etcd3";
import { log } from "./programs";

/** One MB of the database contains this many of each. */
const PER_MB = { keys: 500, olderVersions: 225, leases: 5 };
const VALUE_BYTES = 1000;
/** The rest of a value is constant, because real data compresses too. */
const RANDOM_BYTES = 230;
/** Below etcd's limit of 128 operations in a transaction. */
const BATCH = 125;
const LEASE_SECONDS = 86_400;
const RETRY_MS = 5000;
const REOPEN_MS = 250;

const keyAt = (index: number): Buffer => Buffer.from(`/filler/${String(index).padStart(9, "0")}`);

export async function fill({ kv, leaseClient }: Etcd3, sizeMB: number): Promise<void> {
  const keys = PER_MB.keys * sizeMB;
  await repeat((keys + PER_MB.olderVersions * sizeMB) / BATCH, 16, (batch) => {
    const random = randomBytes(BATCH * RANDOM_BYTES);
    const success = Array.from({ length: BATCH }, (_, index) => {
      const value = Buffer.allocUnsafe(VALUE_BYTES).fill("x");
      random.copy(value, 0, index * RANDOM_BYTES, (index + 1) * RANDOM_BYTES);
      return { request_put: { key: keyAt((batch * BATCH + index) % keys), value } };
    });
    return kv.txn({ success });
  });

  // These small requests come last, so that they push the large ones out of the log that etcd keeps in memory.
  await repeat(PER_MB.leases * sizeMB, 100, async (index) => {
    const { ID } = await leaseClient.leaseGrant({ TTL: LEASE_SECONDS });
    await kv.put({ key: Buffer.from(`/leased/${index}`), lease: ID });
  });
}

/** Deletes half of the keys and all history, so that a defragmentation is due. */
export async function fragment({ kv }: Etcd3, sizeMB: number): Promise<void> {
  await repeat(sizeMB / 2, 4, (index) =>
    kv.deleteRange({ key: keyAt(index * PER_MB.keys), range_end: keyAt((index + 1) * PER_MB.keys) }),
  );
  const { header } = await kv.range({ key: keyAt(0) });
  await kv.compact({ revision: header.revision, physical: true });
}

async function repeat(
  count: number,
  atOnce: number,
  action: (index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) {
      const index = next++;
      // A busy disk can cause a timeout or an election, which must not end a long run.
      await action(index).catch(async (error: unknown) => {
        log(`retrying after ${String(error)}`);
        await sleep(RETRY_MS);
        await action(index);
      });
    }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
}

/**
 * Keeps watches open on one member until this process exits. After a restart, they begin at the latest revision,
 * because etcd's search through the history would pause writes.
 */
export class Watches {
  private created = 0;

  constructor(
    private readonly etcd: Etcd3,
    private readonly count: number,
  ) {
    void this.keepOpen();
  }

  get areOpen(): boolean {
    return this.created === this.count;
  }

  private async keepOpen(): Promise<never> {
    for (;;) {
      await this.watch().catch(() => undefined);
      this.created = 0;
      await sleep(REOPEN_MS);
    }
  }

  private async watch(): Promise<void> {
    const stream = await this.etcd.watchClient.watch();
    return new Promise((resolve, reject) => {
      stream
        .on("end", resolve)
        .on("error", reject)
        .on("data", ({ created }) => {
          if (created) this.created += 1;
        });
      // The first watch receives every write of the load.
      stream.write({ create_request: { key: Buffer.from("/load/"), range_end: Buffer.from("/load0") } });
      for (let index = 1; index < this.count; index += 1) {
        stream.write({ create_request: { key: keyAt(index) } });
      }
    });
  }
}
