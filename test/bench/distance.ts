import { rmSync } from "node:fs";
import { join } from "node:path";
import { saveSnapshotOf } from "../../lib/backups/save-snapshot";
import { ClusterClient } from "../../lib/client";
import { defaultEtcd } from "../support/etcd";
import { fill } from "../support/fill";
import { slowLink } from "../support/network/slow-link";
import { RawCluster } from "../support/raw-cluster";
import { temporaryFolder } from "../support/temporary-folder";
import { median, row } from "./measure";

/** About 65 MB. */
const KEYS = 8_000;
const VALUE_BYTES = 7_800;
const ROUND_TRIP_MS = 300;
/** At the second speed, only HTTP/2's window and the processor are limits. */
const MEGABITS_PER_SECOND = [50, 1000];

/** Compares our snapshot with that of etcdctl, with mutual TLS through a delaying proxy. The aim is at most 1.5 ×. */
export async function benchDistance(rounds: number): Promise<string[][]> {
  const cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1, tls: {} });
  const folder = temporaryFolder("bench");
  try {
    const options = { endpoints: cluster.endpoints, tls: cluster.tls, callTimeoutMs: 60_000 };
    await ClusterClient.with(options, ({ all }) => fill(all[0]!, KEYS, VALUE_BYTES));

    const rows: string[][] = [];
    for (const megabits of MEGABITS_PER_SECOND) {
      rows.push(...(await compare(cluster, megabits, join(folder, "db"), rounds)));
    }
    return rows;
  } finally {
    await cluster.stop();
    rmSync(folder, { recursive: true });
  }
}

async function compare(cluster: RawCluster, megabits: number, file: string, rounds: number) {
  const speed = { roundTripMs: ROUND_TRIP_MS, bytesPerSecond: (megabits * 1e6) / 8 };
  const link = await slowLink(cluster.endpoints[0]!, speed);
  const options = { endpoints: [link.endpoint], tls: cluster.tls, callTimeoutMs: 60_000 };
  const progress = { signal: new AbortController().signal, onLine: () => undefined };

  const [theirs, ours]: [number[], number[]] = [[], []];
  try {
    for (let round = 0; round < rounds; round += 1) {
      theirs.push(await timeOf(cluster.etcdctl(["snapshot", "save", file, `--endpoints=${link.endpoint}`])));
      ours.push(
        await timeOf(ClusterClient.with(options, ({ all }) => saveSnapshotOf(all[0]!, file, progress))),
      );
    }
  } finally {
    await link.stop();
  }

  return [
    row(`snapshot at ${ROUND_TRIP_MS} ms and ${megabits} Mbit/s: etcdctl`, median(theirs)),
    row("– cdktf-etcd", median(ours), { label: "etcdctl", tookMs: median(theirs) }),
  ];
}

/** The milliseconds until `work` is done. `time` would block the proxy, which runs in this process. */
async function timeOf(work: Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work;
  return performance.now() - began;
}
