import { once } from "node:events";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { defaultEtcd } from "../support/etcd";
import { GrpcProxy } from "../support/network/grpc-proxy";
import { DiscoveryFixture, recordReports, names, SOON, words } from "./support/discovery-fixture";
import { MemberProxy } from "./support/member-proxy";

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
    callTimeoutMs: 10_000,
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
  const discovery = fixture.registry({ callTimeoutMs: 500 }).discover(fixture.service());
  await discovery.ready();
  await expect.poll(() => discovery.snapshot.isStale, SOON).toBe(false);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1600);
  expect(discovery.snapshot.isStale).toBe(true);
  await expect.poll(() => discovery.snapshot.isStale, SOON).toBe(false);
});

test("discovery: leaves a watch that hangs while reads work, and is stale if all watches hang", async () => {
  const proxies = await Promise.all(fixture.cluster.endpoints.map((endpoint) => GrpcProxy.to(endpoint)));
  const service = fixture.service();
  const discovery = fixture
    .registry({ endpoints: proxies.map(({ endpoint }) => endpoint) })
    .discover(service);
  const reported = recordReports(discovery);
  const watched = (): GrpcProxy[] => proxies.filter(({ methods }) => methods.includes("Watch"));
  await expect.poll(() => watched().length, SOON).toBeGreaterThan(0);
  for (const proxy of watched()) proxy.muted = "Watch";
  await fixture.writer.put(service, "a");
  await fixture.writer.remove(service, "a");
  await expect.poll(() => reported.changes.map(words), SOON).toEqual(["added a", "removed a"]);

  for (const proxy of proxies) proxy.muted = "Watch";
  await fixture.writer.put(service, "b");
  await expect.poll(() => discovery.snapshot.isStale, SOON).toBe(true);
});

test("discovery: keeps a watch without events", async () => {
  const proxy = await GrpcProxy.to(fixture.cluster.endpoints[0]!);
  fixture.registry({ endpoints: [proxy.endpoint] }).discover(fixture.service());
  await expect.poll(() => proxy.methods.length, SOON).toBeGreaterThan(8);
  expect(proxy.methods.filter((method) => method === "Watch")).toHaveLength(1);
});

test("discovery: notices data loss even if the cluster has passed the old revision again", async () => {
  const single = await DiscoveryFixture.start(await defaultEtcd(), { size: 1 });
  onTestFinished(() => single.stop());
  const member = single.cluster.members[0]!;
  const proxy = await GrpcProxy.to(member.endpoint);
  await single.writer.put("s", "lost");
  const discovery = single.registry({ endpoints: [proxy.endpoint] }).discover("s");
  await discovery.ready();
  proxy.held = "Range";
  await member.kill();
  await member.wipe();
  await member.restart();
  for (const name of ["a", "b"])
    await single.cluster.etcdctl(["put", `/micro/s/${name}`, '{"endpoint":"x"}']);
  await proxy.release();
  await expect.poll(() => names(discovery), SOON).toEqual(["s/a", "s/b"]);
});

test("discovery: keeps its instances while the cluster is down, and reports changes after data loss", async () => {
  const service = fixture.service();
  const put = (name: string): Promise<string> =>
    fixture.cluster.etcdctl(["put", `/micro/${service}/${name}`, `{"endpoint":"http://${name}"}`]);
  // The new cluster will have fewer writes, so the revision goes back.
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
