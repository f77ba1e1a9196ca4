import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseEndpoints } from "../client/endpoint";
import { DEFAULT_TARGET, failureTolerance } from "../cluster/cluster";
import { TRAITS } from "../cluster/traits";
import { AS_OPERATOR, commandFor } from "../common/advice";
import { allOf, UsageError } from "../common/errors";
import { counted, explainSystemError, joinAnd, quote } from "../common/messages";
import { replaceFile } from "../common/replace-file";
import { splitEndpoints } from "../connection/endpoints";
import { loadCluster, type DefinitionOptions } from "../project/definition-file";
import { splitList } from "../project/options";
import {
  MONITORED_NAME,
  monitoringFiles,
  RUNBOOK_FILE,
  type MonitoredCluster,
} from "../rendering/monitoring";

export interface MonitoringOptions extends DefinitionOptions {
  /** The folder for the files. */
  readonly to: string;
  /** HOST:PORT of the node_exporter that serves the file of `verify`. */
  readonly nodeExporter: string;
  /** @default - the file that this command writes */
  readonly runbookUrl?: string | undefined;
  /** Client URLs of all members. @default - the members in the definition */
  readonly endpoints?: string | undefined;
  /** Required with `endpoints`. */
  readonly name?: string | undefined;
  /** With `endpoints`: one port, or one for each endpoint. @default - the client ports, if they have no TLS */
  readonly metricsPort?: string | undefined;
}

export interface Monitoring {
  readonly cluster: MonitoredCluster;
  /** The command that checks the same cluster. */
  readonly verifyCommand: string;
}

/**
 * Writes the files for Prometheus and Grafana. It does not connect to the cluster.
 *
 * @throws {UsageError} for invalid options, or a definition without `etcd.metricsPort`
 * @throws {ExternalError} if a file cannot be written
 */
export async function writeMonitoring(
  options: MonitoringOptions,
): Promise<Monitoring & { readonly files: readonly { path: string; purpose: string }[] }> {
  const { to: folder, endpoints } = options;
  const { nodeExporter, runbookUrl, given } = allOf({
    nodeExporter: () => parseAddress(options.nodeExporter),
    runbookUrl: () => parseUrl(options.runbookUrl ?? pathToFileURL(join(folder, RUNBOOK_FILE)).href),
    given: () => (endpoints === undefined ? undefined : fromEndpoints(endpoints, options)),
  });
  const monitoring = given ?? (await fromDefinition(options));
  const files = monitoringFiles(monitoring.cluster, nodeExporter, runbookUrl).map((file) => ({
    ...file,
    path: join(folder, file.name),
  }));
  try {
    mkdirSync(folder, { recursive: true });
    for (const { path, content } of files) replaceFile(path, content);
  } catch (error) {
    throw explainSystemError(`cannot write to ${folder}`, error);
  }
  return { ...monitoring, files };
}

async function fromDefinition(options: MonitoringOptions): Promise<Monitoring> {
  if ((options.name ?? options.metricsPort) !== undefined)
    throw new UsageError("--name and --metrics-port require --endpoints", {
      remedy: "for a defined cluster, set name and etcd.metricsPort in the definition",
    });
  const cluster = await loadCluster(
    options,
    DEFAULT_TARGET,
    "for any other cluster, use --endpoints URL,URL",
  );
  const { name, target, etcd } = cluster;
  const members = cluster.members.map((member) => {
    if (member.metricsUrl !== undefined)
      return { name: member.name, address: member.metricsUrl.replace("http://", "") };
    const up = commandFor("up", target === DEFAULT_TARGET ? {} : { target });
    throw new UsageError(`cluster ${name} has no port for metrics`, {
      remedy: `set etcd.metricsPort to 2381 in the definition, run \`${up}\`, then this command again`,
    });
  });
  const { hasHourlyBackups, stepTimeoutMs } = TRAITS[target];
  return {
    cluster: {
      name: parseName(name),
      members,
      hasHourlyBackups: hasHourlyBackups && etcd.backup !== undefined,
      plannedOutageMs: failureTolerance(members.length) === 0 ? stepTimeoutMs : 0,
    },
    verifyCommand: commandFor("verify", target === DEFAULT_TARGET ? {} : { target }),
  };
}

function fromEndpoints(text: string, options: MonitoringOptions): Monitoring {
  const others = (["cluster", "stack", "target"] as const).filter((option) => options[option] !== undefined);
  if (others.length > 0)
    throw new UsageError(`--endpoints cannot be combined with ${joinAnd(others.map((each) => `--${each}`))}`);
  const { name, urls, ports } = allOf({
    name: () => parseName(options.name),
    urls: () => parseEndpoints({ endpoints: splitEndpoints(text) }).map(({ url }) => url),
    ports: () => splitList(options.metricsPort ?? "").map(parsePort),
  });
  if (ports.length === 0 && urls.some((url) => url.startsWith("https:")))
    throw new UsageError("endpoints with TLS require --metrics-port", {
      remedy: "start each member with --listen-metrics-urls=http://ADDRESS:2381, and add --metrics-port 2381",
    });
  const members = urls.map((url, index) => {
    const client = url.replace(/^https?:\/\//, "");
    const port = ports[index] ?? ports[0];
    return { name: client, address: port === undefined ? client : client.replace(/\d+$/, String(port)) };
  });
  const isDistinct = new Set(members.map(({ address }) => address)).size === members.length;
  if (!isDistinct || (ports.length > 1 && ports.length !== urls.length))
    throw new UsageError(`--metrics-port does not fit ${counted(urls.length, "endpoint")}`, {
      remedy: "give one port, or one for each endpoint; members on the same host need different ports",
    });
  return {
    cluster: { name, members, hasHourlyBackups: false, plannedOutageMs: 0 },
    verifyCommand: `${commandFor("verify", { ...AS_OPERATOR, cacert: undefined, endpoints: urls.join(",") })} --name ${name}`,
  };
}

function parseName(name: string | undefined): string {
  if (name === undefined) throw new UsageError("--endpoints requires --name, the cluster's name in alerts");
  if (MONITORED_NAME.test(name)) return name;
  throw new UsageError(`the cluster's name must consist of letters, digits, _ and -, got ${quote(name)}`);
}

function parsePort(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= 65535) return Number(text);
  throw new UsageError(`--metrics-port must be from 1 to 65535, got ${quote(text)}`);
}

function parseAddress(text: string): string {
  if (/^(\[[\da-f:.]+\]|[\w.-]+):\d+$/i.test(text) && URL.canParse(`http://${text}`)) return text;
  throw new UsageError(`--node-exporter must be HOST:PORT, got ${quote(text)}`);
}

function parseUrl(text: string): URL {
  if (/^(https?|file):\/\//.test(text) && URL.canParse(text)) return new URL(text);
  throw new UsageError(`--runbook-url must be an http, https or file URL, got ${quote(text)}`);
}
