import { printLine } from "../../common/print";
import type { MonitoringOptions } from "../../operations/monitoring";
import type { CliCommand } from "../common-options";

/**
 * IDs of the checks that are too intrusive to run every five minutes for monitoring. The access checks send requests
 * that look like an attack, and `same-data` blocks writes while it hashes the database.
 */
const SKIPPED_CHECKS = "full-access,gateway-access,client-access,peer-access,same-data";

export function declare(program: CliCommand): void {
  program
    .command("monitoring")
    .description("Write a scrape configuration, alert rules and a dashboard")
    .commonOptions("cluster", "stack")
    .option("--to <folder>", "folder for the files", "monitoring")
    .option("--node-exporter <host:port>", "node_exporter that serves the file of `verify`", "localhost:9100")
    .option("--runbook-url <url>", "where you publish etcd-runbook.md (default: the written file)")
    .runs((_, options: MonitoringOptions) => monitoring(options))
    .examples([
      "monitoring",
      "monitoring --runbook-url https://git.example.com/ops/monitoring/etcd-runbook.md",
    ]);
}

async function monitoring(options: MonitoringOptions): Promise<void> {
  const { writeMonitoring } = await import("../../operations/monitoring.js");
  const { cluster, files, verifyCommand } = await writeMonitoring(options);
  for (const { path, purpose } of files) printLine(`wrote ${path}: ${purpose}`);
  printLine(`\nPrometheus must reach ${cluster.members.map(({ address }) => address).join(", ")}.`);
  printLine(`Run this every 5 minutes on the machine of node_exporter (${options.nodeExporter}):`);
  printLine(
    `  ${verifyCommand} --skip ${SKIPPED_CHECKS} --report prometheus=/var/lib/prometheus/node-exporter/etcd-${cluster.name}.prom`,
  );
}
