/**
 * Reads the buckets of a database and replaces small ones, which no program of etcd does without a running member and
 * a user. The layout is in https://github.com/etcd-io/bbolt/tree/main/internal/common.
 *
 * bbolt has a checksum only for its meta pages. So the reader finds a damaged structure, but not a changed byte inside
 * a key or a value.
 */
import { closeSync, openSync } from "node:fs";
import { appendFile, open, truncate } from "node:fs/promises";
import { ExternalError } from "../common/errors";
import { readInto, withOpenFile } from "../common/read-part";

/** The keys of a bucket, decoded as Latin-1, with their values. */
export type Entries = ReadonlyMap<string, Buffer>;

/** A key of a bucket, with its value. The next step of {@link walkBucket} overwrites both buffers. */
export interface Entry {
  readonly key: Buffer;
  readonly value: Buffer;
  /** Byte offset of the value in the file. */
  readonly valueStart: number;
}

interface Database {
  readonly descriptor: number;
  readonly pageSize: number;
  readonly meta: Buffer;
  /** Byte offset at which the last page ends. */
  readonly endBytes: number;
}

interface Page {
  readonly id: number;
  /** Byte offset of the page in the file. */
  readonly start: number;
  /** The page, up to the end of its last element. */
  readonly bytes: Buffer;
}

/** The state of a walk through the tree of one bucket. */
interface Walk {
  readonly database: Database;
  /** One reused buffer for each level of the tree. */
  readonly buffers: Buffer[];
  /** The depth of the first leaf. All leaves of a tree have the same one. */
  leafDepth?: number;
}

/** The keys that a parent page allows in a child: from `first`, and less than `end`. */
interface KeyRange {
  readonly first?: Buffer | undefined;
  readonly end?: Buffer | undefined;
}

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
/** Byte offsets of the fields in an element of a leaf page, which locates one key and its value. */
const ELEMENT = { position: 4, keySize: 8, valueSize: 12, end: 16 };
/** Byte offsets of the fields in an element of a branch page, which locates one key and its child page. */
const BRANCH_ELEMENT = { position: 0, keySize: 4, child: 8 };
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
/** The page sizes at which bbolt looks for the second meta page: 1 KiB to 16 MiB. */
const PAGE_SIZES = Array.from({ length: 15 }, (_, index) => 1024 << index);
/** Limit for a page with its overflow. It holds a few values at most, and etcd advises at most 10 MiB for each. */
const MAX_PAGE_BYTES = 512 * 2 ** 20;
/** Limit for the depth of a tree. Each level at least doubles the number of pages. */
const MAX_DEPTH = 32;

/** Returns the minimum size of a complete bbolt database file, read from its first bytes (`start`). */
export const usedBytes = (start: Buffer): number =>
  start.readUInt32LE(META.pageSize) * Number(start.readBigUInt64LE(META.pageCount));

/**
 * Reads all entries of a top-level bucket in a bbolt file.
 *
 * @returns no entries if there is no such bucket, unless it is required
 * @throws {RangeError} if the file is damaged
 */
export function readBucket(
  file: string,
  name: string,
  options?: { readonly isRequired?: boolean },
): Promise<Entries> {
  return new Promise((resolve) => resolve(copyOf(walkBucket(file, name, options))));
}

/**
 * Yields the entries of a top-level bucket in the order of their keys. It holds one page for each level of the tree.
 *
 * @param isRequired whether a missing bucket counts as damage, instead of as empty
 * @throws {RangeError} when it reaches a damaged page
 */
export function* walkBucket(file: string, name: string, { isRequired = false } = {}): Generator<Entry> {
  const descriptor = openSync(file, "r");
  try {
    const database = readMeta(descriptor);
    for (const bucket of allBuckets(database)) {
      if (bucket.key.toString("latin1") !== name) continue;

      for (const leaf of leavesOf(database, bucket)) yield* leaf;
      return;
    }
    if (isRequired) throw new RangeError(`the database has no bucket "${name}"`);
  } finally {
    closeSync(descriptor);
  }
}

function copyOf(entries: Iterable<Entry>): Map<string, Buffer> {
  const copy = new Map<string, Buffer>();
  for (const { key, value } of entries) copy.set(key.toString("latin1"), Buffer.from(value));
  return copy;
}

