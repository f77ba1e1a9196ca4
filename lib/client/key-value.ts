import type { IKeyValue } from "etcd3";

/** A key with its value. */
export interface KeyValue {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly createRevision: bigint;
  readonly modRevision: bigint;
  /** Lease ID in decimal; `0` without a lease. */
  readonly leaseId: string;
}

/** Converts a key-value pair of the etcd3 library to a `KeyValue`, whose revisions are bigints instead of strings. */
export function keyValueOf(raw: IKeyValue): KeyValue {
  return {
    key: raw.key,
    value: raw.value,
    createRevision: BigInt(raw.create_revision),
    modRevision: BigInt(raw.mod_revision),
    leaseId: raw.lease,
  };
}

/** A range of keys in etcd's format. The end is exclusive. */
export interface KeyRange {
  readonly key: Buffer;
  /** Exclusive end of the key range. `undefined` selects only `key`; a NUL byte selects `key` and all later keys. */
  readonly range_end?: Buffer;
}

/** The `range_end` of a range without an upper bound. */
const TO_THE_END = Buffer.of(0);

/** Returns the range of the keys with this prefix. An empty prefix selects all keys. */
export function prefixRange(prefix: string | Buffer): KeyRange & { readonly range_end: Buffer } {
  const start = Buffer.from(prefix as string);
  // etcd does not accept an empty key. NUL is the first possible key.
  return { key: start.length === 0 ? Buffer.of(0) : start, range_end: endOfPrefix(start) };
}

/** Returns the `range_end` that selects all keys with this prefix, e.g. `abd` for `abc`. */
function endOfPrefix(prefix: Buffer): Buffer {
  for (let last = prefix.length - 1; last >= 0; last -= 1) {
    const byte = prefix[last]!;
    if (byte < 0xff) return Buffer.concat([prefix.subarray(0, last), Buffer.of(byte + 1)]);
  }
  return TO_THE_END;
}
