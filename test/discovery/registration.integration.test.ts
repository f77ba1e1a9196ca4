import { getEventListeners } from "node:events";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { type RegisterOptions, type Registration } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
import { GrpcProxy } from "../support/network/grpc-proxy";
import { DiscoveryFixture, SOON, statesOf } from "./support/discovery-fixture";

let fixture: DiscoveryFixture;
beforeAll(async () => {
  fixture = await DiscoveryFixture.start(await defaultEtcd());
});
afterEach(() => fixture.closeRegistries());
afterAll(() => fixture?.stop());

/** Uses a new registry, like a separate process. */
function register(options: Partial<RegisterOptions> = {}): { registration: Registration; states: string[] } {
  const endpoint = "10.0.3.7:8080";
  const registration = fixture.registry().register({ service: fixture.service(), endpoint, ...options });
  return { registration, states: statesOf(registration) };
}

/** Lease ID in the format of etcdctl. */
const hexOf = (leaseId: string): string => BigInt(leaseId).toString(16);
const leases = (): Promise<string> => fixture.cluster.etcdctl(["lease", "list"]);
const valueOf = async ({ key }: Registration) => (await fixture.entry(key))?.value;

/** Waits until it is registered, and returns its entry. */
async function listed(registration: Registration): Promise<{ leaseId: string }> {
  await registration.ready();
  return (await fixture.entry(registration.key))!;
}

/** Starts a registration, and waits until a proxy holds its first request of this method. */
async function registerUntil(method: string): Promise<{ registration: Registration; proxy: GrpcProxy }> {
  const proxy = await GrpcProxy.to(fixture.cluster.endpoints[0]!);
  proxy.held = method;
  const registry = fixture.registry({ endpoints: [proxy.endpoint] });
  const registration = registry.register({ service: fixture.service(), endpoint: "old" });
  await expect.poll(() => proxy.waiting.length, SOON).toBeGreaterThan(0);
  return { registration, proxy };
}

test("registration: writes an entry with a lease, and deletes both when it is closed", async () => {
  const { registration, states } = register({ ttlSeconds: 30, metadata: { zone: "a" } });
  expect(registration.state).toBe("registering");
  const instance = await listed(registration);
  expect(registration.state).toBe("registered");
  expect(await fixture.entry(registration.key)).toEqual({
    value: '{"endpoint":"10.0.3.7:8080","metadata":{"zone":"a"}}',
    leaseId: instance.leaseId,
  });
  const lease = await fixture.cluster.etcdctl(["lease", "timetolive", hexOf(instance.leaseId)]);
  expect(lease).toContain("granted with TTL(30s)");

  expect(await registration.close()).toEqual({ isConfirmed: true });
  expect(await fixture.entry(registration.key)).toBeUndefined();
  expect(await leases()).not.toContain(hexOf(instance.leaseId));
  expect(states).toEqual(["registered", "withdrawn"]);
  await expect(registration.ready()).rejects.toThrow(/is closed/);
  await expect(registration.update({ endpoint: "b" })).rejects.toThrow(/is closed/);
});

test("registration: has its own lease, so close() does not affect others of its registry", async () => {
  const registry = fixture.registry();
  const options = { service: fixture.service(), endpoint: "x" };
  const [first, second] = [registry.register(options), registry.register(options)];
  const kept = await listed(second);
  expect((await listed(first)).leaseId).not.toBe(kept.leaseId);
  await first.close();
  expect(await fixture.entry(second.key)).toEqual(kept);
});

test("registration: replaces an earlier registration of the same name in the same registry", async () => {
  const registry = fixture.registry();
  const options = { service: fixture.service(), instance: "same", endpoint: "x" };
  const first = registry.register(options);
  await first.ready();
  const second = registry.register(options);
  await expect.poll(() => first.state, SOON).toBe("replaced");
  expect(second.state).toBe("registered");
  const closed = second.close();
  const third = registry.register({ ...options, endpoint: "y" });
  expect(await closed).toEqual({ isConfirmed: true });
  await third.ready();
  expect((await fixture.entry(third.key))?.value).toContain("y");
});

test.each(["LeaseGrant", "Txn"])(
  "registration: stays closed if a member applies its %s late",
  async (method) => {
    const { registration, proxy } = await registerUntil(method);
    expect(await registration.close()).toEqual({ isConfirmed: true });
    await proxy.release();
    expect(await valueOf(registration)).toBeUndefined();
    expect(registration.state).toBe("withdrawn");
  },
);

test("registration: keeps an update if a member applies an earlier write late", async () => {
  const { registration, proxy } = await registerUntil("Txn");
  proxy.held = undefined;
  await registration.update({ endpoint: "new" });
  await proxy.release();
  expect(await valueOf(registration)).toContain("new");
});

test("registration: is never written if closed immediately", async () => {
  const { registration } = register();
  const ready = registration.ready();
  const closed = registration.close();
  await expect(ready).rejects.toThrow(/is closed/);
  expect(await closed).toEqual({ isConfirmed: true });
  expect(await fixture.entry(registration.key)).toBeUndefined();
});

