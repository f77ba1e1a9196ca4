import type { Etcd3 } from "etcd3";

const keyOf = (service: string, instance: string): string => `/micro/${service}/${instance}`;

/** Writes entries like those of registrations. */
export class Writer {
  constructor(private readonly etcd: Etcd3) {}

  async put(service: string, instance: string, endpoint = `http://${instance}`): Promise<bigint> {
    const value = JSON.stringify({ endpoint, metadata: {} });
    return this.putRaw(keyOf(service, instance), value);
  }

  /** @returns the revision */
  async putRaw(key: string, value: string | Buffer): Promise<bigint> {
    const { header } = await this.etcd.kv.put({ key: Buffer.from(key), value: Buffer.from(value as string) });
    return BigInt(header.revision);
  }

  async remove(service: string, instance: string): Promise<bigint> {
    const { header } = await this.etcd.kv.deleteRange({
      key: Buffer.from(keyOf(service, instance)),
    });
    return BigInt(header.revision);
  }

  /** Adds and removes several entries at one revision. */
  async addAndRemove(service: string, added: readonly string[], removed: readonly string[]): Promise<void> {
    const puts = added.map((instance) => ({
      request_put: {
        key: Buffer.from(keyOf(service, instance)),
        value: Buffer.from(JSON.stringify({ endpoint: `http://${Math.random()}`, metadata: {} })),
      },
    }));
    const deletions = removed.map((instance) => ({
      request_delete_range: { key: Buffer.from(keyOf(service, instance)) },
    }));
    await this.etcd.kv.txn({ success: [...puts, ...deletions] });
  }

  /**
   * Adds, changes and removes random entries.
   * @returns a function that stops this, and returns the number of writes
   */
  churn(services: readonly string[]): () => Promise<number> {
    let isStopped = false;
    const names = ["a", "b", "c", "d", "e", "f"];
    const running = (async () => {
      let writes = 0;
      for (; !isStopped; writes += 1) {
        const service = services[writes % services.length]!;
        const added = names.filter(() => Math.random() < 0.3);
        const removed = names.filter((name) => !added.includes(name) && Math.random() < 0.2);
        if (Math.random() < 0.3) await this.addAndRemove(service, added, removed);
        else if (Math.random() < 0.4) await this.remove(service, names[writes % 6]!);
        else await this.put(service, names[writes % 5]!, `http://${Math.random()}`);
      }
      return writes;
    })();
    return () => {
      isStopped = true;
      return running;
    };
  }
}
