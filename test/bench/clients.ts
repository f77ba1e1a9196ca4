import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { withLocalCluster, type LocalCluster } from "./local-cluster";
import { median, row, time, type Command } from "./measure";

const CLIENTS = [50, 500];

/** Compares creating declared clients with the same calls of etcdctl, and measures what they add to other runs. */
export async function benchClients(rounds: number): Promise<string[][]> {
  const rows: string[][] = [];
  for (const count of CLIENTS) {
    rows.push(...(await withLocalCluster((cluster) => Promise.resolve(compare(cluster, count, rounds)))));
  }
  return rows;
}

function compare(cluster: LocalCluster, count: number, rounds: number): string[][] {
  const { cli, etcdctl } = cluster;
  const names = Array.from({ length: count }, (_, index) => `app-${index}`);
  const clients = Object.fromEntries(names.map((name) => [name, { readWrite: [`/${name}/`] }]));
  const medianOf = (command: Command): number =>
    median(Array.from({ length: rounds }, () => time(command).tookMs));

  const without = { up: medianOf(cli("up")), verify: medianOf(cli("verify")) };
  declare(cluster, clients);
  time(cli("pki init"));

  const runs = Array.from({ length: rounds }, () => {
    declare(cluster, clients);
    const createMs = time(cli("up")).tookMs;
    const [upMs, verifyMs] = [time(cli("up")).tookMs, time(cli("verify")).tookMs];
    declare(cluster, {});
    return { createMs, upMs, verifyMs, deleteMs: time(cli("up --yes")).tookMs };
  });
  const of = (key: keyof (typeof runs)[number]): number => median(runs.map((run) => run[key]));

  const calls = names.flatMap((name) => [
    `role add ${name}`,
    `user add ${name} --no-password`,
    `role grant-permission ${name} readwrite /${name}/ --prefix`,
    `user grant-role ${name} ${name}`,
  ]);
  const theirsMs = calls.reduce((sum, line) => sum + time(etcdctl(line)).tookMs, 0);

  return [
    row(`${count} clients: ${calls.length} calls of etcdctl`, theirsMs),
    row("– up, beyond an unchanged one", of("createMs") - of("upMs"), { label: "etcdctl", tookMs: theirsMs }),
    row(`${count} clients: added to an unchanged up`, of("upMs") - without.up),
    row(`${count} clients: added to verify`, of("verifyMs") - without.verify),
    row(`${count} clients: up that deletes them`, of("deleteMs")),
  ];
}

function declare({ project }: LocalCluster, clients: object): void {
  const file = join(project.folder, "cluster.yaml");
  writeFileSync(file, stringify({ ...(parse(readFileSync(file, "utf8")) as object), clients }));
}