/** Reads the meta page that bbolt would use, which is the newest valid one. */
function readMeta(descriptor: number): Database {
  // Only a valid meta page has a reliable page size, and the first one may be torn.
  for (const pageSize of PAGE_SIZES) {
    const [meta] = [0, pageSize]
      .map((start) => readInto(descriptor, Buffer.alloc(META.end), start))
      .filter((one) => isValidMeta(one) && one.readUInt32LE(META.pageSize) === pageSize)
      .sort((a, b) => Number(b.readBigUInt64LE(META.transaction) - a.readBigUInt64LE(META.transaction)));
    if (meta === undefined) continue;

    return { descriptor, pageSize, meta, endBytes: Math.min(usedBytes(meta), Number.MAX_SAFE_INTEGER) };
  }
  throw new RangeError("the database has no valid meta page");
}

const isValidMeta = (meta: Buffer): boolean =>
  meta.length === META.end && meta.readBigUInt64LE(META.checksum) === checksumOf(meta);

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
  const { pageSize, meta, endBytes, buckets } = withOpenFile(file, (descriptor) => {
    const database = readMeta(descriptor);
    return { ...database, buckets: copyOf(allBuckets(database)) };
  });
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

  const head = Buffer.alloc(elementStart(entries.size));
  head.writeUInt16LE(LEAF_FLAG, PAGE.flags);
  head.writeUInt16LE(entries.size, PAGE.count);

  const parts: Buffer[] = [head];
  let end = head.length;
  // Latin-1 strings sort like their bytes.
  for (const [index, [key, value]] of [...entries].sort(([a], [b]) => (a < b ? -1 : 1)).entries()) {
    const element = elementStart(index);
    head.writeUInt32LE(elementFlags, element);
    head.writeUInt32LE(end - element, element + ELEMENT.position);
    head.writeUInt32LE(key.length, element + ELEMENT.keySize);
    head.writeUInt32LE(value.length, element + ELEMENT.valueSize);
    parts.push(Buffer.from(key, "latin1"), value);
    end += key.length + value.length;
  }
  return Buffer.concat(parts);
}

const damaged = (id: number, problem: string): RangeError =>
  new RangeError(`page ${id} of the database ${problem}`);

/** Yields the top-level buckets. The value of each is its header, followed by its page if it is inline. */
function* allBuckets(database: Database): Generator<Entry> {
  const root = Number(database.meta.readBigUInt64LE(META.rootPage));
  for (const leaf of leavesBelow({ database, buffers: [] }, root, 0, {})) yield* leaf;
}

/** Returns the entries of each leaf of a bucket. */
function leavesOf(database: Database, { value, valueStart }: Entry): Iterable<Entry[]> {
  const id = Math.floor(valueStart / database.pageSize);
  const isInline = value.length >= INLINE_PAGE + PAGE.elements;
  const root = isInline || value.length === INLINE_PAGE ? Number(value.readBigUInt64LE()) : undefined;
  if (root === undefined || isInline !== (root === 0)) throw damaged(id, "has an invalid bucket header");
  if (!isInline) return leavesBelow({ database, buffers: [] }, root, 0, {});

  const page = { id, start: valueStart + INLINE_PAGE, bytes: value.subarray(INLINE_PAGE) };
  if (typeOf(page.bytes) !== LEAF_FLAG || contentBytes(page) !== page.bytes.length) {
    throw damaged(id, "has an invalid inline bucket");
  }
  return [entriesOf(page, {})];
}

/** Yields the entries of each leaf below a page. The ranges of siblings are disjoint, so no leaf comes twice. */
function* leavesBelow(walk: Walk, id: number, depth: number, range: KeyRange): Generator<Entry[]> {
  const page = readPage(walk, id, depth);
  const entries = entriesOf(page, range);
  const isLeaf = typeOf(page.bytes) === LEAF_FLAG;
  if (entries.length === 0 && (depth > 0 || !isLeaf)) throw damaged(id, "is empty");

  if (isLeaf) {
    walk.leafDepth ??= depth;
    if (depth !== walk.leafDepth) throw damaged(id, "is at the wrong depth");
    yield entries;
    return;
  }

  if (depth === MAX_DEPTH) throw damaged(id, "is at the wrong depth");
  for (const [index, { key }] of entries.entries()) {
    const child = Number(page.bytes.readBigUInt64LE(elementStart(index) + BRANCH_ELEMENT.child));
    yield* leavesBelow(walk, child, depth + 1, { first: key, end: entries[index + 1]?.key ?? range.end });
  }
}

