import { randomBytes } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { Etcd3 } from "etcd3";
import { prefixRange } from "../../lib/client";
import { OPERATOR, pkiLayout } from "../../lib/cluster/pki-layout";
import { CliProject } from "../support/cli";
import { connect, type TlsFiles } from "../support/load/etcd-connection";
import { WriteLoad } from "../support/load/write-load";
import { measureResources, type ResourceUsage } from "../support/resource-usage";
import { fill } from "./large/data";
import { log, TIMEOUT_MS } from "./large/programs";
import { median, row, time } from "./measure";
import { etcdctl } from "./same-facts";

const PREFIX = "/shop/";
const RESTORE = `restore --prefix ${PREFIX} --yes`;
const FEW_KEYS = 5000;
/** How many keys etcdctl writes in each round. Its time for the others is extrapolated. */
const SAMPLED_KEYS = 200;
/** With 2,000 MB, the prefix has 500,000 keys. */
const KEYS_PER_MB = 250;
/** The share of the database that the keys outside of the prefix take. */
const FILLER_SHARE = 0.66;
const VALUE_BYTES = 1000;
/** The rest of a value is constant, because real data compresses too. */
const RANDOM_BYTES = 230;
/** Below etcd's limit of 128 operations in a transaction. */
const BATCH = 125;
const LOAD = { writesPerSecond: 100, callTimeoutMs: 5000, keepsConnections: true };
const IDLE_MS = 20_000;
const RETRY_MS = 5000;

interface Cluster {
  readonly project: CliProject;
  readonly tls: TlsFiles;
  readonly etcd: Etcd3;
}

/** Measures `restore --prefix` with a few keys, or with a large database if `BENCH_MB` is set. */
export function benchPrefix(rounds: number): Promise<string[][]> {
  if (process.env["BENCH_MB"] === undefined)
    return withCluster(0, (cluster) => compareWithPuts(cluster, rounds));

  const sizeMB = Number(process.env["BENCH_MB"]);
  if (!Number.isInteger(sizeMB) || sizeMB < 1) throw new Error("BENCH_MB must be a positive integer");
  return withCluster(sizeMB, (cluster) => measureUnderLoad(cluster, sizeMB));
}

async function compareWithPuts(cluster: Cluster, rounds: number): Promise<string[][]> {
  const { project, tls } = cluster;
  await writeKeys(cluster, FEW_KEYS);
  await run(project, "backup take");

  const files = { ca: tls.caFile, cert: tls.certFile, key: tls.keyFile };
  const connection = { binaries: project.etcd, endpoints: project.endpoints(1), tls: files };
  const putsMs: number[] = [];
  const restores: ResourceUsage[] = [];
  for (let round = 0; round < rounds; round += 1) {
    let sampleMs = 0;
    for (let index = 0; index < SAMPLED_KEYS; index += 1) {
      sampleMs += time(etcdctl(connection, "put", keyAt(index), "x".repeat(VALUE_BYTES))).tookMs;
    }
    putsMs.push((sampleMs * FEW_KEYS) / SAMPLED_KEYS);

    await deleteKeys(cluster);
    restores.push(await run(project, RESTORE));
    await requireKeys(cluster, FEW_KEYS);
  }

  const puts = { label: "etcdctl", tookMs: median(putsMs) };
  const medianOf = (field: "tookMs" | "cpuMs" | "peakBytes"): number =>
    median(restores.map((one) => one[field]));
  return [
    row(`${FEW_KEYS} keys: etcdctl put for each`, puts.tookMs),
    row("– restore --prefix", medianOf("tookMs"), puts),
    ...usageRows({ cpuMs: medianOf("cpuMs"), peakBytes: medianOf("peakBytes") }),
  ];
}

async function measureUnderLoad(cluster: Cluster, sizeMB: number): Promise<string[][]> {
  const { project, tls, etcd } = cluster;
  const keys = KEYS_PER_MB * sizeMB;
  log(`writing ${sizeMB} MB`);
  await writeKeys(cluster, keys);
  await fill(etcd, Math.round(FILLER_SHARE * sizeMB));
  const databaseMB = Number((await etcd.maintenance.status()).dbSize) / 1e6;
  await run(project, "backup take");
  await deleteKeys(cluster);

  const load = new WriteLoad({ endpoints: project.endpoints(), tls, ...LOAD });
  try {
    const idleFromMs = await load.acknowledgedAfter(Date.now(), LOAD.writesPerSecond);
    await sleep(IDLE_MS);
    const fromMs = Date.now();
    const restore = await run(project, RESTORE);
    const toMs = Date.now();
    await load.acknowledgedAfter(toMs, LOAD.writesPerSecond);

    await requireKeys(cluster, keys);
    const { problems } = await load.check();
    if (problems.length > 0) throw new Error(`lost write: ${problems.join("\n")}`);

    return [
      row(`${keys} keys from ${databaseMB.toFixed(0)} MB: restore --prefix`, restore.tookMs),
      ...usageRows(restore),
      ...loadRows("before", load, idleFromMs, fromMs),
      ...loadRows("meanwhile", load, fromMs, toMs),
    ];
  } finally {
    await load.stop();
  }
}

