/**
 * Reads and replaces the small buckets of a database, which no program of etcd does without a running member and a
 * user. The layout is in https://github.com/etcd-io/bbolt/tree/main/internal/common.
 */
import { appendFile, open, truncate } from "node:fs/promises";
import { ExternalError } from "../common/errors";
import { readPart } from "../common/read-part";

/** The keys of a bucket, decoded as Latin-1, with their values. */
export type Entries = ReadonlyMap<string, Buffer>;

/** Byte offsets of the fields in a bbolt meta page. A database file starts with two meta pages. */
const META = {
  start: 16,
  pageSize: 24,
  rootPage: 32,
  freelist: 48,
  pageCount: 56,
  transaction: 64,
  checksum: 72,
  end: 80,
};
/** Byte offsets of the fields in a bbolt page header. */
const PAGE = { flags: 8, count: 10, overflow: 12, elements: 16 };
/** Byte offsets of the fields in a bbolt page element, which locates one key and its value or child page. */
const ELEMENT = { position: 4, keySize: 8, valueSize: 12, child: 8, end: 16 };
const BRANCH_FLAG = 1;
const LEAF_FLAG = 2;
/** The flag of a leaf element whose value is a bucket. */
const BUCKET_FLAG = 1;
/** The most elements that bbolt accepts in a page. */
const MAX_ELEMENTS = 0xfffe;
/**
 * Byte offset at which the contents of an inline bbolt bucket start, right after the bucket's header. An inline bucket
 * is one too small for a page of its own, so its header has the root page ID 0.
 */
const INLINE_PAGE = 16;

/** Returns the minimum size of a complete bbolt database file, read from its first bytes (`start`). */
export const usedBytes = (start: Buffer): number =>
  start.readUInt32LE(META.pageSize) * Number(start.readBigUInt64LE(META.pageCount));

/**
 * Reads all entries of a top-level bucket in a bbolt file.
 *
 * @returns no entries if there is no such bucket
 * @throws {RangeError} if the file is damaged
 */
export function readBucket(file: string, name: string): Promise<Entries> {
  const { pageSize, buckets } = readRoot(file);
  const bucket = buckets.get(name);
  return Promise.resolve(bucket === undefined ? new Map() : readEntries(file, pageSize, bucket));
}

/** Reads the meta page that bbolt would use, which is the newest valid one, and the top-level buckets. */
function readRoot(file: string): { pageSize: number; meta: Buffer; buckets: Map<string, Buffer> } {
  const first = readPart(file, 0, META.end);
  const pageSize = first.readUInt32LE(META.pageSize);
  const second = readPart(file, pageSize, META.end);
  const rankOf = (meta: Buffer): bigint =>
    meta.readBigUInt64LE(META.checksum) === checksumOf(meta) ? meta.readBigUInt64LE(META.transaction) : -1n;
  const meta = rankOf(second) > rankOf(first) ? second : first;

  return { pageSize, meta, buckets: readEntries(file, pageSize, meta.subarray(META.rootPage)) };
}

/** Returns the checksum of a meta page, which is the 64-bit FNV-1a hash: `Sum64` in bbolt's meta.go. */
function checksumOf(meta: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of meta.subarray(META.start, META.checksum)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}

/**
 * Replaces top-level buckets in a database file, and removes a snapshot's checksum. It appends a page for each, and a
 * new root page, so it neither reads nor writes the pages of other buckets. A failure leaves the file unusable.
 *
 * @throws {ExternalError} if a bucket has too many entries for one page
 */
export async function replaceBuckets(
  file: string,
  replaced: Readonly<Record<string, Entries>>,
): Promise<void> {
  const { pageSize, meta, buckets } = readRoot(file);
  const endBytes = usedBytes(meta);
  let pageCount = meta.readBigUInt64LE(META.pageCount);

  const pages: Buffer[] = [];
  /** Adds a page, and returns the header of a bucket that consists of it. */
  const append = (page: Buffer): Buffer => {
    const length = Math.ceil(page.length / pageSize);
    page.writeBigUInt64LE(pageCount);
    page.writeUInt32LE(length - 1, PAGE.overflow);
    pages.push(Buffer.concat([page], length * pageSize));

    const header = Buffer.alloc(INLINE_PAGE);
    header.writeBigUInt64LE(pageCount);
    pageCount += BigInt(length);
    return header;
  };
  for (const [name, entries] of Object.entries(replaced)) buckets.set(name, append(leafPage(entries, 0)));
  append(leafPage(buckets, BUCKET_FLAG)).copy(meta, META.rootPage);

  meta.writeBigUInt64LE(pageCount, META.pageCount);
  // Without a list of free pages, bbolt finds them itself, including those of the replaced buckets.
  meta.writeBigInt64LE(-1n, META.freelist);
  meta.writeBigUInt64LE(checksumOf(meta), META.checksum);

  await truncate(file, endBytes);
  await appendFile(file, Buffer.concat(pages));
  const handle = await open(file, "r+");
  try {
    for (const start of [0, pageSize]) await handle.writev([meta.subarray(META.start)], start + META.start);
  } finally {
    await handle.close();
  }
}

function leafPage(entries: Entries, elementFlags: number): Buffer {
  if (entries.size > MAX_ELEMENTS) {
    throw new ExternalError(`cannot write more than ${MAX_ELEMENTS} users or roles into a backup`, {
      remedy: "to restore the users of the backup, add --with-users",
    });
  }

  const head = Buffer.alloc(PAGE.elements + entries.size * ELEMENT.end);
  head.writeUInt16LE(LEAF_FLAG, PAGE.flags);
  head.writeUInt16LE(entries.size, PAGE.count);

  const parts: Buffer[] = [head];
  let end = head.length;
  // Latin-1 strings sort like their bytes.
  for (const [index, [key, value]] of [...entries].sort(([a], [b]) => (a < b ? -1 : 1)).entries()) {
    const element = PAGE.elements + index * ELEMENT.end;
    head.writeUInt32LE(elementFlags, element);
    head.writeUInt32LE(end - element, element + ELEMENT.position);
    head.writeUInt32LE(key.length, element + ELEMENT.keySize);
    head.writeUInt32LE(value.length, element + ELEMENT.valueSize);
    parts.push(Buffer.from(key, "latin1"), value);
    end += key.length + value.length;
  }
  return Buffer.concat(parts);
}

function readEntries(file: string, pageSize: number, bucket: Buffer): Map<string, Buffer> {
  const entries = new Map<string, Buffer>();
  const ids = new Set([bucket.readBigUInt64LE()]);

  for (const id of ids) {
    const page = id === 0n ? bucket.subarray(INLINE_PAGE) : readPage(file, pageSize, id);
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

function readPage(file: string, pageSize: number, id: bigint): Buffer {
  const start = Number(id) * pageSize;
  const overflow = readPart(file, start, pageSize).readUInt32LE(PAGE.overflow);
  return readPart(file, start, pageSize * (1 + overflow));
}

/**
 * Reads the storage format version from a database file; undefined before etcd 3.6. Needed to reject data that is too
 * new, because etcd 3.5 does not check this version itself.
 */
export async function storageVersion(file: string): Promise<string | undefined> {
  const version = (await readBucket(file, "meta")).get("storageVersion")?.toString() ?? "";
  return /^\d+\.\d+\.0$/.exec(version)?.[0];
}
