import * as fs from "node:fs/promises";
import { createHash, randomBytes } from "node:crypto";
import { dirname, join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, test } from "vitest";
import { checksumState, SnapshotHash } from "../../lib/backups/checksum";
import { checkSnapshot, DamagedSnapshotError, temporaryFile } from "../../lib/backups/snapshot-file";
import { checkAndStore } from "../../lib/backups/take";
import { LocalBackupStore } from "../../lib/targets/local/backups";
import { defaultEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";
import { temporaryFolder } from "../support/temporary-folder";

let folder: string;
let snapshot: Buffer;
beforeAll(async () => {
  folder = temporaryFolder("snapshots");
  const cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  try {
    await cluster.etcdctl(["snapshot", "save", join(folder, "original.db")]);
  } finally {
    await cluster.stop();
  }
  snapshot = await fs.readFile(join(folder, "original.db"));
});
afterAll(() => fs.rm(folder, { recursive: true, force: true }));

function withChangedBit(): Buffer {
  const bytes = Buffer.from(snapshot);
  bytes.writeUInt8(bytes.readUInt8(8192) ^ 1, 8192);
  return bytes;
}

test.each<[string, string, () => Buffer]>([
  ["as saved", "whole", () => snapshot],
  ["compressed", "whole", () => gzipSync(snapshot)],
  ["a copy of the database", "no-checksum", () => snapshot.subarray(0, -32)],
  ["cut off", "broken", () => snapshot.subarray(0, -1)],
  ["empty", "broken", () => Buffer.alloc(0)],
  ["something else", "broken", () => Buffer.alloc(1024 + 32)],
  ["longer", "broken", () => Buffer.concat([snapshot, Buffer.from("x")])],
  ["changed by one bit", "broken", withChangedBit],
  ["changed by one bit and compressed", "broken", () => gzipSync(withChangedBit())],
  [
    "compressed and cut off",
    "broken",
    () => gzipSync(Buffer.concat([snapshot, randomBytes(200_000)])).subarray(0, 100_000),
  ],
])("checksumState: reports a snapshot that is %s as %s", async (name, state, content) => {
  const path = join(folder, name);
  await fs.writeFile(path, content());
  expect(await checksumState(path, new AbortController().signal)).toBe(state);
});

test("checksumState: reads a snapshot of many chunks", async () => {
  const path = join(folder, "long.db");
  const database = Buffer.concat([snapshot.subarray(0, -32), randomBytes(5 * 2 ** 20)]);
  await fs.writeFile(path, [database, createHash("sha256").update(database).digest()]);
  expect(await checksumState(path, new AbortController().signal)).toBe("whole");
});

test("checksumState: stops reading a large snapshot when it is interrupted", async () => {
  const path = join(folder, "huge.db");
  await fs.writeFile(path, snapshot);
  // A sparse file, which is large but takes no space.
  await fs.truncate(path, 64 * 2 ** 30 + 32);
  await expect(checksumState(path, AbortSignal.timeout(100))).rejects.toMatchObject({ name: "TimeoutError" });
});

test.each([[1], [31], [32], [33], [4096], [5, 100, 0, 31, 32, 7, 1000]])(
  "SnapshotHash: does not depend on the size of the chunks, such as %i bytes",
  (...sizes) => {
    const hashInChunks = (content: Buffer) => {
      const hash = new SnapshotHash();
      for (let start = 0, index = 0; start < content.length; index += 1) {
        const end = start + sizes[index % sizes.length]!;
        hash.update(content.subarray(start, end));
        start = end;
      }
      return hash.finish();
    };

    const digest = snapshot.subarray(-32);
    expect(hashInChunks(snapshot)).toEqual({ state: "whole", digest });
    expect(hashInChunks(snapshot.subarray(0, -32))).toEqual({ state: "no-checksum", digest });
    expect(hashInChunks(withChangedBit()).state).toBe("broken");
  },
);

test.each([
  ["fails", "exit 1"],
  ["never ends", "exec tail -f /dev/null"],
])("checkSnapshot: names a wrong checksum, even if etcdutl %s", async (_, script) => {
  const [file, etcdutl] = [temporaryFile({ folder }), temporaryFile({ folder })];
  await fs.writeFile(file, withChangedBit());
  await fs.writeFile(etcdutl, `#!/bin/sh\n${script}\n`, { mode: 0o700 });
  const tools = { ...(await defaultEtcd()), etcdutl };
  const workspace = { folder, tools, signal: new AbortController().signal, onLine: () => undefined };

  await expect(checkSnapshot(file, "it", workspace)).rejects.toThrow("wrong checksum");
});

const FACTS = { kind: "regular", time: "2026-12-25T14:05:00Z", member: "etcd-0", release: "3.7.3" } as const;

/** @returns the error, if any, and the uncompressed backups that have reached the store */
async function tryToStore(content: Buffer, factsOf: () => typeof FACTS | undefined) {
  const etcd = await defaultEtcd();
  const file = temporaryFile({ folder });
  await fs.writeFile(file, content);
  const store = new LocalBackupStore(join(temporaryFile({ folder }), "cluster"));
  const tools = { ...etcd, etcdutl: etcd.etcdutl ?? etcd.etcdctl };
  const context = { store, folder, tools, signal: new AbortController().signal, onLine: () => undefined };

  const error = await checkAndStore(file, "it", factsOf, context).then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(await fs.readdir(dirname(file))).toEqual(["db"]);
  const stored = await Promise.all((await store.list()).map(({ id }) => fs.readFile(id)));
  return { error, stored: stored.map((backup) => gunzipSync(backup)) };
}

test("checkAndStore: stores a plain database with the checksum that etcd would append", async () => {
  expect(await tryToStore(snapshot.subarray(0, -32), () => FACTS)).toEqual({ stored: [snapshot] });
});

test("checkAndStore: stores nothing that is damaged or not wanted", async () => {
  const damaged = { error: expect.any(DamagedSnapshotError), stored: [] };
  expect(await tryToStore(withChangedBit(), () => FACTS)).toEqual(damaged);
  // Without a checksum, only etcdutl finds that the pages after the two meta pages are empty.
  const emptied = Buffer.from(snapshot.subarray(0, -32)).fill(0, 2 * snapshot.readUInt32LE(24));
  expect(await tryToStore(emptied, () => FACTS)).toEqual(damaged);

  expect(await tryToStore(snapshot, () => undefined)).toEqual({ stored: [] });
});
