import { S3 } from "@aws-sdk/client-s3";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { selectBackup } from "../../../lib/backups/select";
import { BACKUP_KEYS } from "../../../lib/cluster/bucket";
import { BucketClient } from "../../../lib/targets/aws/backups/bucket-client";
import { BucketStore } from "../../../lib/targets/aws/backups/bucket-store";
import { pythonWithMoto } from "../../support/aws/python";
import { firstLine } from "../../support/background-program";
import { inEmptyFolder } from "../../support/in-process";

const Bucket = "bucket-of-the-test";
const region = "us-east-1";

/** Starts the emulator with an empty bucket, and points the SDK at it. */
async function startS3(...flags: string[]): Promise<S3> {
  const args = ["-B", join(__dirname, "../../support/aws/emulator"), ...flags];
  const emulator = spawn(await pythonWithMoto(), args, { stdio: ["pipe", "pipe", "inherit"] });
  onTestFinished(() => {
    emulator.kill();
    vi.unstubAllEnvs();
  });
  const { port } = JSON.parse(await firstLine(emulator)) as { port: number };
  for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) vi.stubEnv(name, undefined);
  vi.stubEnv("AWS_ENDPOINT_URL", `http://127.0.0.1:${port}`);
  vi.stubEnv("AWS_ACCESS_KEY_ID", "testing");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "testing");
  const s3 = new S3({ region });
  await s3.createBucket({ Bucket });
  return s3;
}

test("BucketClient: writes with the bucket's present key if the organization requires encryption", async () => {
  const s3 = await startS3("--require-encryption");
  const client = new BucketClient({ bucket: Bucket, region });
  await expect(s3.putObject({ Bucket, Key: "plain", Body: "text" })).rejects.toThrow("Access Denied");

  for (const id of ["first", "second"]) {
    const KMSMasterKeyID = `arn:aws:kms:${region}:123456789012:key/${id}`;
    const ApplyServerSideEncryptionByDefault = { SSEAlgorithm: "aws:kms", KMSMasterKeyID } as const;
    const ServerSideEncryptionConfiguration = { Rules: [{ ApplyServerSideEncryptionByDefault }] };
    await s3.putBucketEncryption({ Bucket, ServerSideEncryptionConfiguration });
    await client.writeJson("lock", {});
    await client.copy(await client.upload(__filename, "backup"), "copy");
    for (const Key of ["lock", "backup", "copy"])
      expect(await s3.headObject({ Bucket, Key }), Key).toMatchObject({ SSEKMSKeyId: KMSMasterKeyID });
  }
});

test("BucketStore: lists a day of hourly backups without a warning from Node", async () => {
  const s3 = await startS3();
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: "Enabled" } });
  for (let hour = 0; hour < 24; hour += 1) {
    const name = `20261225T${String(hour).padStart(2, "0")}0500Z_r1_k1_v3.6.14_etcd-0.db.gz`;
    await s3.putObject({ Bucket, Key: BACKUP_KEYS.hourly, Body: "data", Metadata: { name } });
  }
  const warn = vi.spyOn(process, "emitWarning");
  onTestFinished(() => warn.mockRestore());
  const client = new BucketClient({ bucket: Bucket, region }, new AbortController().signal);
  expect(await new BucketStore(client).list()).toHaveLength(24);
  expect(warn.mock.calls.map(String)).toEqual([]);
});

test("BucketStore: returns the original of an overwritten daily backup until it expires", async () => {
  const s3 = await startS3();
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: "Enabled" } });
  const store = new BucketStore(new BucketClient({ bucket: Bucket, region }));
  const name = "20241225T000500Z_r1_k1_v3.6.14_etcd-0.db.gz";
  const Key = `${BACKUP_KEYS.daily}${name}`;
  for (const Body of ["original", "junk", "more junk"]) await s3.putObject({ Bucket, Key, Body });

  const file = join(inEmptyFolder(), "backup");
  await store.download(await selectBackup(store, { name }), file);
  expect(readFileSync(file, "utf8")).toBe("original");

  // Like the lifecycle rule, this adds a delete marker, and keeps the versions.
  await s3.deleteObject({ Bucket, Key });
  expect(await store.list()).toEqual([]);
});
