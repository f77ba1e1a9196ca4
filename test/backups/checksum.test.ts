import * as fs from "node:fs/promises";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, test } from "vitest";
import { checksumState } from "../../lib/backups/checksum";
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

test("checksumState: stops reading a large snapshot when it is interrupted", async () => {
  const path = join(folder, "huge.db");
  await fs.writeFile(path, snapshot);
  // A sparse file, which is large but takes no space.
  await fs.truncate(path, 64 * 2 ** 30 + 32);
  await expect(checksumState(path, AbortSignal.timeout(100))).rejects.toMatchObject({ name: "TimeoutError" });
});
