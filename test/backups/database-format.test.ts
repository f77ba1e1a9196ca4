/** Damages a real snapshot. stored-keys.integration.test.ts compares intact ones with etcd. */
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { readBucket, replaceBuckets, walkBucket } from "../../lib/backups/database-format";
import { keysBelow, readValues } from "../../lib/backups/stored-keys";
import { defaultEtcd } from "../support/etcd";
import { connect } from "../support/load/etcd-connection";
import { RawCluster } from "../support/raw-cluster";
import { temporaryFolder } from "../support/temporary-folder";
import { TEST_MS } from "../support/timeouts";

/** Enough for a tree of three levels with pages of 4 KiB. */
const KEYS = 400;
const VALUE_BYTES = 3000;
/** Byte offsets in a page, and in its first element. */
const AT = {
  id: 0,
  type: 8,
  count: 10,
  overflow: 12,
  element: 16,
  position: 20,
  keySize: 24,
  valueSize: 28,
  child: 24,
};
const ELEMENT_BYTES = 16;
const BRANCH = 1;
const { signal } = new AbortController();

let folder: string;
let file: string;
let snapshot: Buffer;
let pageSize: number;
/** The first page of each level of the bucket `key`, from its root to a leaf. */
let path: number[];

beforeAll(async () => {
  folder = temporaryFolder("format");
  file = join(folder, "db");
  const cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  const etcd = connect(cluster.endpoints[0]!, undefined, TEST_MS);
  try {
    const puts = Array.from({ length: KEYS }, (_, index) => ({
      request_put: { key: Buffer.from(`/a/${index}`), value: Buffer.alloc(VALUE_BYTES, "v") },
    }));
    while (puts.length > 0) await etcd.kv.txn({ success: puts.splice(0, 100) });
    await etcd.auth.userAdd({ name: "alice", options: { no_password: true } });
    // Free pages would have old copies of the buckets' headers.
    await etcd.maintenance.defragment();
    await cluster.etcdctl(["snapshot", "save", file]);
  } finally {
    etcd.close();
    await cluster.stop();
  }

  snapshot = readFileSync(file);
  pageSize = snapshot.readUInt32LE(24);
  path = [snapshot.readUInt32LE(headerOf("key"))];
  while (pageOf(snapshot, path.at(-1)!).readUInt16LE(AT.type) === BRANCH) path.push(childOf(path.at(-1)!, 0));
});
beforeEach(() => writeFileSync(file, snapshot));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const pageOf = (bytes: Buffer, id: number): Buffer => bytes.subarray(id * pageSize, (id + 1) * pageSize);
const childOf = (id: number, index: number): number =>
  pageOf(snapshot, id).readUInt32LE(AT.child + index * ELEMENT_BYTES);
const rootId = (): number => snapshot.readUInt32LE(32);

/** Returns the offset of a top-level bucket's header, which follows its name in the root page. */
function headerOf(name: string): number {
  const page = pageOf(snapshot, rootId());
  for (let index = 0; index < page.readUInt16LE(AT.count); index += 1) {
    const shift = index * ELEMENT_BYTES;
    const start = AT.element + shift + page.readUInt32LE(AT.position + shift);
    const end = start + page.readUInt32LE(AT.keySize + shift);
    if (page.toString("latin1", start, end) === name) return rootId() * pageSize + end;
  }
  throw new Error(`bucket ${name} not found`);
}

function damage(change: (bytes: Buffer) => unknown): void {
  const bytes = Buffer.from(snapshot);
  change(bytes);
  writeFileSync(file, bytes);
}

const leaf = (bytes: Buffer): Buffer => pageOf(bytes, path.at(-1)!);
const branch = (bytes: Buffer): Buffer => pageOf(bytes, path[0]!);
const lastValueSize = (page: Buffer): number =>
  AT.valueSize + (page.readUInt16LE(AT.count) - 1) * ELEMENT_BYTES;
const firstKey = (page: Buffer): number => AT.element + page.readUInt32LE(AT.position);
const allKeys = () => keysBelow(file, Buffer.from("/a/"), signal);

