/** The list of backups, through the real SDK, from a bucket to which a compromised member has written. */
import { expect, onTestFinished, test, vi } from "vitest";
import { BACKUP_KEYS } from "../../lib/cluster/bucket";
import { BucketClient } from "../../lib/targets/aws/backups/bucket-client";
import { BucketStore, objectOf } from "../../lib/targets/aws/backups/bucket-store";
import { serveAsS3 } from "../support/aws/s3-server";

const PAGE_SIZE = 1000;

interface Version {
  /** @default - the key of the hourly backups */
  readonly key?: string;
  /** The response to HEAD, whose errors have no body. */
  readonly status: number | "reset";
}

const nameOf = (revision: number): string => `20241225T000500Z_r${revision}_k1_v3.6.14_etcd-0.db.gz`;
const DAILY = `${BACKUP_KEYS.daily}${nameOf(9000)}`;
const hourly = (count: number, status: Version["status"]) => Array<Version>(count).fill({ status });

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectVersions.html */
function listPage(versions: readonly Version[], start: number): string {
  const end = start + PAGE_SIZE;
  const entries = versions.map(
    ({ key }, id) => `<Version>
      <Key>${key ?? BACKUP_KEYS.hourly}</Key><VersionId>${id}</VersionId>
      <IsLatest>${id === 0 || versions[id - 1]?.key !== key}</IsLatest>
      <LastModified>${new Date(Date.UTC(2025, 0) - id * 1000).toISOString()}</LastModified>
    </Version>`,
  );
  return `<ListVersionsResult>
    <IsTruncated>${end < versions.length}</IsTruncated>
    <NextKeyMarker>${BACKUP_KEYS.hourly}</NextKeyMarker><NextVersionIdMarker>${end - 1}</NextVersionIdMarker>
    ${entries.slice(start, end).join("")}
  </ListVersionsResult>`;
}

/**
 * @param versions newest first. The index is the version's ID, and the revision of an hourly backup.
 * @param validReads after this many reads, the session has expired, which S3 reports with status 400
 */
async function bucketWith(versions: readonly Version[], validReads = Infinity) {
  const seen = { reads: 0, open: 0, mostOpen: 0, stderr: "" };
  await serveAsS3((request, response) => {
    const query = new URL(request.url!, "http://s3").searchParams;
    if (query.has("versions")) {
      response.end(listPage(versions, Number(query.get("version-id-marker") ?? -1) + 1));
      return;
    }

    const id = Number(query.get("versionId"));
    const status = seen.reads < validReads ? versions[id]!.status : 400;
    seen.reads += 1;
    seen.open += 1;
    seen.mostOpen = Math.max(seen.mostOpen, seen.open);
    setImmediate(() => {
      seen.open -= 1;
      if (status === 200) response.setHeader("x-amz-meta-name", nameOf(id));
      if (status === "reset") request.socket.resetAndDestroy();
      else response.writeHead(status, { "content-length": 0 }).end();
    });
  });

  const stderr = vi.spyOn(process.stderr, "write").mockImplementation((text) => {
    seen.stderr += String(text);
    return true;
  });
  onTestFinished(() => stderr.mockRestore());
  return { store: new BucketStore(new BucketClient({ bucket: "bucket", region: "us-east-1" })), seen };
}

test("BucketStore: finds the backups behind a page of unreadable versions, with 16 requests at a time", async () => {
  const { store, seen } = await bucketWith([...hourly(PAGE_SIZE, 400), ...hourly(24, 200)]);
  expect(await store.list()).toHaveLength(24);
  expect(seen.mostOpen).toBeLessThanOrEqual(16);
  expect(seen.stderr).toMatch(/^warning: ignoring 1,000 unreadable versions.*\n$/);
});

test.each([400, 404])("BucketStore: skips a version with status %i, and names it", async (status) => {
  const { store, seen } = await bucketWith([{ status }, { status: 200 }]);
  expect(await store.list()).toMatchObject([{ revision: 1 }]);
  expect(seen.stderr).toContain("s3://bucket/backups/hourly.db.gz?versionId=0");
});

test("BucketStore: lists a readable daily backup if all hourly ones are unreadable", async () => {
  const { store } = await bucketWith([...hourly(2, 400), { key: DAILY, status: 200 }]);
  expect(await store.list()).toMatchObject([{ revision: 9000 }]);
});

test.each([403, 503, "reset"] as const)(
  "BucketStore: fails if one version ends with %s, and stops reading",
  async (status) => {
    const { store, seen } = await bucketWith([{ status }, ...hourly(50, 200)]);
    await expect(store.list()).rejects.toThrow("cannot read s3://bucket/backups/hourly.db.gz");
    expect(seen.reads).toBeLessThan(50);
  },
);

test.each([400, 404])("BucketStore: fails if all versions have status %i", async (status) => {
  const { store } = await bucketWith([{ status }, { key: DAILY, status }]);
  await expect(store.list()).rejects.toThrow("cannot read");
});

test("BucketStore: fails if the session expires while it reads the versions", async () => {
  const { store } = await bucketWith(hourly(24, 200), 5);
  await expect(store.list()).rejects.toThrow("cannot read");
});

test("BucketStore: prefers a manual backup to a member's earlier upload with the same name", async () => {
  const key = `${BACKUP_KEYS.manual}${nameOf(9000)}`;
  const { store } = await bucketWith([
    { key, status: 200 },
    { key: DAILY, status: 200 },
  ]);
  expect(await store.list()).toMatchObject([{ id: `${key}?versionId=0` }]);
});

test("BucketStore: a planted key cannot point to a different object", async () => {
  const key = `${BACKUP_KEYS.daily}other?versionId=7?versionId=/${nameOf(9000)}`;
  const { store } = await bucketWith([{ key, status: 200 }]);
  expect((await store.list()).map(objectOf)).toEqual([{ key, versionId: "0" }]);
});
