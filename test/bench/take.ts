import { join } from "node:path";
import { fill } from "../support/fill";
import { withLocalCluster, type LocalCluster } from "./local-cluster";
import { medianTimes, row, type Command } from "./measure";

const SIZES_MB = [20, 200];
/** Two such values fill a page of the database. */
const VALUE_BYTES = 1_900;
const KEYS_PER_MB = 480;

/** Compares `backup take` with `etcdctl snapshot save`, alone and with the tools that check and compress its file. */
export async function benchTake(rounds: number): Promise<string[][]> {
  const rows: string[][] = [];
  for (const sizeMB of SIZES_MB) {
    await withLocalCluster(async (cluster) => {
      await fill(cluster.member, KEYS_PER_MB * sizeMB, VALUE_BYTES);
      rows.push(...compare(cluster, sizeMB, rounds));
    });
  }
  return rows;
}

function compare({ project, cli, etcdctl }: LocalCluster, sizeMB: number, rounds: number): string[][] {
  const file = join(project.folder, "snapshot.db");
  const save = etcdctl(`snapshot save ${file}`);
  const check: Command = { label: "etcdutl", argv: [project.etcd.etcdutl!, "snapshot", "status", file] };
  const compress: Command = { label: "gzip", argv: ["gzip", "-1", "--force", file] };
  const take = cli("backup take");

  const times = medianTimes([save, check, compress, take], rounds);
  const of = ({ label }: Command): number => times.get(label)!;
  const alone = { label: "snapshot save", tookMs: of(save) };
  const together = { label: "all three", tookMs: of(save) + of(check) + of(compress) };
  return [
    row(`${sizeMB} MB: etcdctl snapshot save`, alone.tookMs),
    row("– with etcdutl snapshot status and gzip -1", together.tookMs),
    row("– backup take", of(take), alone, together),
  ];
}
