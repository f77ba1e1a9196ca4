/** The files for Prometheus and Grafana. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseDocument, stringify, type YAMLMap, type YAMLSeq } from "yaml";
import { packageRoot } from "../common/package-root";

export interface MonitoredCluster {
  /** Name of the cluster. It has only lowercase letters, digits and hyphens, so it needs no escaping. */
  readonly name: string;
  /** The members to scrape. Each address is the HOST:PORT that serves `/metrics` over plain HTTP. */
  readonly members: readonly { readonly name: string; readonly address: string }[];
  readonly hasHourlyBackups: boolean;
  /**
   * How long a planned member restart may leave the cluster without a quorum. The no-quorum alert waits at least this
   * long. Zero for three or more members, which keep their quorum.
   */
  readonly plannedOutageMs: number;
}

interface MonitoringFile {
  readonly name: string;
  readonly purpose: string;
  readonly content: string;
}

export const RUNBOOK_FILE = "etcd-runbook.md";
/** Minimum time without a leader before the alert EtcdNoQuorum fires. The value is from etcd's monitoring mixin. */
const NO_QUORUM_MS = 180_000;

/**
 * Returns the scrape configuration, alert rules, dashboard and runbook for a cluster.
 *
 * @param nodeExporter HOST:PORT of the node_exporter that serves the metrics file that `verify` writes
 */
export function monitoringFiles(
  cluster: MonitoredCluster,
  nodeExporter: string,
  runbookUrl: URL,
): MonitoringFile[] {
  const rulesFile = `${cluster.name}.rules.yml`;
  // The copy has no other pages next to it.
  const runbook = read("docs/runbook.md").replaceAll(
    /\[([^\]]+)\]\(([\w-]+\.md)[^)]*\)/g,
    "$1 (`docs/$2` of cdktf-etcd)",
  );

  return [
    {
      name: `${cluster.name}.prometheus.yml`,
      purpose: "scrape configuration",
      content: configuration(cluster, nodeExporter, rulesFile),
    },
    { name: rulesFile, purpose: "alert rules", content: rules(cluster, runbookUrl) },
    {
      name: "etcd-dashboard.json",
      purpose: "dashboard for Grafana",
      content: read("templates/monitoring/dashboard.json"),
    },
    { name: RUNBOOK_FILE, purpose: "what to do for each alert", content: runbook },
  ];
}

const read = (file: string): string => readFileSync(join(packageRoot(), file), "utf8");

function configuration({ name, members }: MonitoredCluster, nodeExporter: string, rulesFile: string): string {
  const ofMembers = {
    job_name: `etcd-${name}`,
    // Longer intervals miss elections.
    scrape_interval: "15s",
    static_configs: members.map((member) => ({
      targets: [member.address],
      labels: { cluster: name, member: member.name },
    })),
  };

  const ofVerify = {
    job_name: `verify-${name}`,
    params: { "collect[]": ["textfile"] },
    static_configs: [{ targets: [nodeExporter] }],
    metric_relabel_configs: [{ source_labels: ["cluster"], regex: name, action: "keep" }],
  };

  const header =
    "# Written by `cdktf-etcd monitoring`. Use it as it is, or add both lists to your prometheus.yml.";
  const config = { rule_files: [rulesFile], scrape_configs: [ofMembers, ofVerify] };
  // Prometheus reads YAML 1.1, in which a name such as `no` needs quotes.
  return `${header}\n${stringify(config, { version: "1.1" })}`;
}

function rules({ name, hasHourlyBackups, plannedOutageMs }: MonitoredCluster, runbookUrl: URL): string {
  const outage = `${Math.ceil(Math.max(NO_QUORUM_MS, plannedOutageMs) / 60_000)}m`;
  const text = read("templates/monitoring/rules.yml").replaceAll("$cluster", name).replace("$outage", outage);
  const document = parseDocument(text, { version: "1.1" });

  const alerts = document.getIn(["groups", 0, "rules"]) as YAMLSeq<YAMLMap<string, string>>;
  const nameOf = (alert: YAMLMap): string => String(alert.get("alert"));
  alerts.items = alerts.items.filter((alert) => hasHourlyBackups || !nameOf(alert).startsWith("EtcdBackup"));

  // Annotations are templates, in which braces are code.
  const page = runbookUrl.href.replace(/#.*/, "").replaceAll(/[{}]/g, encodeURIComponent);
  for (const alert of alerts.items) {
    alert.setIn(["labels", "cluster"], name);
    alert.setIn(["annotations", "runbook_url"], `${page}#${nameOf(alert).toLowerCase()}`);
  }
  return document.toString({ lineWidth: 0 });
}
