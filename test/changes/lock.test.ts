import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { ChangeLock } from "../../lib/changes/lock";
import { ClusterClient } from "../../lib/client";
import { defaultEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";

const KEY = "/cdktf-etcd/lock";

let cluster: RawCluster;
beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
});
afterAll(() => cluster.stop());

function newLock(onLine: (line: string) => void = () => undefined): ChangeLock {
  const client = ClusterClient.open({ endpoints: cluster.endpoints, callTimeoutMs: 20_000 });
  const lock = new ChangeLock({
    withClient: (use) => use(client),
    signal: new AbortController().signal,
    onLine,
  });
  onTestFinished(() => lock.release().then(() => client.close()));
  return lock;
}

test("lock: a run that has lost it stops, names the other one, and leaves its key", async () => {
  const first = newLock();
  await first.hold();
  const [, lease = ""] = (await cluster.etcdctl(["lease", "grant", "600"])).split(" ");
  const renew = (): Promise<string> => cluster.etcdctl(["put", KEY, "ada on laptop", `--lease=${lease}`]);
  await renew();
  let error: unknown;
  void first.hold().catch((thrown: unknown) => (error = thrown));
  while (error === undefined) await renew();
  expect(error).toMatchObject({ message: "the cluster is being changed by ada on laptop" });
  await first.release();
  expect(await cluster.etcdctl(["del", KEY])).toBe("1\n");
});

test("lock: is taken when the lease of a killed run ends, and is free after the release", async () => {
  const [, lease = ""] = (await cluster.etcdctl(["lease", "grant", "600"])).split(" ");
  await cluster.etcdctl(["put", KEY, "ada on laptop", `--lease=${lease}`]);
  const lock = newLock(() => void cluster.etcdctl(["lease", "revoke", lease]));
  await lock.hold();
  expect(await cluster.etcdctl(["get", KEY])).toContain(`(pid ${process.pid}, `);
  await lock.release();
  expect(await cluster.etcdctl(["get", KEY])).toBe("");
});
