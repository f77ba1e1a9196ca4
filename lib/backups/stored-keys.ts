/**
 * How etcd stores its keys. The bucket `key` maps the revision of each change to a message `KeyValue`, which is defined
 * in https://github.com/etcd-io/etcd/blob/release-3.6/api/mvccpb/kv.proto.
 */
import { setImmediate } from "node:timers/promises";
import { Reader } from "protobufjs/minimal";
import { readInto, withOpenFile } from "../common/read-part";
import { walkBucket, type Entry } from "./database-format";

/** A key in a database file, with the place of its value. */
export interface StoredKey {
  readonly key: Buffer;
  readonly hasLease: boolean;
  /** Byte offset of the value in the file. */
  readonly valueStart: number;
  readonly valueBytes: number;
}

/** The protobuf tags of the message `KeyValue`. etcd omits an empty value, and the lease of a key that has none. */
const TAGS = { key: 0x0a, value: 0x2a, lease: 0x30 };
/** Length of a revision: its main part, an underscore, and its number within the transaction. */
const REVISION_BYTES = 17;
/** The byte that follows the revision of a deletion: `t`. */
const TOMBSTONE_MARK = 0x74;
/** How much of the bucket is read between two turns of the event loop. */
const TURN_BYTES = 2 ** 20;
/** How many keys are added to the result between two turns. */
const TURN_KEYS = 10_000;

/**
 * Returns the keys that start with `prefix` and exist at the last revision of a database file, sorted by key.
 *
 * The last change of each key decides. This also holds during a compaction, which removes the oldest changes first, so
 * a value never outlasts its tombstone.
 *
 * @throws {RangeError} if the file is damaged
 */
export async function keysBelow(file: string, prefix: Buffer, signal: AbortSignal): Promise<StoredKey[]> {
  signal.throwIfAborted();
  const places = new Map<string, Omit<StoredKey, "key">>();
  let bytesInTurn = 0;

  for (const change of walkBucket(file, "key", { isRequired: true })) {
    bytesInTurn += change.key.length + change.value.length;
    if (bytesInTurn >= TURN_BYTES) {
      bytesInTurn = 0;
      await nextTurn(signal);
    }

    const isDeletion = isTombstone(change.key);
    // `etcdutl snapshot restore --bump-revision` writes an empty record at the new revision.
    if (change.value.length === 0) continue;

    const { key, hasLease, valueStart, valueBytes } = decodeKeyValue(change);
    if (key.length < prefix.length || prefix.compare(key, 0, prefix.length) !== 0) continue;

    const name = key.toString("latin1");
    if (isDeletion) places.delete(name);
    else places.set(name, { hasLease, valueStart, valueBytes });
  }

  const keys: StoredKey[] = [];
  // Latin-1 strings sort like their bytes.
  for (const name of [...places.keys()].sort()) {
    if (keys.length % TURN_KEYS === 0) await nextTurn(signal);

    const { hasLease, valueStart, valueBytes } = places.get(name)!;
    keys.push({ key: Buffer.from(name, "latin1"), hasLease, valueStart, valueBytes });
  }
  return keys;
}

async function nextTurn(signal: AbortSignal): Promise<void> {
  await setImmediate();
  signal.throwIfAborted();
}

/**
 * Reads the values of keys that {@link keysBelow} has found in the same file.
 *
 * @throws {RangeError} if the file has become shorter
 */
export function readValues(file: string, keys: readonly StoredKey[]): Buffer[] {
  return withOpenFile(file, (descriptor) =>
    keys.map(({ valueStart, valueBytes }) => {
      const value = readInto(descriptor, Buffer.allocUnsafe(valueBytes), valueStart);
      if (value.length < valueBytes) throw new RangeError("the database ends inside a value");
      return value;
    }),
  );
}

function isTombstone(revision: Buffer): boolean {
  if (revision.length === REVISION_BYTES) return false;
  if (revision.length === REVISION_BYTES + 1 && revision[REVISION_BYTES] === TOMBSTONE_MARK) return true;
  throw new RangeError("the database has an invalid revision");
}

/** Decodes a record without reading its value. The returned key shares the memory of the record. */
function decodeKeyValue({ value: record, valueStart: recordStart }: Entry): StoredKey {
  const reader = Reader.create(record);
  let key: Buffer | undefined;
  let hasLease = false;
  let valueStart = recordStart;
  let valueBytes = 0;

  try {
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag === TAGS.key) {
        key = reader.bytes() as Buffer;
      } else if (tag === TAGS.value) {
        valueBytes = reader.uint32();
        valueStart = recordStart + reader.pos;
        reader.skip(valueBytes);
      } else {
        if (tag >>> 3 === 0) throw new RangeError("invalid field number");
        hasLease ||= tag === TAGS.lease;
        reader.skipType(tag & 7);
      }
    }
    if (key === undefined) throw new RangeError("no key");
  } catch (cause) {
    throw new RangeError(`the database has an invalid record at byte ${recordStart}`, { cause });
  }
  return { key, hasLease, valueStart, valueBytes };
}
