/** Each alert fires for its real fault, and ends with the fix in docs/runbook.md. */
import { readdirSync, statfsSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { debianTool } from "../support/debian-tools";
import { WriteLoad } from "../support/load/write-load";
import { Prometheus } from "../support/prometheus";
import { HANG_MS, WAIT } from "../support/timeouts";
import { WatchedCluster } from "./support/watched-cluster";

/** A minute becomes a second. */
const speedUp = 60;

function startLoad({ project }: WatchedCluster, members = 3): WriteLoad {
  const file = (name: string): string => join(project.folder, "pki", `${project.name}.local`, name);
  const load = new WriteLoad({
    endpoints: project.endpoints(members),
    tls: {
      caFile: file("client-ca.crt"),
      certFile: file("clients/operator.crt"),
      keyFile: file("clients/operator.key"),
    },
  });
  onTestFinished(() => load.stop());
  return load;
}

/** Waits until exactly one member is the leader, and it is not this one. */
function leaderOf({ prometheus }: WatchedCluster, other?: string): Promise<string> {
  return vi.waitFor(async () => {
    const leaders = (await prometheus.query("etcd_server_is_leader == 1")).map(
      ({ labels }) => labels["member"]!,
    );
    expect(leaders).toHaveLength(1);
    expect(leaders).not.toContain(other);
    return leaders[0]!;
  }, WAIT);
}

/** Writes values of 100 kB to one key, until etcd refuses them. */
async function overwrite({ project }: WatchedCluster, times: number): Promise<void> {
  for (let round = 0; round < times; round += 1)
    if ((await project.etcdctl(["put", "filler", "x".repeat(100_000)])).output.includes("space exceeded"))
      return;
}

/** With shortened delays, EtcdSlowDisk fires if another drill stalls the shared disk once. */
function keepDataInMemory(): void {
  const { bavail, bsize } = statfsSync("/dev/shm");
  if (bavail * bsize < 2 * 2 ** 30) return;
  vi.stubEnv("TMPDIR", "/dev/shm");
  onTestFinished(() => void vi.unstubAllEnvs());
}

describe("alerts", { timeout: HANG_MS }, () => {
  test.for([1, 3, 5])(
    "none fires for a roll and a defragmentation under load (members: %i)",
    async (members) => {
      keepDataInMemory();
      const cluster = await WatchedCluster.create({ members });
      // The first one counts all elections and restarts, the second one reacts to short events.
      await cluster.watch({ speedUp: 15, keepRanges: true });
      const second = await Prometheus.create();
      onTestFinished(() => second.dispose());
      await second.start([cluster.configuration()], { speedUp: 15 });
      const load = startLoad(cluster, members);
      await load.acknowledgedAfter(Date.now());

      await cluster.run("roll --all");
      await overwrite(cluster, 30);
      const revision = load.acknowledged.at(-1)!.revision;
      await cluster.run(`etcdctl compact --physical ${revision}`);
      expect((await cluster.run("defrag")).match(/→/g)).toHaveLength(members);

      await load.acknowledgedAfter(Date.now());
      for (const prometheus of [cluster.prometheus, second]) {
        // An alert that is still pending could fire later.
        await vi.waitFor(async () => expect(await prometheus.query("ALERTS")).toEqual([]), WAIT);
        expect(await prometheus.everFired()).toEqual([]);
      }
    },
  );

  test("EtcdMemberDown and EtcdNoQuorum: one member is killed, then a second one", async () => {
    const cluster = await WatchedCluster.create();
    const { project, prometheus } = cluster;
    await cluster.watch({ speedUp });
    await project.signal("etcd-1", "SIGKILL");
    expect(await prometheus.untilFiring("EtcdMemberDown")).toMatchObject([
      { cluster: "e2e", member: "etcd-1" },
    ]);
    expect(await prometheus.firing()).not.toContainEqual(
      expect.objectContaining({ alertname: "EtcdNoQuorum" }),
    );
    await project.signal("etcd-2", "SIGKILL");
    await prometheus.untilFiring("EtcdNoQuorum");
    await cluster.run("up");
    await prometheus.untilResolved("EtcdNoQuorum");
    await prometheus.untilResolved("EtcdMemberDown");
  });

  test("EtcdFrequentElections and EtcdFrequentRestarts: leaders hang, and a member crashes", async () => {
    const cluster = await WatchedCluster.create();
    const { project, prometheus, metricsPort } = cluster;
    await cluster.watch({ speedUp, keepRanges: true });
    for (let round = 0; round < 5; round += 1) {
      const leader = await leaderOf(cluster);
      await project.signal(leader, "SIGSTOP");
      await leaderOf(cluster, leader);
      await project.signal(leader, "SIGCONT");
      // If it won the next election before a scrape, its metric would not change.
      const asFollower = `etcd_server_is_leader{member="${leader}"} == 0`;
      await expect.poll(() => prometheus.query(asFollower), WAIT).toHaveLength(1);
    }
    await prometheus.untilFiring("EtcdFrequentElections");
    await project.define({
      etcd: { metricsPort, settings: { heartbeatInterval: "500ms", electionTimeout: "5s" } },
    });
    await cluster.run("up");

    for (let round = 0; round < 5; round += 1) {
      await project.signal("etcd-1", "SIGKILL");
      await cluster.run("up");
    }
    expect(await prometheus.untilFiring("EtcdFrequentRestarts")).toMatchObject([{ member: "etcd-1" }]);
  });

  test("EtcdDatabaseNearlyFull and EtcdAlarmActive: the history fills the quota", async () => {
    const cluster = await WatchedCluster.create({ etcd: { settings: { quotaBackendBytes: "4MiB" } } });
    const { project, prometheus } = cluster;
    await cluster.watch({ speedUp });
    await overwrite(cluster, 100);
    await prometheus.untilFiring("EtcdAlarmActive");
    await prometheus.untilFiring("EtcdDatabaseNearlyFull");
    const { output } = await project.run(["verify"]);
    await cluster.run(/etcdctl compact [^`]+/.exec(output)?.[0] ?? output);
    await cluster.run("defrag");
    await cluster.run("etcdctl alarm disarm");
    await prometheus.untilResolved("EtcdAlarmActive");
    await prometheus.untilResolved("EtcdDatabaseNearlyFull");
  });

  test("EtcdSlowDisk: each fdatasync of a member takes 700 ms", async () => {
    const cluster = await WatchedCluster.create();
    const { project, prometheus } = cluster;
    await cluster.watch({ speedUp: 30 });
    startLoad(cluster);
    const member = (await leaderOf(cluster)) === "etcd-0" ? "etcd-1" : "etcd-0";
    const { command, env } = await debianTool("strace");
    const delay = ["-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_exit=700000"];
    const strace = project.startProgram([...command, "-f", ...delay, "-p", String(project.pid(member))], {
      env,
    });
    expect(await prometheus.untilFiring("EtcdSlowDisk")).toContainEqual(expect.objectContaining({ member }));
    strace.child.kill();
    await prometheus.untilResolved("EtcdSlowDisk");
  });

  test("EtcdSlowDisk: a member's log stalls a few times, and verify shows the count", async () => {
    const cluster = await WatchedCluster.create();
    const { project, prometheus } = cluster;
    // The stalls end too soon for the percentile to fire the alert.
    await cluster.watch({ speedUp: 15 });
    startLoad(cluster);
    const member = (await leaderOf(cluster)) === "etcd-0" ? "etcd-1" : "etcd-0";
    const { command, env } = await debianTool("strace");
    const delay = ["-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_exit=1200000"];
    const strace = project.startProgram([...command, "-f", ...delay, "-p", String(project.pid(member))], {
      env,
    });
    const buckets = `etcd_disk_wal_fsync_duration_seconds_bucket{member="${member}", le=~"1.024|.Inf"}`;
    await expect.poll(() => prometheus.query(`max(${buckets}) - min(${buckets}) >= 4`), WAIT).toHaveLength(1);
    strace.child.kill();

    expect(await prometheus.untilFiring("EtcdSlowDisk")).toContainEqual(expect.objectContaining({ member }));
    const report = (await cluster.run("verify --checks disk-latency --verbose")).replaceAll(/\s+/g, " ");
    expect(report).toMatch(new RegExp(`${member}( \\S+)?: WAL fsync [^)]*, [1-9]\\d* above 1 s`));
  });

  test("EtcdCertificateNotRenewed: fires before the certificates expire", async () => {
    const cluster = await WatchedCluster.create({ tls: { lifetime: "3m" } });
    const { prometheus } = cluster;
    await cluster.watch({ speedUp });
    await prometheus.untilFiring("EtcdCertificateNotRenewed", 180_000);
    const [left] = await prometheus.query(
      "min(cdktf_etcd_verify_certificate_expiry_timestamp_seconds) - time()",
    );
    // They are due 60 s before they expire, and the alert fires after half of that time.
    expect(left?.value).toBeGreaterThan(10);
    expect(left?.value).toBeLessThanOrEqual(30);
    await cluster.run("maintain");
    await prometheus.untilResolved("EtcdCertificateNotRenewed");
  });

  test("EtcdBackupMissing, EtcdBackupTooOld and EtcdChecksFailing: no backup, an old one, a damaged one", async () => {
    const cluster = await WatchedCluster.create({ members: 1 });
    const { project, prometheus } = cluster;
    // Local clusters take no hourly backups, so these are the rules of a cluster on AWS with the same name.
    await project.write(
      "aws.yaml",
      "name: e2e\ntarget: aws\netcd: { metricsPort: 2381 }\naws: { region: eu-central-1 }",
    );
    await cluster.run("monitoring --cluster aws.yaml --to aws");
    await project.shell("cp aws/e2e.rules.yml monitoring");
    await cluster.watch({ speedUp });
    for (const alert of ["EtcdBackupMissing", "EtcdBackupTooOld"]) {
      await prometheus.untilFiring(alert);
      await cluster.run("backup take");
      await prometheus.untilResolved(alert);
    }

    const folder = `${project.stateDir}.backups`;
    for (const name of readdirSync(folder).filter((file) => file.endsWith(".gz")))
      truncateSync(join(folder, name), 100);
    await prometheus.untilFiring("EtcdChecksFailing");
    expect((await project.run(["verify"])).output).toContain("Run `cdktf-etcd backup take`");
    await cluster.run("backup take");
    await prometheus.untilResolved("EtcdChecksFailing");
  });

  test("EtcdScrapeJobMissing and EtcdChecksStopped: the job was not added, and the timer stops", async () => {
    const cluster = await WatchedCluster.create({ members: 1 });
    const { prometheus } = cluster;
    await cluster.watch({ speedUp, jobs: /^verify-/ });
    await prometheus.untilFiring("EtcdScrapeJobMissing");
    await cluster.stopTimer();
    await prometheus.untilFiring("EtcdChecksStopped");
    cluster.startTimer();
    await prometheus.untilResolved("EtcdChecksStopped");
  });
});
