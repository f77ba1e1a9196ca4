import { expect, onTestFinished, test } from "vitest";
import { status, verify } from "../../lib/verification";
import { etcdBinaries } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";
import { failures } from "./support/reports";

const RETRY = { timeout: 60_000, interval: 200 };

test.each([
  { from: "3.6", to: "3.5" },
  { from: "3.7", to: "3.6" },
])("verify: reports a downgrade from $from to $to until its advice cancels it", async ({ from, to }) => {
  const binaries = (await etcdBinaries()).find(({ release }) => release.startsWith(from))!;
  const cluster = await RawCluster.start({ binaries, size: 1 });
  onTestFinished(() => cluster.stop());
  const { endpoints } = cluster;
  const findings = async () =>
    failures(await verify({ endpoints, checks: ["known-releases"] }), "known-releases");
  const storageVersion = async () => (await status({ endpoints }))[0]?.status?.storageVersion;
  await expect.poll(storageVersion, RETRY).toBe(`${from}.0`);
  expect(await findings()).toEqual([]);

  await cluster.etcdctl(["downgrade", "enable", to]);
  await expect.poll(storageVersion, RETRY).toBe(`${to}.0`);
  const [finding] = await findings();
  expect(finding?.reason).toContain(`a downgrade to etcd ${to} is not finished`);

  await cluster.etcdctl(/`cdktf-etcd etcdctl (.*)`/.exec(finding!.remedy!)![1]!.split(" "));
  expect(await findings()).toEqual([]);
});