test.for<[string, string, (bytes: Buffer) => unknown]>([
  ["two torn meta pages", "no valid meta page", (bytes) => bytes.fill(0, 0, 2 * pageSize)],
  ["a zeroed list of buckets", "wrong ID", (bytes) => pageOf(bytes, rootId()).fill(0)],
  ["a zeroed branch", "wrong ID", (bytes) => branch(bytes).fill(0)],
  ["a zeroed leaf", "wrong ID", (bytes) => leaf(bytes).fill(0)],
  ["a leaf that is zeroed after its ID", "wrong type", (bytes) => leaf(bytes).fill(0, AT.type)],
  ["a leaf that is zeroed after its type", "is empty", (bytes) => leaf(bytes).fill(0, AT.count)],
  ["a leaf that is zeroed after its header", "invalid element", (bytes) => leaf(bytes).fill(0, AT.element)],
  ["a zeroed bucket header", "bucket header", (bytes) => bytes.writeUInt32LE(0, headerOf("key"))],
  ["a count of zero", "number of elements", (bytes) => branch(bytes).writeUInt16LE(0, AT.count)],
  ["a count that is too small", "invalid element", (bytes) => branch(bytes).writeUInt16LE(1, AT.count)],
  ["a count that is too large", "invalid element", (bytes) => leaf(bytes).writeUInt16LE(0xffff, AT.count)],
  ["an overflow of terabytes", "wrong size", (bytes) => leaf(bytes).writeUInt32LE(2 ** 31, AT.overflow)],
  [
    "a value of gigabytes",
    "wrong size",
    (bytes) => leaf(bytes).writeUInt32LE(2 ** 31, lastValueSize(leaf(bytes))),
  ],
  [
    "a key outside of its page",
    "invalid element",
    (bytes) => leaf(bytes).writeUInt32LE(2 ** 31, AT.position),
  ],
  ["descending keys", "out of order", (bytes) => leaf(bytes).writeUInt8(0xff, firstKey(leaf(bytes)))],
  [
    "a child after the last page",
    "beyond the last",
    (bytes) => branch(bytes).fill(0xff, AT.child, AT.child + 8),
  ],
  ["a child that is a meta page", "wrong type", (bytes) => branch(bytes).writeUInt32LE(1, AT.child)],
  [
    "a branch that is its own child",
    "out of order",
    (bytes) => branch(bytes).writeUInt32LE(path[0]!, AT.child),
  ],
  [
    "a child that two elements share",
    "out of order",
    (bytes) => branch(bytes).writeUInt32LE(path[1]!, AT.child + ELEMENT_BYTES),
  ],
  [
    "a loop with valid keys",
    "wrong depth",
    (bytes) => {
      const page = branch(bytes).fill(0, AT.count);
      page.writeUInt16LE(1, AT.count);
      // The position and size of the key, and the child.
      [ELEMENT_BYTES, 1, path[0]!].forEach((field, index) =>
        page.writeUInt32LE(field, AT.element + 4 * index),
      );
    },
  ],
])("readBucket: rejects %s", async ([, problem, change]) => {
  damage(change);
  await expect(readBucket(file, "key")).rejects.toThrow(RangeError);
  await expect(allKeys()).rejects.toThrow(problem);
});

test("readBucket: rejects a child that skips a level", async ({ skip }) => {
  skip(path.length < 3, "the pages of this machine are too large for three levels");
  damage((bytes) => branch(bytes).writeUInt32LE(path[2]!, AT.child));
  await expect(readBucket(file, "key")).rejects.toThrow("wrong depth");
});

test("readBucket: rejects a file that is cut off", async () => {
  for (const length of [0, 79, pageSize, 2 * pageSize, snapshot.length >> 1]) {
    writeFileSync(file, snapshot.subarray(0, length));
    await expect(readBucket(file, "key"), `${length} bytes`).rejects.toThrow(RangeError);
  }
});

test("readBucket: returns all keys or fails, whichever byte of an inline bucket's structure is changed", async () => {
  const start = headerOf("authUsers");
  // The bucket's header, the page's header, and one element.
  for (let offset = start; offset < start + 48; offset += 1) {
    damage((bytes) => bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset));
    const result = await readBucket(file, "authUsers").catch((error: unknown) => error as Error);
    if (result instanceof Error) expect(result).toBeInstanceOf(RangeError);
    else expect([...result.keys()], `byte ${offset - start}`).toEqual(["alice"]);
  }
});

