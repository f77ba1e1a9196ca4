import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parse, stringify } from "yaml";
import { EXIT } from "../../lib/cli/exit-codes";
import { allChecks } from "../../lib/verification/checks";
import { renderPrometheus } from "../../lib/verification/printers/prometheus";
import { cli, inEmptyFolder } from "../support/in-process";
import { sampleReport } from "../support/sample-report";
import { alertsIn } from "./support/rules";

const etcd = { metricsPort: 2381 };
const aws = { region: "eu-central-1" };
const machines = [
  { name: "a", address: "10.0.0.1", clientAddress: "fd00::1" },
  { name: "no", address: "10.0.0.2", clientAddress: "fd00::2" },
  { name: "c", address: "10.0.0.3", clientAddress: "fd00::3" },
];

async function write(definition: object, ...options: string[]): Promise<string> {
  inEmptyFolder();
  writeFileSync("cluster.yaml", stringify({ name: "demo", target: "local", ...definition }));
  const { code, stdout, stderr } = await cli("monitoring", ...options);
  expect({ code, stderr }).toEqual({ code: EXIT.ok, stderr: "" });
  return stdout;
}

/** `MEMBER ADDRESS`, read as YAML 1.1 like Prometheus does. */
function targets(): string[] {
  const { scrape_configs } = parse(readFileSync("monitoring/demo.prometheus.yml", "utf8"), {
    version: "1.1",
  }) as {
    scrape_configs: { static_configs: { targets: string[]; labels: { member: string } }[] }[];
  };
  return scrape_configs[0]!.static_configs.map(({ targets, labels }) => `${labels.member} ${targets.join()}`);
}

const alerts = () => alertsIn("monitoring/demo.rules.yml");

test("monitoring: prints the files, and the command for the timer", async () => {
  expect(await write({ etcd, ssh: { user: "admin" }, members: machines, target: "ssh" }))
    .toMatchInlineSnapshot(`
    "wrote monitoring/demo.prometheus.yml: scrape configuration
    wrote monitoring/demo.rules.yml: alert rules
    wrote monitoring/etcd-dashboard.json: dashboard for Grafana
    wrote monitoring/etcd-runbook.md: what to do for each alert

    Prometheus must reach [fd00::1]:2381, [fd00::2]:2381, [fd00::3]:2381.
    Run this every 5 minutes on the machine of node_exporter (localhost:9100):
      cdktf-etcd verify --skip full-access,gateway-access,client-access,peer-access,same-data --report prometheus=/var/lib/prometheus/node-exporter/etcd-demo.prom
    "
  `);
  expect(targets()).toEqual(["a [fd00::1]:2381", "no [fd00::2]:2381", "c [fd00::3]:2381"]);
});

test.each([
  ["local", { etcd }, "etcd-1 127.0.0.1:2391", false],
  ["aws", { etcd, aws }, /^etcd-1 10\.[\d.]+:2381$/, true],
  ["aws", { etcd: { ...etcd, backup: false }, aws }, "etcd-1", false],
])(
  "monitoring, target %s: alerts on backups only if they are hourly (%j)",
  async (target, definition, member, isHourly) => {
    await write({ ...definition, target });
    expect(targets()[1]).toMatch(member);
    expect(alerts().filter(({ alert }) => alert.startsWith("EtcdBackup"))).toHaveLength(isHourly ? 2 : 0);
  },
);

test.each([
  [3, "3m"],
  [1, "10m"],
])("monitoring: with %i members on AWS, an outage must last %s", async (members, duration) => {
  await write({ etcd, aws, members, target: "aws" });
  expect(alerts().find(({ alert }) => alert === "EtcdNoQuorum")?.for).toBe(duration);
});

test("monitoring: each alert links to its section of the written runbook, which needs no other page", async () => {
  await write({ etcd, aws, target: "aws" });
  const runbook = readFileSync("monitoring/etcd-runbook.md", "utf8");
  const headings = [...runbook.matchAll(/^## (.*)$/gm)].map(([, heading]) => heading);
  expect(headings).toEqual(alerts().map(({ alert }) => alert));
  for (const { alert, annotations } of alerts()) {
    const url = new URL(annotations.runbook_url);
    expect(url.hash).toBe(`#${alert.toLowerCase()}`);
    expect(readFileSync(fileURLToPath(url), "utf8")).toBe(runbook);
  }
  expect(runbook).not.toMatch(/\]\([^#]/);
});

const READERS = [
  "templates/monitoring/rules.yml",
  "templates/monitoring/dashboard.json",
  "docs/runbook.md",
  "docs/monitoring.md",
]
  .map((file) => readFileSync(file, "utf8"))
  .join("\n");

test("monitoring: rules, panels and pages name only checks that exist", () => {
  const lists = [...READERS.matchAll(/(?:--checks |--skip |\bcheck[=!~]+\\?")([\w,|-]+)/g)];
  const named = lists.flatMap(([, ids = ""]) => ids.split(/[,|]/));
  expect(named).toContain("no-alarms");
  expect(allChecks.map(({ id }) => id)).toEqual(expect.arrayContaining(named));
});

test("monitoring: verify writes exactly the documented metrics, and all that rules and panels read", () => {
  const namesIn = (text: string): string[] => [...new Set(text.match(/cdktf_etcd_\w+/g))].sort();
  const now = new Date();
  const certificates = [{ purpose: "server", owner: "a", expiresAt: now, renewAt: now }] as const;
  const written = namesIn(renderPrometheus({ ...sampleReport, certificates, latestBackupAt: now }));
  expect(written).toEqual(namesIn(readFileSync("docs/checks.md", "utf8")));
  expect(written).toEqual(expect.arrayContaining(namesIn(READERS)));
});

test("monitoring --runbook-url: cannot add code to the templates of Prometheus", async () => {
  await write({ etcd }, "--runbook-url", 'https://example.com/a b?q={{ query "up" }}#old');
  expect(alerts()[0]?.annotations.runbook_url).toBe(
    "https://example.com/a%20b?q=%7B%7B%20query%20%22up%22%20%7D%7D#etcdmemberdown",
  );
});

test.each([
  ["", /no port for metrics\n.*set etcd.metricsPort to 2381 in the definition, run `cdktf-etcd up`/],
  ["--node-exporter a --runbook-url b", /--node-exporter must.*--runbook-url must/s],
])("monitoring %s: rejects the options", async (options, message) => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: local");
  const { code, stderr } = await cli("monitoring", ...options.split(" ").filter(Boolean));
  expect(stderr).toMatch(message);
  expect(code).toBe(EXIT.usage);
});

test("monitoring --to: reports a folder that cannot be created", async () => {
  await write({ etcd });
  const { code, stderr } = await cli("monitoring", "--to", "cluster.yaml/a");
  expect(stderr).toContain("cannot write to cluster.yaml/a");
  expect(code).toBe(EXIT.external);
});
