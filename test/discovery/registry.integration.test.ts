import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { ServiceRegistry, UsageError, type Change, type Selection } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
import { DiscoveryFixture, words } from "./support/discovery-fixture";

let fixture: DiscoveryFixture;
beforeAll(async () => {
  fixture = await DiscoveryFixture.start(await defaultEtcd());
});
afterEach(() => fixture.closeRegistries());
afterAll(() => fixture?.stop());

test("registry: reports all invalid options", () => {
  const registry = fixture.registry();
  const shown = (selection: Selection): string => {
    try {
      registry.discover(selection);
    } catch (error) {
      return error instanceof UsageError ? error.message : String(error);
    }
    return "nothing";
  };
  expect(shown([])).toBe("no service given");
  expect(shown("")).toBe("service must not be empty");
  expect(shown({ all: true, below: "" })).toBe("service must not be empty");
  expect(shown(["/a", "fine", "b\u0000"])).toMatch(
    /leading, trailing or double slashes, got "\/a"\n.*control characters/,
  );
  expect(() => fixture.registry({ endpoints: [] })).toThrow(/endpoint/);
  expect(
    () => new ServiceRegistry({ endpoints: ["non sense"], timing: { callTimeoutMs: 0, checkEveryMs: -1 } }),
  ).toThrow(/callTimeoutMs .*got 0; checkEveryMs .*got -1\n"non sense" is not an endpoint/);
  const tls = { cert: Buffer.from("none"), key: Buffer.from("none") };
  expect(
    () => new ServiceRegistry({ endpoints: ["https://localhost:1"], tls, timing: { hedgeAfterMs: NaN } }),
  ).toThrow(/hedgeAfterMs .*got NaN\ntls\.cert is not a PEM certificate/);
});

test("registry: lists the current instances, and fails if no member responds", async () => {
  const service = fixture.service();
  await fixture.writer.put(service, "b");
  await fixture.writer.putRaw(`/micro/${service}/c`, "no JSON");
  const revision = await fixture.writer.put(service, "a");
  const list = await fixture.registry().list(service);
  expect(list.instances.map(({ instance }) => instance)).toEqual(["a", "b"]);
  expect(list.instances[0]).toMatchObject({ service, endpoint: "http://a", modRevision: revision });
  expect(list).toMatchObject({ isStale: false, revision });
  expect(list.confirmedAt).toBeLessThanOrEqual(Date.now());
  const unreachable = fixture.registry({ endpoints: ["http://127.0.0.1:1"] });
  await expect(unreachable.list(service)).rejects.toMatchObject({ name: "EndpointProblem", kind: "refused" });
});

test("registry: is closed when the leases of registrations that were replaced are revoked, too", async () => {
  const options = { service: fixture.service(), instance: "1", endpoint: "x", withdrawOn: [] };
  const registry = fixture.registry();
  const registration = registry.register(options);
  const { leaseId } = await registration.ready();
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
  const registration = registry.register({ service, instance: "1", endpoint: "http://x", withdrawOn: [] });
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