test("registration: takes over a crashed process's key, and gives it up when another process registers", async () => {
  const options = { service: fixture.service(), instance: "same", ttlSeconds: 5 };
  const key = `/micro/${options.service}/same`;
  await fixture.cluster.etcdctl(["put", key, "old"]);
  const { registration: first, states } = register(options);
  const { leaseId } = await listed(first);
  expect(await fixture.entry(key)).toMatchObject({ leaseId });

  const { registration: next } = register({ ...options, endpoint: "10.0.3.8:8080" });
  const instance = await listed(next);
  await expect.poll(() => states, SOON).toEqual(["registered", "replaced"]);
  await expect.poll(leases, SOON).not.toContain(hexOf(leaseId));
  await expect(first.update({ endpoint: "c" })).rejects.toThrow(/another process has registered/);
  await first.close();
  expect(await fixture.entry(key)).toMatchObject({ leaseId: instance.leaseId });
  expect(next.state).toBe("registered");
});

test("registration: is restored after its lease is revoked, its key deleted or its value changed", async () => {
  const { registration, states } = register({ ttlSeconds: 5 });
  await fixture.cluster.etcdctl(["lease", "revoke", hexOf((await listed(registration)).leaseId)]);
  await expect.poll(() => states.length, SOON).toBe(3);
  const second = await listed(registration);
  await fixture.cluster.etcdctl(["del", registration.key]);
  await expect.poll(() => states.length, SOON).toBe(5);
  expect(states).toEqual([
    "registered",
    "recovering: its lease had expired or was revoked",
    "registered",
    "recovering: its key was deleted",
    "registered",
  ]);
  expect(await fixture.entry(registration.key)).toMatchObject({ leaseId: second.leaseId });

  for (const flags of [["--ignore-lease"], []]) {
    await fixture.cluster.etcdctl(["put", ...flags, registration.key, "overwritten"]);
    await expect.poll(() => fixture.entry(registration.key), SOON).toEqual(second);
  }
});

test("registration: the last of several updates is written, and one that is too large has no effect", async () => {
  const { registration } = register({ metadata: { weight: 0 } });
  const updates = [1, 2, 3].map((weight) => registration.update({ metadata: { weight } }));
  await Promise.all(updates);
  await registration.update({ endpoint: "10.0.3.9:8080" });
  expect(await valueOf(registration)).toBe('{"endpoint":"10.0.3.9:8080","metadata":{"weight":3}}');
  await expect(registration.update({ endpoint: "" })).rejects.toMatchObject({ code: "ERR_USAGE" });
  const large = registration.update({ metadata: { text: "x".repeat(2_000_000) } });
  await expect(large).rejects.toMatchObject({ kind: "too-large" });
  await registration.update({ endpoint: "y" });
  expect(await valueOf(registration)).toBe('{"endpoint":"y","metadata":{"weight":3}}');
});

test("registration: ready() times out and removes its listeners", async () => {
  const { registration } = register();
  const reason = new Error("aborted");
  await expect(registration.ready({ signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
  const { signal } = new AbortController();
  await expect(registration.ready({ signal, timeoutMs: 0 })).rejects.toThrow(/not ready within 0 ms/);
  await expect.poll(() => getEventListeners(signal, "abort")).toEqual([]);
  await registration.ready({ signal });
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("registration: reports all invalid options", () => {
  const wrong = {
    service: "",
    endpoint: "",
    metadata: [] as unknown as Record<string, unknown>,
    ttlSeconds: 4,
    instance: "a/b",
  };
  for (const word of ["service", "endpoint", "metadata", "TTL", "instance"])
    expect(() => register(wrong)).toThrow(word);
});

test("registration: refuses addresses that clients cannot connect to", async () => {
  const { registration } = register();
  await registration.ready();
  const unspecified = `0.0.0.0:8080 0.0.0.0 0:8080 0x0:80 :8080 *:8080 http://+:80 http://:8080 http://0.0.0.0/a
    [::]:8080 [::0]:80 [::] :: :::8080 0:0:0:0:0:0:0:0:80 [::ffff:0.0.0.0]:80 grpc://me@[::]:80 dns:///0.0.0.0:80`;
  for (const endpoint of unspecified.split(/\s+/))
    expect(() => register({ endpoint }), endpoint).toThrow("is an address to listen on");
  for (const endpoint of ["10.0.3.7:0", "http://login:0/a", "[::1]:00"])
    expect(() => register({ endpoint }), endpoint).toThrow("has the port 0");
  await expect(registration.update({ endpoint: ":8080" })).rejects.toMatchObject({ code: "ERR_USAGE" });
  const valid = "10.0.0.0:80 [::1]:80 fd00::1:0 0 /run/0 unix:///0/s redis://a:1/0 arn:aws:a:0 0.example.com";
  for (const endpoint of valid.split(" ")) await registration.update({ endpoint });
});

test("registration: without a quorum, is recovering, and close() reports isConfirmed: false", async () => {
  const [first, second] = [register({ ttlSeconds: 5 }), register({ ttlSeconds: 5 })];
  await Promise.all([first.registration.ready(), second.registration.ready()]);
  const [, ...others] = fixture.cluster.members;
  await Promise.all(others.map((member) => member.kill()));
  await expect.poll(() => first.states.at(-1), SOON).toMatch(/^recovering: not confirmed for 5 s: /);
  expect(first.registration.state).toBe("recovering");
  const update = first.registration.update({ metadata: { late: true } });
  expect(await second.registration.close()).toEqual({ isConfirmed: false });
  others.forEach((member) => member.start());
  await update;
  expect(await valueOf(first.registration)).toContain("late");
  await expect.poll(() => fixture.entry(second.registration.key), SOON).toBeUndefined();
});
