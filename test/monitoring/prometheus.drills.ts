import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { parse, stringify } from "yaml";
import { inEmptyFolder } from "../support/in-process";
import { isRoot, sh } from "../support/private-machine";
import { Prometheus, promtool } from "../support/prometheus";
import { panelsIn, queryFor } from "./support/panels";
import { WatchedCluster } from "./support/watched-cluster";

const WAIT = { timeout: 60_000, interval: 250 };

interface Dashboard {
  readonly templating: { readonly list: readonly { readonly query: string }[] };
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

  const dashboard = readFileSync(join(project.folder, "monitoring", "etcd-dashboard.json"), "utf8");
  const { templating } = JSON.parse(dashboard) as Dashboard;
  const [, metric = "", label = ""] = /^label_values\((.+), (\w+)\)$/.exec(templating.list[1]!.query) ?? [];
  expect(new Set(await valuesOf(label, metric))).toEqual(new Set(["e2e", "other"]));
  // Without a write between two scrapes, the disk has no latency.
  await cluster.run("etcdctl put a b");
  const legends: string[] = [];
  for (const { expr, legendFormat = "" } of panelsIn(dashboard).flatMap(({ targets }) => targets)) {
    await vi.waitFor(async () => {
      const series = (await prometheus.query(queryFor("e2e", expr))).filter(({ value }) =>
        Number.isFinite(value),
      );
      expect(series, expr).not.toEqual([]);
      for (const { labels } of series)
        legends.push(legendFormat.replaceAll(/\{\{(\w+)\}\}/g, (text, name: string) => labels[name] ?? text));
    }, WAIT);
  }
  expect(legends).toContain("3 of 3");
  expect(legends.join()).toMatch(/etcd-\d to etcd-\d/);
  expect(legends.join()).not.toContain("{{");
});

test.skipIf(!isRoot)(
  "docs/monitoring.md: the rule for node_exporter fires while a disk is nearly full",
  async () => {
    const [, rules = ""] = /```yaml\n(groups:.*?)```/s.exec(readFileSync("docs/monitoring.md", "utf8")) ?? [];
    const disk = join(inEmptyFolder(), "disk");
    mkdirSync(disk);
    await sh(`mount -t tmpfs -o size=10m tmpfs '${disk}'`);
    onTestFinished(async () => {
      await sh(`umount --lazy '${disk}'`);
    });
    const prometheus = await Prometheus.create();
    onTestFinished(() => prometheus.dispose());
    // `start` waits for a job of verify.
    const jobs = ["etcd-machines", "verify-demo"].map((job_name) => ({
      job_name,
      params: { "collect[]": ["filesystem"] },
      static_configs: [{ targets: [prometheus.nodeExporter] }],
    }));
    writeFileSync("disks.yml", rules);
    writeFileSync("prometheus.yml", stringify({ rule_files: ["disks.yml"], scrape_configs: jobs }));
    await prometheus.start(["prometheus.yml"], { speedUp: 300 });

    const firing = async () => (await prometheus.firing()).filter(({ mountpoint }) => mountpoint === disk);
    writeFileSync(join(disk, "log"), Buffer.alloc(9 * 2 ** 20));
    await expect.poll(firing, WAIT).toMatchObject([{ alertname: "EtcdDiskNearlyFull" }]);
    rmSync(join(disk, "log"));
    await expect.poll(firing, WAIT).toEqual([]);
  },
);
