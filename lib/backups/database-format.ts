/**
 * Reads the small buckets of a database, which no program of etcd prints without a user. The layout is in
 * https://github.com/etcd-io/bbolt/tree/main/internal/common.
 */
import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";

/** Byte offsets of the fields in a bbolt meta page. A database file starts with two meta pages. */
const META = { pageSize: 24, rootPage: 32, pageCount: 56, transaction: 64, end: 72 };
/** Byte offsets of the fields in a bbolt page header. */
const PAGE = { flags: 8, count: 10, overflow: 12, elements: 16 };
/** Byte offsets of the fields in a bbolt page element, which locates one key and its value or child page. */
const ELEMENT = { position: 4, keySize: 8, valueSize: 12, child: 8, end: 16 };
const BRANCH_FLAG = 1;
/**
 * Byte offset at which the contents of an inline bbolt bucket start, right after the bucket's header. An inline bucket
 * is one too small for a page of its own, so its header has the root page ID 0.
 */
const INLINE_PAGE = 16;

/** Reads a range of a file. Returns fewer bytes at the end of the file. */
export const readBytes = (file: string, start: number, bytes: number): Promise<Buffer> =>
  buffer(createReadStream(file, { start, end: start + bytes - 1 }));

/** Returns the minimum size of a complete bbolt database file, read from its first bytes (`start`). */
export const usedBytes = (start: Buffer): number =>
  start.readUInt32LE(META.pageSize) * Number(start.readBigUInt64LE(META.pageCount));

/**
 * Reads all entries of a top-level bucket in a bbolt file.
 *
 * @returns a map from each key, decoded as Latin-1, to its value; empty if there is no such bucket
 * @throws {RangeError} if the file is damaged
 */
export async function readBucket(file: string, name: string): Promise<Map<string, Buffer>> {
  const first = await readBytes(file, 0, META.end);
  const pageSize = first.readUInt32LE(META.pageSize);
  const second = await readBytes(file, pageSize, META.end);
  const transaction = (meta: Buffer): bigint => meta.readBigUInt64LE(META.transaction);
  const meta = transaction(second) > transaction(first) ? second : first;

  const buckets = await readEntries(file, pageSize, meta.subarray(META.rootPage));
  const bucket = buckets.get(name);
  return bucket === undefined ? new Map() : readEntries(file, pageSize, bucket);
}

async function readEntries(file: string, pageSize: number, bucket: Buffer): Promise<Map<string, Buffer>> {
  const entries = new Map<string, Buffer>();
  const ids = new Set([bucket.readBigUInt64LE()]);

  for (const id of ids) {
    const page = id === 0n ? bucket.subarray(INLINE_PAGE) : await readPage(file, pageSize, id);
    for (let index = 0; index < page.readUInt16LE(PAGE.count); index += 1) {
      const element = page.subarray(PAGE.elements + index * ELEMENT.end);
      if (page.readUInt16LE(PAGE.flags) === BRANCH_FLAG) {
        ids.add(element.readBigUInt64LE(ELEMENT.child));
        continue;
      }

      const key = element.readUInt32LE(ELEMENT.position);
      const value = key + element.readUInt32LE(ELEMENT.keySize);
      const end = value + element.readUInt32LE(ELEMENT.valueSize);
      entries.set(element.toString("latin1", key, value), element.subarray(value, end));
    }
  }
  return entries;
}

async function readPage(file: string, pageSize: number, id: bigint): Promise<Buffer> {
  const start = Number(id) * pageSize;
  const overflow = (await readBytes(file, start, pageSize)).readUInt32LE(PAGE.overflow);
  return readBytes(file, start, pageSize * (1 + overflow));
}

/**
 * Reads the storage format version from a database file; undefined before etcd 3.6. Needed to reject data that is too
 * new, because etcd 3.5 does not check this version itself.
 */
export async function storageVersion(file: string): Promise<string | undefined> {
  const version = (await readBucket(file, "meta")).get("storageVersion")?.toString() ?? "";
  return /^\d+\.\d+\.0$/.exec(version)?.[0];
}
