/** The files of `verify --report`, which a monitoring system reads without seeing the exit code. */
import { X509Certificate } from "node:crypto";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { CliProject } from "../support/cli";
import { cli, inEmptyFolder, writeState } from "../support/in-process";
import { SLOW_MS } from "../support/timeouts";

const DAY_SECONDS = 86_400;
const REPORT = ["--report", "prometheus=etcd.prom"];
const HEALTHY = 'cdktf_etcd_verify_healthy{cluster="demo"} 1\n';

/** The values by series, without the prefix. */
function samplesIn(file: string): Record<string, number> {
  const samples = [...readFileSync(file, "utf8").matchAll(/^cdktf_etcd_verify_(.*) (\S+)$/gm)];
  const values = Object.fromEntries(samples.map(([, series, value]) => [series!, Number(value)]));
  expect(Object.keys(values), "duplicate series").toHaveLength(samples.length);
  return values;
}

test(
  "verify --report prometheus: has the served certificates and the latest backup, and reports a stopped cluster",
  async () => {
    const project = await CliProject.create({ name: "demo", members: 1 });
    const run = async (line: string): Promise<void> => {
      const { code, output } = await project.shell(`umask 077; exec $CLI ${line}`);
      expect(code, output).toBe(0);
    };
    const file = join(project.folder, "etcd.prom");
    const verify = `verify ${REPORT.join(" ")} --wait 60s`;
    const endOf = (name: string): number =>
      Date.parse(
        new X509Certificate(readFileSync(join(project.folder, `pki/demo.local/${name}.crt`))).validTo,
      ) / 1000;
    await run("up");
    await run("pki issue --client shop");
    await run("backup take --call-timeout 60s");
    await run(verify);
    const samples = samplesIn(file);
    const certificates = [
      ["server", "etcd-0", "members/etcd-0/server", 30],
      ["peer", "etcd-0", "members/etcd-0/peer", 30],
      ["client", "operator", "clients/operator", 30],
      ["client", "shop", "clients/shop", 30],
      ["client CA", "demo", "client-ca", 180],
      ["peer CA", "demo", "peer-ca", 180],
    ] as const;
    expect(Object.fromEntries(Object.entries(samples).filter(([name]) => name.startsWith("cert")))).toEqual(
      Object.fromEntries(
        certificates.flatMap(([purpose, owner, name, days]) => {
          const labels = `{cluster="demo",purpose="${purpose}",owner="${owner}"}`;
          return [
            [`certificate_expiry_timestamp_seconds${labels}`, endOf(name)],
            [`certificate_renewal_timestamp_seconds${labels}`, endOf(name) - days * DAY_SECONDS],
          ];
        }),
      ),
    );
    expect(samples['healthy{cluster="demo"}']).toBe(1);
    expect(Date.now() / 1000 - samples['latest_backup_timestamp_seconds{cluster="demo"}']!).toBeLessThan(300);
    expect(statSync(file).mode & 0o777, "node_exporter has its own user").toBe(0o644);

    await run("down");
    expect((await project.run(["verify", ...REPORT])).code).not.toBe(EXIT.ok);
    expect(samplesIn(file)).toMatchObject({ 'healthy{cluster="demo"}': 0 });
  },
  SLOW_MS,
);

function deploy(outputs: object = {}): void {
  const member = { name: "a", endpoint: "http://127.0.0.1:1", peerUrl: "http://127.0.0.1:2", address: "" };
  const cluster = { schemaVersion: 2, name: "demo", target: "local", members: [member], learners: [] };
  writeState("local", { ...cluster, ...outputs });
}

test.each<[string, () => void, string[], string]>([
  ["a cluster that is not deployed", () => rmSync("etcd.prom"), [], "is not deployed"],
  [
    "missing credentials",
    () => deploy({ tls: { caFile: "a", certFile: "b", keyFile: "c" } }),
    [],
    "not exist",
  ],
  ["an invalid definition", () => writeFileSync("cluster.yaml", "name: [\n"), [], "cluster.yaml"],
  ["a missing definition", () => rmSync("cluster.yaml"), [], "cannot read"],
  ["an invalid option", deploy, ["--wait", "soon"], "--wait"],
])("verify --report: replaces all files after %s", async (_, arrange, options, reason) => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: local\n");
  writeFileSync("etcd.prom", HEALTHY);
  arrange();
  const others = ["json", "table"].flatMap((format) => ["--report", `${format}=${format}`]);
  const { code, stdout } = await cli("verify", ...REPORT, ...others, "-o", "prometheus", ...options);
  expect(code).not.toBe(EXIT.ok);
  const samples = samplesIn("etcd.prom");
  expect(samples['healthy{cluster="demo"}']).toBe(0);
  expect(Date.now() / 1000 - samples['last_run_timestamp_seconds{cluster="demo"}']!).toBeLessThan(60);
  expect(stdout).toBe(readFileSync("etcd.prom", "utf8"));
  expect(JSON.parse(readFileSync("json", "utf8"))).toMatchObject({
    verdict: "unhealthy",
    checks: [{ id: "run", results: [{ reason: expect.stringContaining(reason) }] }],
  });
  expect(readFileSync("table", "utf8")).toContain("is unhealthy");
});

test("verify --report: reports a run that a timer has ended, without a name for --endpoints", async () => {
  const project = await CliProject.create();
  const verify = project.start(["verify", "--endpoints", "http://127.0.0.1:1", "--wait", "10m", ...REPORT]);
  await expect.poll(() => verify.output(), { timeout: 60_000 }).toContain("connection refused");
  process.kill(-verify.child.pid!, "SIGTERM");
  expect((await verify.result).code).toBe(EXIT.interrupted);
  expect(samplesIn(join(project.folder, "etcd.prom"))).toMatchObject({ healthy: 0 });
});
