import { getEventListeners } from "node:events";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type RegisterOptions, type Registration } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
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

test("registration: writes an entry with a lease, and deletes both when it is closed", async () => {
  const { registration, states } = register({ ttlSeconds: 30, metadata: { zone: "a" } });
  expect(registration.state).toBe("registering");
  const instance = await registration.ready();
  expect(registration).toMatchObject({ state: "registered", current: instance });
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

test("registration: shares its lease with others of the same registry and TTL; close() only deletes its key", async () => {
  const registry = fixture.registry();
  const service = fixture.service();
  const [first, second, other] = [15, 15, 30].map((ttlSeconds) =>
    registry.register({ service, endpoint: "x", ttlSeconds }),
  ) as [Registration, Registration, Registration];
  const [{ leaseId }, { leaseId: secondLease }, { leaseId: otherLease }] = await Promise.all([
    first.ready(),
    second.ready(),
    other.ready(),
  ]);
  expect(secondLease).toBe(leaseId);
  expect(otherLease).not.toBe(leaseId);
  expect(await first.close()).toEqual({ isConfirmed: true });
  expect((await registry.list(service)).instances.map(({ key }) => key).sort()).toEqual(
    [second.key, other.key].sort(),
  );
  await second.close();
  expect(await leases()).not.toContain(hexOf(leaseId));
  expect(await leases()).toContain(hexOf(otherLease));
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

test("registration: does not reappear when a frozen member resumes and processes old requests", async () => {
  // Puts the first member first in the registry's order.
  const random = vi.spyOn(Math, "random").mockReturnValue(0);
  const registry = fixture.registry();
  random.mockRestore();
  const service = fixture.service();
  const lasting = registry.register({ service, endpoint: "x" });
  await lasting.ready();
  const [member] = fixture.cluster.members;
  member!.freeze();
  onTestFinished(() => member!.thaw());
  const closed = Array.from({ length: 10 }, () => registry.register({ service, endpoint: "x" }));
  await Promise.all(closed.map((registration) => registration.ready()));
  await Promise.all(closed.map((registration) => registration.close()));
  member!.thaw();
  // By then it has processed the requests from before it was frozen.
  await vi.waitFor(
    () => fixture.cluster.etcdctl(["endpoint", "health", `--endpoints=${member!.endpoint}`]),
    SOON,
  );
  const keys = async (): Promise<string[]> => (await registry.list(service)).instances.map(({ key }) => key);
  await expect.poll(keys, SOON).toEqual([lasting.key]);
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
  const { leaseId } = await first.ready();
  expect(await fixture.entry(key)).toMatchObject({ leaseId });

  const { registration: next } = register({ ...options, endpoint: "10.0.3.8:8080" });
  const instance = await next.ready();
  await expect
    .poll(() => states, SOON)
    .toEqual(["registered", "replaced: another process has registered under the same name"]);
  await expect.poll(leases, SOON).not.toContain(hexOf(leaseId));
  expect(first.current).toBeUndefined();
  await expect(first.update({ endpoint: "c" })).rejects.toThrow(/another process has registered/);
  await first.close();
  expect(await fixture.entry(key)).toMatchObject({ leaseId: instance.leaseId });
  expect(next.state).toBe("registered");
});

test("registration: with onReplaced: retake, registers again, with increasing delays if two processes compete", async () => {
  const began = performance.now();
  const options = {
    service: fixture.service(),
    instance: "1",
    onReplaced: "retake",
    ttlSeconds: 60,
  } as const;
  const { registration, states } = register(options);
  await registration.ready();
  const { registration: other } = register({ ...options, endpoint: "other:1" });
  await expect.poll(() => states.length, SOON).toBeGreaterThan(8);
  expect(states.slice(0, 3)).toEqual([
    "registered",
    "recovering: another process registered under the same name",
    "registered",
  ]);
  // Half of each delay is random: at least 50, 100 and 200 ms.
  expect(performance.now() - began).toBeGreaterThan(50 + 100 + 200);
  await Promise.all([registration.close(), other.close()]);
});

test("registration: is restored after its lease is revoked, its key deleted or its value changed", async () => {
  // Renewal is only every 10 s, so a faster reaction must come from the watch.
  const { registration, states } = register({ ttlSeconds: 30 });
  const { leaseId, modRevision } = await registration.ready();
  await fixture.cluster.etcdctl(["lease", "revoke", hexOf(leaseId)]);
  await expect.poll(() => registration.current?.leaseId, SOON).not.toBe(leaseId);
  const second = registration.current!;
  expect(second.modRevision).toBeGreaterThan(modRevision);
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

  const { registration: overwritten } = register({ ttlSeconds: 5 });
  await overwritten.ready();
  await fixture.cluster.etcdctl(["put", "--ignore-lease", overwritten.key, "overwritten"]);
  await expect.poll(async () => (await fixture.entry(overwritten.key))?.value, SOON).toContain("10.0.3.7");
});

test("registration: the last of several updates is written, and one that is too large has no effect", async () => {
  const { registration } = register({ metadata: { weight: 0 } });
  const updates = [1, 2, 3].map((weight) => registration.update({ metadata: { weight } }));
  const last = (await Promise.all(updates)).at(-1);
  expect(last).toMatchObject({ endpoint: "10.0.3.7:8080", metadata: { weight: 3 } });
  const moved = await registration.update({ endpoint: "10.0.3.9:8080" });
  expect(moved).toMatchObject({ metadata: { weight: 3 }, createRevision: last?.createRevision });
  expect((await fixture.entry(registration.key))?.value).toContain("10.0.3.9");
  await expect(registration.update({ endpoint: "" })).rejects.toMatchObject({ code: "ERR_USAGE" });
  const large = registration.update({ metadata: { text: "x".repeat(2_000_000) } });
  await expect(large).rejects.toMatchObject({ kind: "too-large" });
  expect(registration.current).toEqual(moved);
});

test("registration: ready() times out and removes its listeners", async () => {
  const { registration } = register();
  const reason = new Error("aborted");
  await expect(registration.ready({ signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
  const { signal } = new AbortController();
  await expect(registration.ready({ signal, timeoutMs: 0 })).rejects.toThrow(/not registered within 0 ms/);
  await expect.poll(() => getEventListeners(signal, "abort")).toEqual([]);
  expect(await registration.ready({ signal })).toBe(registration.current);
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("registration: 200 registrations share one SIGTERM listener", async () => {
  const before = process.listenerCount("SIGTERM");
  // On a busy machine, hundreds of writes take longer than the default timeout.
  const registry = fixture.registry({ timing: { callTimeoutMs: 20_000 } });
  const service = fixture.service();
  const all = Array.from({ length: 200 }, () =>
    registry.register({ service, endpoint: "x", ttlSeconds: 60 }),
  );
  expect(process.listenerCount("SIGTERM")).toBe(before + 1);
  await Promise.all(all.map((registration) => registration.ready()));
  const listed = async (): Promise<number> => (await registry.list(service)).instances.length;
  expect(await listed()).toBe(200);
  // They do not fit into one transaction.
  const { leaseId } = all[0]!.current!;
  await fixture.cluster.etcdctl(["lease", "revoke", hexOf(leaseId)]);
  await expect.poll(() => all.every(({ current }) => current?.leaseId !== leaseId), SOON).toBe(true);
  expect(await listed()).toBe(200);
  const withdrawals = await Promise.all(all.map((registration) => registration.close()));
  expect(withdrawals.every(({ isConfirmed }) => isConfirmed)).toBe(true);
  expect(process.listenerCount("SIGTERM")).toBe(before);
});

test("registration: reports all invalid options", () => {
  const wrong = {
    service: "",
    endpoint: "",
    metadata: [] as unknown as Record<string, unknown>,
    ttlSeconds: 4,
    onReplaced: "maybe" as "yield",
    withdrawOn: ["SIGKILL" as const],
  };
  for (const word of ["service", "endpoint", "metadata", "ttlSeconds", "maybe", "SIGKILL"])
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
  await expect(update).resolves.toMatchObject({ metadata: { late: true } });
  await expect.poll(() => fixture.entry(second.registration.key), SOON).toBeUndefined();
});
