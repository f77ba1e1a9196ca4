import { once } from "node:events";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { defaultEtcd } from "../support/etcd";
import { MemberProxy } from "../verification/support/member-proxy";
import { DiscoveryFixture, recordReports, names, SOON, words } from "./support/discovery-fixture";

let fixture: DiscoveryFixture;
beforeAll(async () => {
  fixture = await DiscoveryFixture.start(await defaultEtcd());
});
afterEach(() => fixture.closeRegistries());
afterAll(() => fixture?.stop());

test("discovery: stays fresh while members respond slowly", async () => {
  const { endpoints } = fixture.cluster;
  const proxies = await Promise.all(endpoints.map((endpoint) => MemberProxy.to(endpoint, { delayMs: 250 })));
  onTestFinished(async () => {
    await Promise.all(proxies.map((proxy) => proxy.stop()));
  });
  // A long timeout, so that a busy machine does not make it stale.
  const registry = fixture.registry({
    connectTo: (endpoint) => proxies[endpoints.indexOf(endpoint)]?.address,
    timing: { callTimeoutMs: 10_000 },
  });
  const discovery = registry.discover(fixture.service());
  const stale = vi.fn();
  discovery.on("stale", stale);
  await discovery.ready({ timeoutMs: 20_000 });
  // The list is the first confirmation; checks provide the later ones.
  const listedAt = discovery.snapshot.confirmedAt ?? 0;
  await expect.poll(() => (discovery.snapshot.confirmedAt ?? 0) - listedAt, SOON).toBeGreaterThan(2000);
  expect(stale).not.toHaveBeenCalled();
});

test("discovery: is stale immediately after the event loop was blocked for too long", async () => {
  const timing = { checkEveryMs: 100, callTimeoutMs: 300 };
  const discovery = fixture.registry({ timing }).discover(fixture.service());
  await discovery.ready();
  await expect.poll(() => discovery.snapshot.isStale, SOON).toBe(false);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600);
  expect(discovery.snapshot.isStale).toBe(true);
  await expect.poll(() => discovery.snapshot.isStale, SOON).toBe(false);
});

test("discovery: keeps its instances while the cluster is down, and reports changes after data loss", async () => {
  const service = fixture.service();
  const put = (name: string): Promise<string> =>
    fixture.cluster.etcdctl(["put", `/micro/${service}/${name}`, `{"endpoint":"http://${name}"}`]);
  // A new cluster is recognized by its lower revision, so this one needs more writes than the new one will have.
  for (const name of ["kept", "removed", "removed", "removed", "removed", "removed"]) await put(name);
  const discovery = fixture.registry().discover(service);
  const reported = recordReports(discovery);
  await discovery.ready();
  const { members } = fixture.cluster;
  await Promise.all(members.map((member) => member.kill()));
  await once(discovery, "stale", { signal: AbortSignal.timeout(20_000) });
  expect(names(discovery)).toEqual([`${service}/kept`, `${service}/removed`]);
  await Promise.all(members.map((member) => member.wipe()));
  for (const member of members) member.start();
  await Promise.all(members.map((member) => member.ready()));
  for (const name of ["added", "kept"]) await put(name);
  await expect.poll(() => names(discovery), SOON).toEqual([`${service}/added`, `${service}/kept`]);
  await expect.poll(() => discovery.snapshot.isStale, SOON).toBe(false);
  // The result of all changes must be the current list, whenever the discovery listed the entries.
  const present = new Set<string>();
  for (const change of reported.changes) {
    expect(present.has(change.instance.instance), words(change)).toBe(change.type !== "added");
    if (change.type === "removed") present.delete(change.instance.instance);
    else present.add(change.instance.instance);
  }
  expect([...present].sort()).toEqual(["added", "kept"]);
});
