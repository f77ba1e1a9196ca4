import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { UsageError, type Change, type ServiceQuery } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
import { DiscoveryFixture, words } from "./support/discovery-fixture";

let fixture: DiscoveryFixture;
beforeAll(async () => {
  fixture = await DiscoveryFixture.start(await defaultEtcd());
});
afterEach(() => fixture.closeRegistries());
afterAll(() => fixture?.stop());

test("registry: rejects invalid options and names", () => {
  const registry = fixture.registry();
  for (const query of ["", "/a", "a//b", "b\0", "\ud83c", ["a"], { all: false }, undefined])
    expect(() => registry.discover(query as ServiceQuery)).toThrow(UsageError);
  expect(() => fixture.registry({ endpoints: [] })).toThrow(/endpoint/);
  expect(() => fixture.registry({ callTimeoutMs: 0 })).toThrow(/callTimeoutMs .*got 0/);
  const tls = { cert: Buffer.from("none"), key: Buffer.from("none") };
  expect(() => fixture.registry({ endpoints: ["https://localhost:1"], tls })).toThrow(
    "tls.cert is not a PEM",
  );
});

test("registry: lists the current instances, and fails if no member responds", async () => {
  const service = fixture.service();
  await fixture.writer.put(service, "b");
  await fixture.writer.putRaw(`/micro/${service}/c`, "no JSON");
  const revision = await fixture.writer.put(service, "a");
  const list = await fixture.registry().list(service);
  expect(list.instances.map(({ instance }) => instance)).toEqual(["a", "b"]);
  expect(list.instances[0]).toMatchObject({ service, endpoint: "http://a", modRevision: revision });
  expect(list).toMatchObject({ invalid: [{ key: `/micro/${service}/c` }], revision });
  const unreachable = fixture.registry({ endpoints: ["http://127.0.0.1:1"] });
  await expect(unreachable.list(service)).rejects.toMatchObject({ name: "EndpointProblem", kind: "refused" });
});

test("registry: is closed when the leases of registrations that were replaced are revoked, too", async () => {
  const options = { service: fixture.service(), instance: "1", endpoint: "x" };
  const registry = fixture.registry();
  const registration = registry.register(options);
  await registration.ready();
  const { leaseId } = (await fixture.entry(registration.key))!;
  const closed = new Promise<void>((resolve, reject) => {
    registration.on("state", () => void registry.close().then(resolve, reject));
  });
  await fixture.registry().register(options).ready();
  await closed;
  const leases = await fixture.cluster.etcdctl(["lease", "list"]);
  expect(leases).not.toContain(BigInt(leaseId).toString(16));
});

test("registry: close() withdraws registrations and ends discoveries, and later calls fail", async () => {
  const service = fixture.service();
  const registry = fixture.registry();
  const registration = registry.register({ service, instance: "1", endpoint: "http://x" });
  await registration.ready();
  const [own, other] = [registry.discover(service), fixture.registry().discover(service)];
  await Promise.all([own.ready(), other.ready()]);
  const readers = [own.changes(), other.changes()];
  for (const reader of readers) expect(words((await reader.next()).value as Change)).toBe("added 1");
  await registry.close();
  expect(registration.state).toBe("withdrawn");
  expect(words((await readers[1]!.next()).value as Change)).toBe("removed 1");
  for (let next = await readers[0]!.next(); next.done !== true; next = await readers[0]!.next())
    expect(words(next.value)).toBe("removed 1");
  expect(own.snapshot.isStale).toBe(true);
  expect(() => registry.discover(service)).toThrow("the registry is closed");
  await expect(registry.list(service)).rejects.toThrow("the registry is closed");
  await registry.close();
});
