/**
 * Reads all keys of a load: first with a linearizable read, then from the database of each member at the same revision.
 * Takes {@link ReadOptions} as JSON in the first argument and prints {@link Reading} as JSON.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Etcd3, IRangeRequest } from "etcd3";
import { connect } from "./etcd-connection";
import type { WriteOptions } from "./write-program";

export interface ReadOptions extends WriteOptions {
  /** For all reads, because members may have to catch up. */
  readonly timeoutMs: number;
}

/** The content of a key. */
export interface Stored {
  readonly value: string;
  readonly revision: number;
}

export type Keys = Readonly<Record<string, Stored>>;

export interface Reading {
  /** Result of the linearizable read. */
  readonly agreed: Keys;
  /** Data of each member at the same revision, or why it could not be read. */
  readonly members: readonly { readonly endpoint: string; readonly keys?: Keys; readonly failure?: string }[];
}

/** Far below gRPC's limit for a message (4 MiB). */
const KEYS_PER_REQUEST = 2000;
const RETRY_MS = 100;

const { endpoints, tls, prefix, timeoutMs } = JSON.parse(process.argv[2] ?? "") as ReadOptions;
const deadlineMs = Date.now() + timeoutMs;

async function read(): Promise<Reading> {
  const members = endpoints.map((endpoint) => ({ endpoint, etcd: connect(endpoint, tls) }));
  let turn = 0;
  const { keys: agreed, revision } = await retried(() =>
    readKeys(members[turn++ % members.length]!.etcd, { serializable: false }),
  );
  const readings = members.map(({ endpoint, etcd }) =>
    // A member that is behind rejects revisions that it does not have yet.
    retried(() => readKeys(etcd, { serializable: true, revision })).then(
      ({ keys }) => ({ endpoint, keys }),
      (error: unknown) => ({ endpoint, failure: String(error) }),
    ),
  );
  return { agreed, members: await Promise.all(readings) };
}

async function retried<Result>(action: () => Promise<Result>): Promise<Result> {
  for (;;) {
    try {
      return await action();
    } catch (error) {
      if (Date.now() > deadlineMs) throw error;
      await sleep(RETRY_MS);
    }
  }
}

/** Without a revision, all pages use the revision of the first response. */
async function readKeys(
  etcd: Etcd3,
  { serializable, revision }: { readonly serializable: boolean; readonly revision?: number },
): Promise<{ keys: Keys; revision: number }> {
  const keys: Record<string, Stored> = {};
  // The first key after all keys with the prefix, which ends with a slash.
  const range: IRangeRequest = { range_end: Buffer.from(`${prefix.slice(0, -1)}0`), limit: KEYS_PER_REQUEST };
  let at = revision;
  for (let from = Buffer.from(prefix); ;) {
    const page = await etcd.kv.range({
      ...range,
      key: from,
      serializable,
      ...(at === undefined ? {} : { revision: at }),
    });
    at ??= Number(page.header.revision);
    for (const { key, value, mod_revision } of page.kvs)
      keys[key.toString()] = { value: value.toString(), revision: Number(mod_revision) };
    if (!page.more) return { keys, revision: at };
    from = Buffer.concat([page.kvs.at(-1)!.key, Buffer.from([0])]);
  }
}

process.noDeprecation = true;
read().then(
  (reading) => process.stdout.write(JSON.stringify(reading), () => process.exit()),
  (error: unknown) => process.stderr.write(`${String(error)}\n`, () => process.exit(1)),
);
