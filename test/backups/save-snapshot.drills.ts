/** Snapshots of a real member with a slow disk or a slow link. */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { checksumState } from "../../lib/backups/checksum";
import { saveSnapshotOf } from "../../lib/backups/save-snapshot";
import { ClusterClient } from "../../lib/client";
import { defaultEtcd } from "../support/etcd";
import { fill } from "../support/fill";
import { slowLink } from "../support/network/slow-link";
import { RawCluster } from "../support/raw-cluster";
import { temporaryFolder } from "../support/temporary-folder";
import { LONG_MS, WAIT } from "../support/timeouts";

/** The real limits would make each test take minutes. */
const LIMITS = { idleTimeoutMs: 3000, reportEveryMs: 500 };

let cluster: RawCluster;

beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  const options = { endpoints: [cluster.members[0]!.endpoint], callTimeoutMs: WAIT.timeout };
  await ClusterClient.with(options, ({ all }) => fill(all[0]!, 100, 10_000));
}, LONG_MS);
afterAll(() => cluster.stop(), LONG_MS);

/** Starts a snapshot through a proxy that answers pings, and passes on its first bytes at no more than 400 kB/s. */
async function startSnapshot(passedBytes: number) {
  const proxy = createServer().listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const endpoints = [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`];
  const client = ClusterClient.open({ endpoints, callTimeoutMs: 1000 });
  const etcd = connect(cluster.members[0]!.endpoint);
  onTestFinished(() => [client, etcd, proxy].forEach((one) => one.close()));

  const lines: string[] = [];
  const progress = { signal: new AbortController().signal, onLine: (line: string) => lines.push(line) };
  const saved = saveSnapshotOf(client.all[0]!, "/dev/null", progress, LIMITS);
  const [stream, headers] = (await once(proxy, "stream")) as [ServerHttp2Stream, Record<string, string>];
  const windowBytes = stream.session?.remoteSettings.initialWindowSize;
  stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
  const data = Buffer.concat(await stream.pipe(etcd.request(headers)).toArray());
  for (let start = 0; start < Math.min(data.length, passedBytes); start += 40_000) {
    await sleep(100);
    stream.write(data.subarray(start, start + 40_000));
  }
  if (passedBytes >= data.length) stream.end();
  return { saved, lines, stream, headers, windowBytes };
}

test(
  "snapshot: continues while data arrives, and shows its size and progress",
  { timeout: LONG_MS },
  async () => {
    const { saved, lines, headers, windowBytes } = await startSnapshot(Infinity);
    await saved;
    expect(lines.join("\n")).toMatch(
      /^receiving a snapshot of (1\.\d MB) from \S+(\nreceived [\d.]+ [kM]B of \1)+$/,
    );
    expect(headers).not.toHaveProperty("grpc-timeout");
    expect(windowBytes).toBe(16 * 2 ** 20);
  },
);

test("snapshot: arrives at 0.1 MB/s, where the answer to a ping would wait behind its data", async () => {
  const link = await slowLink(cluster.members[0]!.endpoint, { roundTripMs: 300, bytesPerSecond: 100_000 });
  const folder = temporaryFolder("snapshot");
  onTestFinished(() => link.stop());
  onTestFinished(() => rmSync(folder, { recursive: true }));

  const file = join(folder, "db");
  const progress = { signal: new AbortController().signal, onLine: () => undefined };
  const options = { endpoints: [link.endpoint], callTimeoutMs: WAIT.timeout };
  await ClusterClient.with(options, ({ all }) => saveSnapshotOf(all[0]!, file, progress));
  expect(await checksumState(file, progress.signal)).toBe("whole");
});

test.each([0, 100_000])(
  "snapshot: fails and is closed if no data follows %i bytes",
  { timeout: LONG_MS },
  async (bytes) => {
    const { saved, stream } = await startSnapshot(bytes);
    await expect(saved).rejects.toMatchObject({
      kind: "timed-out",
      message: expect.stringContaining("no progress for 3 s"),
    });
    await expect.poll(() => stream.closed, WAIT).toBe(true);
  },
);
