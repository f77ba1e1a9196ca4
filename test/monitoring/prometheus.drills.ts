import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { parse, stringify } from "yaml";
import { promtool } from "../support/prometheus";
import { WatchedCluster } from "./watched-cluster";

const WAIT = { timeout: 60_000, interval: 250 };

interface Dashboard {
  readonly templating: { readonly list: readonly { readonly query: string }[] };
  readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
}

test("monitoring: Prometheus gets the data of the dashboard, for two clusters", async () => {
  const cluster = await WatchedCluster.create();
  const { project, prometheus } = cluster;
  // The second cluster has the same members under a different name.
  const definition = parse(readFileSync(join(project.folder, "cluster.yaml"), "utf8")) as object;
  writeFileSync(join(project.folder, "other.yaml"), stringify({ ...definition, name: "other" }));
  await cluster.run(`monitoring --cluster other.yaml --node-exporter ${prometheus.nodeExporter}`);
  const other = `--endpoints ${project.endpoints().join()} --name other`;
  const files = [cluster.configuration(), cluster.configuration("other")];
  const checked = await promtool(["check", "config", "--lint=all", "--lint-fatal", ...files], "/");
  expect(checked.code, checked.output).toBe(0);

  await Promise.all([prometheus.start(files), cluster.run("backup take")]);
  const tls =
    "--cacert pki/e2e.local/client-ca.crt --cert pki/e2e.local/clients/operator.crt --key pki/e2e.local/clients/operator.key";
  const report = `prometheus=${prometheus.textfile("other")}`;
  await Promise.all([cluster.verify(), project.run(`verify ${other} ${tls} --report ${report}`.split(" "))]);

  const valuesOf = async (label: string, expression: string): Promise<unknown[]> =>
    (await prometheus.query(expression)).map(({ labels }) => labels[label]).sort();
  await vi.waitFor(async () => {
    expect(await valuesOf("cluster", "cdktf_etcd_verify_healthy")).toEqual(["e2e", "other"]);
    expect(await valuesOf("member", 'up{cluster="e2e"} == 1')).toEqual(["etcd-0", "etcd-1", "etcd-2"]);
    expect(await prometheus.query('up{cluster="other"} == 1')).toHaveLength(3);
  }, WAIT);
  expect(await prometheus.firing()).toEqual([]);

  const { panels, templating } = JSON.parse(
    readFileSync(join(project.folder, "monitoring", "etcd-dashboard.json"), "utf8"),
  ) as Dashboard;
  const [, metric = "", label = ""] = /^label_values\((.+), (\w+)\)$/.exec(templating.list[1]!.query) ?? [];
  expect(new Set(await valuesOf(label, metric))).toEqual(new Set(["e2e", "other"]));
  // Without a write between two scrapes, the disk has no latency.
  await cluster.run("etcdctl put a b");
  for (const { expr } of panels.flatMap(({ targets }) => targets)) {
    const query = expr.replaceAll("$cluster", "e2e").replaceAll("$__rate_interval", "5m");
    await vi.waitFor(async () => {
      const values = (await prometheus.query(query)).map(({ value }) => value);
      expect(values.filter(Number.isFinite), query).not.toEqual([]);
    }, WAIT);
  }
});
