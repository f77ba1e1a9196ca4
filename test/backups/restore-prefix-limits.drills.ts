/** `restore --prefix` at the cluster's limits: operations, bytes and quota. */
import { describe, expect, test } from "vitest";
import { estimateBytes } from "../../lib/backups/prefix-space";
import { getStatus } from "../../lib/client/member-status";
import { WAIT } from "../support/timeouts";
import { numbered, PrefixProject } from "./support/prefix-project";

const MiB = 2 ** 20;

/** Returns the size of the database without its free pages. A snapshot makes etcd commit its last writes. */
async function usedBytes({ project, client }: PrefixProject): Promise<number> {
  await project.etcdctl("snapshot save copy.db");
  return (await getStatus(client.all[0]!)).dbSizeInUseBytes!;
}

describe("requests", () => {
  test.each([{ maxTxnOps: 1 }, { maxTxnOps: 2 }, { maxTxnOps: 5 }, { maxRequestBytes: "16KiB" }])(
    "restore --prefix: respects %o, even if the definition no longer has it",
    async (settings) => {
      const cluster = await PrefixProject.start({ etcd: { settings } });
      const keys = { ...numbered("/shop/small/", 200, 200), ...numbered("/shop/wide/", 5, 16_000) };
      await cluster.lose("/shop/", keys, 1);
      await cluster.put(numbered("/shop/small/", 20), { batchKeys: 1 });
      await cluster.project.cli.define({ members: 1 });

      expect(await cluster.restore("--prefix /shop/ --overwrite --yes")).toContain(
        "created 185 keys, and replaced 20 values",
      );
      expect(await cluster.read("/shop/")).toEqual(keys);
    },
  );

  test("restore --prefix: names the keys that are too large, writes the others, and fails until the limit is raised", async () => {
    const cluster = await PrefixProject.start({ etcd: { settings: { maxRequestBytes: "4MiB" } } });
    const { project } = cluster;
    const fitting = { "/shop/fits": "x".repeat(1.5 * MiB - 200), "/shop/small": "x" };
    const large = { "/shop/large": "x".repeat(1.5 * MiB), "/shop/larger": "x".repeat(3 * MiB) };
    await cluster.lose("/shop/", { ...fitting, ...large }, 1);
    await project.cli.define({ members: 1 });
    await project.run("up --yes");

    const names = "too large for a request to this cluster: /shop/large (1.6 MB) and /shop/larger (3.1 MB)";
    expect(await cluster.refuses("--prefix /shop/ --dry-run", 4)).toContain(names);
    const output = await cluster.restore("--prefix /shop/ --yes", 4);
    expect(output).toContain(`warning: ${names}`);
    expect(output).not.toContain("nothing was changed");
    expect(Object.keys(await cluster.read("/shop/"))).toEqual(Object.keys(fitting));
    expect(await cluster.refuses("--prefix /shop/", 4)).toContain(names);

    const [, maxRequestBytes] =
      /set etcd.settings.maxRequestBytes to (\S+)/.exec(output) ?? expect.fail(output);
    await project.cli.define({ members: 1, etcd: { settings: { maxRequestBytes } } });
    await project.run("up --yes");
    expect(await cluster.follow("to continue", output)).toContain("created 2 keys");
  });

  test("restore --prefix: compares small values with large present ones", async () => {
    const cluster = await PrefixProject.start();
    await cluster.lose("/shop/", numbered("/shop/", 60));
    await cluster.put(numbered("/shop/", 40, MiB), { batchKeys: 1 });
    const { planned } = await cluster.restorePrefix({ prefix: "/shop/", dryRun: true });
    expect(planned).toEqual({ missing: 20, different: 40, equal: 0, leased: 0 });
  });
});