test.for([0, 1])("readBucket: uses the other meta page if page %i is zeroed", async (id) => {
  damage((bytes) => pageOf(bytes, id).fill(0));
  expect((await readBucket(file, "key")).size).toBe(KEYS);
});

test("readBucket: reads the users of a database whose keys are damaged", async () => {
  damage((bytes) => branch(bytes).fill(0));
  expect([...(await readBucket(file, "authUsers")).keys()]).toEqual(["alice"]);
});

test("readBucket: reads what replaceBuckets wrote, and nothing from a missing bucket", async () => {
  const authUsers = new Map(
    Array.from({ length: 1000 }, (_, index) => [`\xff${index}`, Buffer.alloc(index % 10, index)]),
  );
  await replaceBuckets(file, { authUsers, authRoles: new Map() });

  expect(await readBucket(file, "authUsers")).toEqual(authUsers);
  expect(await readBucket(file, "authRoles")).toEqual(new Map());
  expect(await readBucket(file, "missing")).toEqual(new Map());
  expect(await allKeys()).toHaveLength(KEYS);
});

test("walkBucket: reads lazily, and closes the file after an early end or an error", () => {
  damage((bytes) => pageOf(bytes, childOf(path[0]!, 1)).fill(0));
  const openFiles = readdirSync("/dev/fd").length;

  const [first] = walkBucket(file, "key");
  expect(first?.value.includes("/a/0")).toBe(true);
  expect(() => [...walkBucket(file, "key")]).toThrow(RangeError);
  expect(readdirSync("/dev/fd").length).toBeLessThanOrEqual(openFiles);
});

const REVISION = "\0\0\0\0\0\0\0\x02_\0\0\0\0\0\0\0\0";

test.for([
  ["a short revision", REVISION.slice(1), "0a0161"],
  ["an unknown mark after a revision", `${REVISION}x`, "0a0161"],
  ["a zeroed record", REVISION, "00000000"],
  ["a record without a key", REVISION, "2a0161"],
  ["a value that is longer than its record", REVISION, "0a01612a0561"],
  ["an invalid wire type", REVISION, "0a01610f"],
] as const)("keysBelow: rejects %s, even outside of the prefix", async ([, revision, record]) => {
  await replaceBuckets(file, { key: new Map([[revision, Buffer.from(record, "hex")]]) });
  await expect(allKeys()).rejects.toThrow(RangeError);
});

test("keysBelow: finds a value beyond the first 4 GiB of a file", async () => {
  const [pageCountAt, checksumAt] = [56, 72];
  damage((bytes) => {
    bytes.writeUInt32LE(2 ** 32 / pageSize, pageCountAt);
    const fnv = (hash: bigint, byte: number) => BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
    bytes.writeBigUInt64LE([...bytes.subarray(16, checksumAt)].reduce(fnv, 0xcbf29ce484222325n), checksumAt);
  });
  // The new pages come after a hole, which takes no space on the disk.
  await replaceBuckets(file, { key: new Map([[REVISION, Buffer.from("\x0a\x04/a/1\x2a\x03far")]]) });

  const keys = await allKeys();
  expect(keys[0]?.valueStart).toBeGreaterThan(2 ** 32);
  expect(readValues(file, keys).map(String)).toEqual(["far"]);
});

test("keysBelow: rejects a database without the bucket of the keys", async () => {
  damage((bytes) => bytes.write("x", headerOf("key") - 1));
  await expect(allKeys()).rejects.toThrow('no bucket "key"');
});

test("keysBelow: lets the event loop abort it", async () => {
  const controller = new AbortController();
  setImmediate(() => controller.abort(new Error("interrupted")));
  await expect(keysBelow(file, Buffer.from("/none/"), controller.signal)).rejects.toThrow("interrupted");
});

test("readValues: rejects a file that has become shorter", async () => {
  const [key] = await allKeys();
  truncateSync(file, key!.valueStart + 1);
  expect(() => readValues(file, [key!])).toThrow(RangeError);
});
