import { S3 } from "@aws-sdk/client-s3";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { BucketClient } from "../../lib/targets/aws/backups/bucket-client";
import { firstLine } from "./support/background-program";
import { pythonWithMoto } from "./support/python";

const Bucket = "bucket-of-the-test";
const region = "us-east-1";

test("BucketClient: writes with the bucket's present key if the organization requires encryption", async () => {
  const args = ["-B", join(__dirname, "support/emulator"), "--exit-with-stdin", "--require-encryption"];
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
  const client = new BucketClient({ bucket: Bucket, region });
  const s3 = new S3({ region });
  await s3.createBucket({ Bucket });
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