describe("quota", () => {
  const etcd = { settings: { quotaBackendBytes: "16MiB" } };
  /** These take about half of the quota. */
  const keys = numbered("/shop/", 2000, 2100);

  test.each([
    [20_000, 10],
    [4000, 1000],
    [2000, 1300],
    [2000, 2100],
    [1000, 4200],
    [20, 500_000],
  ])("estimateBytes: is close to what etcd needs for %d values of %d bytes", async (count, valueBytes) => {
    const cluster = await PrefixProject.start();
    const written = numbered("/shop/", count, valueBytes);
    await cluster.lose("/shop/", written, valueBytes > 10_000 ? 1 : 100);
    const beforeBytes = await usedBytes(cluster);
    await cluster.restorePrefix({ prefix: "/shop/" });

    const stored = Object.keys(written).map((key) => ({
      key: Buffer.from(key),
      hasLease: false,
      valueStart: 0,
      valueBytes,
    }));
    const ratio = estimateBytes(stored) / ((await usedBytes(cluster)) - beforeBytes);
    console.log(`${valueBytes} bytes: the estimate is ${ratio.toFixed(2)} times the growth`);
    expect(ratio).toBeGreaterThan(0.95);
    expect(ratio).toBeLessThan(1.25);
  });

  test.each(["quota", "compaction"])(
    "restore --prefix: refuses to fill the database, until the advised %s",
    async (remedy) => {
      const cluster = await PrefixProject.start({ etcd });
      const { project } = cluster;
      await cluster.lose("/shop/", keys);
      // Only the quota of the running member counts.
      await project.cli.define({ members: 1 });

      const refusal = await cluster.refuses("--prefix /shop/", 4);
      expect(refusal).toMatch(/over 90% of its quota of 17 MB[^]*nothing was changed/);
      if (remedy === "quota") {
        const [, quotaBackendBytes] = /quotaBackendBytes to (\S+)/.exec(refusal) ?? expect.fail(refusal);
        await project.cli.define({ members: 1, etcd: { settings: { quotaBackendBytes } } });
        await project.run("up --yes");
      } else {
        await project.run((/`cdktf-etcd (etcdctl compact.*)`/.exec(refusal) ?? expect.fail(refusal))[1]!);
      }
      expect(await cluster.restore("--prefix /shop/ --yes")).toContain("created 2,000 keys");
    },
  );

  test("restore --prefix: stops below the quota if a client fills the database after the plan", async () => {
    const cluster = await PrefixProject.start({ etcd: { settings: { quotaBackendBytes: "24MiB" } } });
    await cluster.lose("/shop/", keys);

    const ask = (): Promise<void> => cluster.put(numbered("/other/", 2500, 2100));
    await expect(cluster.restorePrefix({ prefix: "/shop/" }, { ask })).rejects.toMatchObject({
      message: expect.stringContaining("over 90% of its quota") as string,
      remedy: expect.stringContaining("to continue it, run") as string,
    });
    await cluster.put({ "/other/last": "accepted" });
    expect((await getStatus(cluster.client.all[0]!)).alarms).toEqual([]);
  });

  test("restore --prefix: writes nothing during the alarm NOSPACE, even if it is raised after the plan", async () => {
    const cluster = await PrefixProject.start();
    await cluster.lose("/shop/", numbered("/shop/", 10));
    const member = cluster.client.all[0]!;

    const ask = async (): Promise<void> => {
      const memberID = BigInt(`0x${(await getStatus(member)).memberId}`).toString();
      await member.call(({ maintenance }, call) =>
        maintenance.alarm({ action: "Activate", alarm: "Nospace", memberID }, call),
      );
      await expect.poll(async () => (await getStatus(member)).alarms, WAIT).toHaveLength(1);
    };
    await expect(cluster.restorePrefix({ prefix: "/shop/" }, { ask })).rejects.toThrow("NOSPACE");
    expect(await cluster.refuses("--prefix /shop/", 4)).toContain("the alarm NOSPACE is active");
    expect(await cluster.read("/shop/")).toEqual({});
  });
});
