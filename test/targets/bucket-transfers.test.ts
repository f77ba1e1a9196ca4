/** Transfers of the real SDK, to and from a server that fails as S3 or the network can. */
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { BucketClient } from "../../lib/targets/aws/backups/bucket-client";
import { BucketLock } from "../../lib/targets/aws/lock";
import { serveAsS3 } from "../support/aws/s3-server";
import { temporaryFolder } from "../support/temporary-folder";

const CONTENT = randomBytes(10_000);
const ADDRESS = { bucket: "bucket", region: "us-east-1" };
const OBJECT = { key: "backup" };

/** https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html */
function s3Error(status: number, code: string): RequestListener {
  return (_, response) => {
    response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${code}</Message></Error>`);
  };
}
const reset: RequestListener = ({ socket }) => void socket.resetAndDestroy();
const whole: RequestListener = (_, response) => void response.end(CONTENT);
const stored: RequestListener = (_, response) => void response.setHeader("x-amz-version-id", "v1").end();
const broken: RequestListener = ({ socket }, response) => {
  response.writeHead(200, { "content-length": CONTENT.length });
  response.write(CONTENT.subarray(0, 100), () => socket.end());
};

/** Starts a server that gives these answers in turn, and repeats the last one. `bodies` are those of the requests. */
async function startS3(...answers: RequestListener[]) {
  const bodies: Buffer[] = [];
  await serveAsS3((request, response) => {
    if (request.url?.includes("?encryption")) {
      s3Error(403, "AccessDenied")(request, response);
      return;
    }

    void buffer(request).then((body) => {
      const answer = answers[bodies.length] ?? answers.at(-1)!;
      bodies.push(body);
      answer(request, response);
    });
  });

  const folder = temporaryFolder("transfer");
  const warn = vi.spyOn(console, "warn");
  onTestFinished(() => {
    warn.mockRestore();
    rmSync(folder, { recursive: true });
  });

  const [file, copy] = [join(folder, "file"), join(folder, "copy")];
  writeFileSync(file, CONTENT);
  return { client: new BucketClient(ADDRESS), bodies, file, copy, warn };
}

test("BucketClient: uploads the whole file again after a reset and an error of S3, without a warning", async () => {
  const { client, bodies, file, warn } = await startS3(reset, s3Error(503, "SlowDown"), stored);
  expect(await client.upload(file, "backup")).toEqual({ key: "backup", versionId: "v1" });
  expect(bodies.map((body) => body.includes(CONTENT))).toEqual([true, true, true]);
  expect(warn).not.toHaveBeenCalled();
});

test.each([
  { status: 400, code: "RequestTimeout", attempts: 3, remedy: /^check your network/ },
  { status: 403, code: "AccessDenied", attempts: 1, remedy: /^check your AWS credentials/ },
])("BucketClient: ends an upload with $code after attempt $attempts", async (expected) => {
  const { client, bodies, file } = await startS3(s3Error(expected.status, expected.code));
  await expect(client.upload(file, "backup")).rejects.toMatchObject({
    message: `cannot upload s3://bucket/backup: ${expected.code}`,
    remedy: expect.stringMatching(expected.remedy),
  });
  expect(bodies).toHaveLength(expected.attempts);
});

test("BucketClient: refuses more than 5 GiB before the upload", async () => {
  const { client, bodies, file } = await startS3(s3Error(400, "EntityTooLarge"));
  truncateSync(file, 5 * 2 ** 30 + 1);
  await expect(client.upload(file, "backup")).rejects.toThrow("limit of 5 GiB");
  expect(bodies).toEqual([]);
});

test("BucketClient: downloads the whole file again after a broken connection", async () => {
  const { client, copy } = await startS3(broken, whole);
  await client.download(OBJECT, copy);
  expect(readFileSync(copy)).toEqual(CONTENT);
});

test("BucketClient: adds no attempts to the three of the SDK", async () => {
  const { client, bodies, copy } = await startS3(s3Error(500, "InternalError"));
  await expect(client.download(OBJECT, copy)).rejects.toThrow("InternalError");
  expect(bodies).toHaveLength(3);
});

test("BucketClient: does not retry a download that is damaged", async () => {
  const { client, bodies, copy } = await startS3(whole);
  await expect(client.download(OBJECT, copy, { decompress: true })).rejects.toThrow("incorrect header check");
  expect(bodies).toHaveLength(1);
});

test("BucketLock: does not blame the credentials for a broken connection", async () => {
  await startS3(reset);
  const io = { signal: new AbortController().signal, onLine: () => undefined };
  await expect(BucketLock.take(ADDRESS, io)).rejects.toMatchObject({
    remedy: expect.stringMatching(/^check your network/),
  });
});
