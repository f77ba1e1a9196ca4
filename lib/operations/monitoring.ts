import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { failureTolerance, type Cluster } from "../cluster/cluster";
import { TRAITS } from "../cluster/traits";
import { commandFor, quotedCommand } from "../common/advice";
import { allOf, UsageError } from "../common/errors";
import { explainSystemError, quote } from "../common/messages";
import { replaceFile } from "../common/replace-file";
import { loadCluster, type DefinitionOptions } from "../project/definition-file";
import { monitoringFiles, RUNBOOK_FILE, type MonitoredCluster } from "../rendering/monitoring";

export interface MonitoringOptions extends DefinitionOptions {
  /** Output folder for the generated Prometheus and Grafana files. */
  readonly to: string;
  /** HOST:PORT of the node_exporter from which Prometheus scrapes the results of `cdktf-etcd verify`. */
  readonly nodeExporter: string;
  /** URL of the runbook that the alerts link to. @default - a `file:` URL of the generated runbook */
  readonly runbookUrl?: string | undefined;
}

interface Monitoring {
  readonly cluster: MonitoredCluster;
  /** The `verify` command line for this cluster. */
  readonly verifyCommand: string;
  readonly files: readonly { readonly path: string; readonly purpose: string }[];
}

/**
 * Writes the Prometheus and Grafana files for monitoring the cluster, without connecting to it.
 *
 * @throws {UsageError} for invalid options, or a definition without `etcd.metricsPort`
 * @throws {ExternalError} if a file cannot be written
 */
export async function writeMonitoring(options: MonitoringOptions): Promise<Monitoring> {
  const { to: folder } = options;
  const { nodeExporter, runbookUrl } = allOf({
    nodeExporter: () => parseAddress(options.nodeExporter),
    runbookUrl: () => parseUrl(options.runbookUrl ?? pathToFileURL(join(folder, RUNBOOK_FILE)).href),
  });

  const cluster = monitored(await loadCluster(options));
  const files = monitoringFiles(cluster, nodeExporter, runbookUrl).map((file) => ({
    ...file,
    path: join(folder, file.name),
  }));

  try {
    mkdirSync(folder, { recursive: true });
    for (const { path, content } of files) replaceFile(path, content);
  } catch (error) {
    throw explainSystemError(`cannot write to ${folder}`, error);
  }
  return { cluster, files, verifyCommand: commandFor("verify") };
}

function monitored(cluster: Cluster): MonitoredCluster {
  const { name, target, etcd } = cluster;
  const members = cluster.members.map((member) => {
    if (member.metricsUrl !== undefined) {
      return { name: member.name, address: member.metricsUrl.replace("http://", "") };
    }
    throw new UsageError(`cluster ${name} has no port for metrics`, {
      remedy: `set etcd.metricsPort to 2381 in the definition, run ${quotedCommand("up")}, then this command again`,
    });
  });

  const { hasHourlyBackups, stepTimeoutMs } = TRAITS[target];
  return {
    name,
    members,
    hasHourlyBackups: hasHourlyBackups && etcd.backup !== undefined,
    plannedOutageMs: failureTolerance(members.length) === 0 ? stepTimeoutMs : 0,
  };
}

function parseAddress(text: string): string {
  if (/^(\[[\da-f:.]+\]|[\w.-]+):\d+$/i.test(text) && URL.canParse(`http://${text}`)) return text;
  throw new UsageError(`--node-exporter must be HOST:PORT, got ${quote(text)}`);
}

function parseUrl(text: string): URL {
  if (/^(https?|file):\/\//.test(text) && URL.canParse(text)) return new URL(text);
  throw new UsageError(`--runbook-url must be an http, https or file URL, got ${quote(text)}`);
}
