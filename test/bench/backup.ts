import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { ClusterClient } from "../../lib/client";
import { BACKUP_MEMORY_MIB } from "../../lib/rendering/backup-files";
import { backupMachine } from "../support/backup-machine";
import { defaultEtcd } from "../support/etcd";
import { fill } from "../support/fill";
import { isRoot, sh } from "../support/private-machine";
import { RawCluster } from "../support/raw-cluster";
import { temporaryFolder } from "../support/temporary-folder";

const KEYS = 1_000_000;
const VALUE_BYTES = 1_900;

/** Files of a control group, in version 1 or 2. */
const MEMORY = existsSync("/sys/fs/cgroup/memory")
  ? { root: "/sys/fs/cgroup/memory", limit: "memory.limit_in_bytes", peak: "memory.max_usage_in_bytes" }
  : { root: "/sys/fs/cgroup", limit: "memory.max", peak: "memory.peak" };

/**
 * Measures write latency and memory during backups of a database of 2 GB. The program has the priorities of its unit,
 * and is killed if it needs more than the unit's memory.
 */
export async function benchBackup(rounds: number): Promise<string[][]> {
  if (!isRoot) return [["backup: needs root", "", ""]];
  const binaries = await defaultEtcd();
  const flags = ["--unsafe-no-fsync=false", `--quota-backend-bytes=${4 * 2 ** 30}`];
  const cluster = await RawCluster.start({ binaries, size: 1, flags });
  const folder = temporaryFolder("bench");
  const machine = await backupMachine(binaries, cluster, cluster.members[0]!, folder);
  const group = mkdtempSync(join(MEMORY.root, "cdktf-etcd-bench-"));
  const client = ClusterClient.open({ endpoints: cluster.endpoints, callTimeoutMs: 60_000 });
  const put = (key: string, value: string) =>
    client.all[0]!.call((etcd) => etcd.put(key).value(value).exec());

  const writeDuring = async (currentPhase: () => number[], commands: string): Promise<void> => {
    await sh(`rm -f '${folder}'/*; sync`);
    let log = "";
    const child = await machine.start(commands, {}, (text) => (log += text));
    while (child.exitCode === null && child.signalCode === null) {
      const latencies = currentPhase();
      const began = performance.now();
      await put("bench", "x");
      latencies.push(performance.now() - began);
    }
    if (child.exitCode !== 0) throw new Error(log);
  };

  try {
    writeFileSync(join(group, MEMORY.limit), `${BACKUP_MEMORY_MIB}M`);
    await fill(client.all[0]!, KEYS, VALUE_BYTES);
    const [plain, saving, storing]: [number[], number[], number[]] = [[], [], []];
    // Checking and compressing take much longer than saving, and would hide its latency.
    const cache = machine.path("/var/cache");
    const phase = (): number[] =>
      readdirSync(cache).some((work) => existsSync(join(cache, work, "db.part"))) ? saving : storing;
    for (let round = 0; round < rounds; round += 1) {
      await writeDuring(
        () => plain,
        `etcdctl --endpoints=${cluster.endpoints.join()} snapshot save '${folder}/db'`,
      );
      await writeDuring(phase, `echo $$ >${group}/cgroup.procs; nice -n 10 ionice -c 2 -n 7 etcd-backup`);
    }
    const peakMB = Number(readFileSync(join(group, MEMORY.peak), "utf8")) / 1e6;
    return [
      ...[50, 99, 100].flatMap((rank) => {
        const before = percentile(plain, rank);
        return [
          [`write latency, p${rank}: etcdctl snapshot save`, `${before.toFixed(1)} ms`, ""],
          ...Object.entries({ saving, "other steps": storing }).map(([name, latencies]) => {
            const after = percentile(latencies, rank);
            return [
              `– etcd-backup, ${name}`,
              `${after.toFixed(1)} ms`,
              `${(after / before).toFixed(2)} × snapshot save`,
            ];
          }),
        ];
      }),
      ["etcd-backup: peak memory, with page cache", `${peakMB.toFixed(0)} MB`, ""],
    ];
  } finally {
    client.close();
    await cluster.stop();
    await machine.remove();
    rmSync(folder, { recursive: true });
    rmdirSync(group);
  }
}

function percentile(values: readonly number[], rank: number): number {
  return values.toSorted((a, b) => a - b)[Math.ceil((values.length * rank) / 100) - 1] ?? 0;
}