/** Reads a branch or a leaf into the buffer of its level. A size is checked before memory is allocated for it. */
function readPage({ database, buffers }: Walk, id: number, depth: number): Page {
  const { descriptor, pageSize } = database;
  const start = id * pageSize;
  const roomBytes = database.endBytes - start;
  if (roomBytes <= 0) throw damaged(id, "is beyond the last page");

  const read = (length: number): Buffer => {
    let buffer = buffers[depth];
    if (buffer === undefined || buffer.length < length) buffer = Buffer.allocUnsafeSlow(length);
    buffers[depth] = buffer;

    const part = readInto(descriptor, buffer.subarray(0, length), start);
    if (part.length < length) throw damaged(id, "is beyond the end of the file");
    return part;
  };

  let bytes = read(pageSize);
  if (Number(bytes.readBigUInt64LE()) !== id) throw damaged(id, "has the wrong ID");
  if (typeOf(bytes) !== BRANCH_FLAG && typeOf(bytes) !== LEAF_FLAG) throw damaged(id, "has the wrong type");

  const allottedBytes = pageSize * (1 + bytes.readUInt32LE(PAGE.overflow));
  const tableBytes = elementStart(countOf(bytes));
  if (tableBytes > bytes.length) bytes = read(tableBytes);

  const length = contentBytes({ id, start, bytes });
  if (allottedBytes > roomBytes || length > Math.min(allottedBytes, MAX_PAGE_BYTES)) {
    throw damaged(id, "has the wrong size");
  }
  if (length > bytes.length) bytes = read(length);
  return { id, start, bytes: bytes.subarray(0, length) };
}

const typeOf = (page: Buffer): number => page.readUInt16LE(PAGE.flags);
const countOf = (page: Buffer): number => page.readUInt16LE(PAGE.count);
const elementStart = (index: number): number => PAGE.elements + index * ELEMENT.end;

/** Returns the byte offsets in a page of an element's key, its value, and its end. A branch has no values. */
function offsetsOf(page: Buffer, index: number): { key: number; value: number; end: number } {
  const element = elementStart(index);
  const isLeaf = typeOf(page) === LEAF_FLAG;
  const fields = isLeaf ? ELEMENT : BRANCH_ELEMENT;
  const key = element + page.readUInt32LE(element + fields.position);
  const value = key + page.readUInt32LE(element + fields.keySize);
  return { key, value, end: isLeaf ? value + page.readUInt32LE(element + ELEMENT.valueSize) : value };
}

/**
 * Returns the used length of a page, from its table of elements. bbolt writes the keys and values after that table
 * without gaps, into zeroed memory, so a wrong count, position or size shows.
 */
function contentBytes({ id, bytes }: Page): number {
  const count = countOf(bytes);
  let length = elementStart(count);
  const hidesElements = count === 0 && bytes.subarray(length, elementStart(1)).some((byte) => byte !== 0);
  if (length > bytes.length || hidesElements) throw damaged(id, "has the wrong number of elements");

  for (let index = 0; index < count; index += 1) {
    const { key, value, end } = offsetsOf(bytes, index);
    if (key !== length || value === key) throw damaged(id, "has an invalid element");
    length = end;
  }
  return length;
}

/** Returns the entries of a page, after checking that their keys ascend within `range`. */
function entriesOf({ id, start, bytes }: Page, range: KeyRange): Entry[] {
  const entries: Entry[] = [];
  let previous: Buffer | undefined;

  for (let index = 0; index < countOf(bytes); index += 1) {
    const offsets = offsetsOf(bytes, index);
    const key = bytes.subarray(offsets.key, offsets.value);
    const isTooSmall = previous === undefined ? range.first?.compare(key) === 1 : previous.compare(key) >= 0;
    if (isTooSmall) throw damaged(id, "has keys out of order");

    entries.push({
      key,
      value: bytes.subarray(offsets.value, offsets.end),
      valueStart: start + offsets.value,
    });
    previous = key;
  }

  if (previous !== undefined && range.end !== undefined && previous.compare(range.end) >= 0) {
    throw damaged(id, "has keys out of order");
  }
  return entries;
}

/**
 * Reads the storage format version from a database file; undefined before etcd 3.6. Needed to reject data that is too
 * new, because etcd 3.5 does not check this version itself.
 */
export async function storageVersion(file: string): Promise<string | undefined> {
  const version = (await readBucket(file, "meta")).get("storageVersion")?.toString() ?? "";
  return /^\d+\.\d+\.0$/.exec(version)?.[0];
}
