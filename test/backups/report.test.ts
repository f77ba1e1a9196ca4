import { createHash, randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { parseBackupName, type BackupStore } from "../../lib/backups/backup";
import { reportBackups } from "../../lib/backups/report";

const NAME = "20200101T000500Z_r1_k1_v3.6.17_etcd-0.db.gz";

/** A backup with bbolt's magic number and a valid checksum, whose content does not compress. */
function backupOf(databaseBytes: number): Buffer {
  const database = randomBytes(databaseBytes);
  database.writeUInt32LE(0xed0cdaed, 16);
  return gzipSync(Buffer.concat([database, createHash("sha256").update(database).digest()]));
}

test.each([
  [2 ** 20 - 4096, "whole"],
  [2 ** 20, "unchecked"],
])("reportBackups: downloads at most 1 MiB of a database of %i bytes", async (databaseBytes, state) => {
  const content = backupOf(databaseBytes);
  let downloadedBytes = 0;
  const store: BackupStore = {
    location: "the test",
    list: () => Promise.resolve([{ ...parseBackupName(NAME)!, id: NAME, sizeBytes: content.length }]),
    download: (_, file, offsetBytes = 0) => {
      downloadedBytes += content.length - offsetBytes;
      return writeFile(file, content.subarray(offsetBytes));
    },
    add: () => Promise.reject(new Error("read-only")),
  };

  const { latest } = await reportBackups(store, false, new AbortController().signal);
  expect(latest?.state).toBe(state);
  expect(downloadedBytes).toBeLessThanOrEqual(2 ** 20);
});