function usageRows({ cpuMs, peakBytes }: Pick<ResourceUsage, "cpuMs" | "peakBytes">): string[][] {
  return [row("– its CPU time", cpuMs), ["– its peak memory", `${(peakBytes / 1e6).toFixed(0)} MB`, ""]];
}

/** Describes the application's writes that were sent between two points in time. */
function loadRows(when: string, { records }: WriteLoad, fromMs: number, toMs: number): string[][] {
  const writes = records.filter(({ sentMs }) => sentMs >= fromMs && sentMs < toMs);
  const latencies = writes.map(({ sentMs, atMs }) => atMs - sentMs).sort((a, b) => a - b);
  const percentile = (percent: number): number =>
    latencies[Math.ceil((percent / 100) * latencies.length) - 1]!;
  return [
    [
      `writes ${when}: failed`,
      `${writes.filter((write) => "reason" in write).length} of ${writes.length}`,
      "",
    ],
    ...[50, 99, 100].map((percent) => row(`– latency, p${percent}`, percentile(percent))),
  ];
}

/** Runs three local members with the defaults of `up`, and with room for twice `sizeMB`. */
async function withCluster<T>(sizeMB: number, use: (cluster: Cluster) => Promise<T>): Promise<T> {
  // Node warns about TLS connections to IP addresses (DEP0123).
  process.noDeprecation = true;
  const settings = { quotaBackendBytes: `${Math.max(2 * sizeMB, 512)}MiB` } as const;
  const project = await CliProject.createKept({ name: "prefix", etcd: { settings } });
  let etcd: Etcd3 | undefined;

  try {
    mkdirSync(join(project.folder, "tmp"));
    await run(project, "up");
    const { clientCa, client } = pkiLayout({ name: project.name, target: "local" });
    const tls = {
      caFile: join(project.folder, clientCa.certFile),
      certFile: join(project.folder, client(OPERATOR).certFile),
      keyFile: join(project.folder, client(OPERATOR).keyFile),
    };
    etcd = connect(project.endpoints(1)[0]!, tls, TIMEOUT_MS);
    return await use({ project, tls, etcd });
  } finally {
    etcd?.close();
    await project.dispose();
  }
}

/** Runs the built CLI, and logs its output with timestamps. */
function run(project: CliProject, line: string): Promise<ResourceUsage> {
  log(`$ cdktf-etcd ${line}`);
  return measureResources(project, [resolve("dist/bin/cdktf-etcd.js"), ...line.split(" ")], {
    env: { TMPDIR: join(project.folder, "tmp") },
    timeoutMs: TIMEOUT_MS,
    onStart: ({ child }) => createInterface({ input: child.stdout! }).on("line", log),
  });
}

const keyAt = (index: number): string => `${PREFIX}orders/${index}`;

async function writeKeys({ etcd }: Cluster, count: number): Promise<void> {
  for (let start = 0; start < count; start += BATCH) {
    const success = Array.from({ length: Math.min(BATCH, count - start) }, (_, index) => {
      const value = Buffer.alloc(VALUE_BYTES, "x");
      randomBytes(RANDOM_BYTES).copy(value);
      return { request_put: { key: Buffer.from(keyAt(start + index)), value } };
    });
    await retried(() => etcd.kv.txn({ success }));
  }
}

/** Deletes the keys in parts, because one request for all of them can time out. */
async function deleteKeys({ etcd }: Cluster): Promise<void> {
  const prefixes = [...Array.from({ length: 90 }, (_, index) => keyAt(10 + index)), PREFIX];
  for (const prefix of prefixes) await retried(() => etcd.kv.deleteRange(prefixRange(Buffer.from(prefix))));
}

/** A busy disk can cause a timeout or an election, which must not end a long run. */
const retried = (request: () => Promise<unknown>): Promise<unknown> =>
  request().catch(() => sleep(RETRY_MS).then(request));

async function requireKeys({ etcd }: Cluster, wanted: number): Promise<void> {
  const { count } = await etcd.kv.range({ ...prefixRange(Buffer.from(PREFIX)), count_only: true });
  if (Number(count) !== wanted) throw new Error(`the restore has created ${count} of ${wanted} keys`);
}
