import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { goNamingLayout, microLayout, type Change, type ServiceQuery } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
import { DiscoveryFixture, recordReports, names, SOON, words } from "./support/discovery-fixture";

let fixture: DiscoveryFixture;
beforeAll(async () => {
  fixture = await DiscoveryFixture.start(await defaultEtcd());
});
afterEach(() => fixture.closeRegistries());
afterAll(() => fixture?.stop());

test("discovery: does not include services whose names continue after a slash", async () => {
  const { writer } = fixture;
  const [above, below] = ["shop", "shop/basket"];
  for (const service of [above, below, "shopping"]) await writer.put(service, "1");
  const registry = fixture.registry();
  const of = async (query: ServiceQuery): Promise<string[]> => {
    const discovery = registry.discover(query);
    await discovery.ready();
    return names(discovery);
  };
  expect(await of(above)).toEqual(["shop/1"]);
  expect(await of(below)).toEqual(["shop/basket/1"]);
  expect(await of({ all: true })).toEqual(expect.arrayContaining(["shop/1", "shop/basket/1", "shopping/1"]));
  const { instances } = await registry.list(above);
  expect(instances.map(({ service }) => service)).toEqual([above]);
});

test("discovery: reports an invalid entry once, and adds it when it becomes valid", async () => {
  const service = fixture.service();
  const { writer } = fixture;
  const key = `/micro/${service}/x`;
  await writer.put(service, "good");
  const first = await writer.putRaw(key, "no JSON");
  const discovery = fixture.registry().discover(service);
  const reported = recordReports(discovery);
  await discovery.ready();
  expect(names(discovery)).toEqual([`${service}/good`]);
  expect(reported.invalid).toMatchObject([{ key, modRevision: first }]);
  await writer.put(service, "x");
  const invalidEndpoint = await writer.putRaw(key, '{"endpoint":5}');
  const invalidUtf8 = await writer.putRaw(key, Buffer.of(0xff, 0x00));
  await writer.put(service, "x");
  await writer.remove(service, "x");
  await vi.waitFor(
    () =>
      expect(reported.changes.map(words)).toEqual([
        "added good",
        "added x",
        "removed x",
        "added x",
        "removed x",
      ]),
    SOON,
  );
  expect(reported.invalid.map(({ modRevision }) => modRevision)).toEqual([
    first,
    invalidEndpoint,
    invalidUtf8,
  ]);
  for (const { reason } of reported.invalid) expect(reason).toMatch(/^[^\n.]+$/);
});

test("list: gives the reason for each entry that it cannot read", async () => {
  const entries = [
    ["odd/no-instance", '{"endpoint":"x"}', "the key is not odd/SERVICE/INSTANCE"],
    ["odd/s/", '{"endpoint":"x"}', "the key is not odd/SERVICE/INSTANCE"],
    ["odd/s/1", "", "the value is not JSON"],
    ["odd/s/2", "null", "the value has no endpoint"],
    ["odd/s/3", '"x"', "the value has no endpoint"],
    ["odd/s/4", '{"endpoint":""}', "the value has no endpoint"],
  ] as const;
  for (const [key, value] of entries) await fixture.writer.putRaw(key, value);
  const listing = await fixture.registry({ layout: microLayout({ prefix: "odd/" }) }).list({ all: true });
  expect(listing).toMatchObject({
    instances: [],
    invalid: entries.map(([key, , reason]) => ({ key, reason })),
  });
});

// The values are what Go prints for the type `Update` in etcd's client/v3/naming/endpoints/internal/update.go.
test("goNamingLayout: writes and reads the format of Go, in which instances may have slashes", async () => {
  const registry = fixture.registry({ layout: goNamingLayout() });
  await registry
    .register({ service: "go", instance: "rack/1", endpoint: "h:1", metadata: { weight: 3 } })
    .ready();
  expect((await fixture.entry("go/rack/1"))?.value).toBe('{"Op":0,"Addr":"h:1","Metadata":{"weight":3}}');
  await fixture.writer.putRaw("go/a", '{"Op":0,"Addr":"h:2","Metadata":null}');
  await fixture.writer.putRaw("go/b", '{"Op":0,"Addr":"h:3","Metadata":"eu-1a"}');
  const { instances } = await registry.discover("go").ready();
  expect(instances.map(({ instance, endpoint, metadata }) => [instance, endpoint, metadata])).toEqual([
    ["a", "h:2", {}],
    ["b", "h:3", "eu-1a"],
    ["rack/1", "h:1", { weight: 3 }],
  ]);
});

test("discovery: changes() returns all changes to each reader", async () => {
  const service = fixture.service();
  await fixture.writer.put(service, "first");
  const discovery = fixture.registry().discover(service);
  const early = discovery.changes();
  await discovery.ready();
  const late = discovery.changes();
  await fixture.writer.put(service, "second");
  await fixture.writer.put(service, "second", "http://elsewhere");
  await fixture.writer.remove(service, "first");
  const read = async (reader: AsyncIterator<Change>, count: number): Promise<string[]> => {
    const all: string[] = [];
    while (all.length < count) {
      const { value, done } = await reader.next();
      if (done === true) break;
      all.push(words(value));
    }
    return all;
  };
  const everything = ["added first", "added second", "changed second", "removed first"];
  expect(await read(early, 4)).toEqual(everything);
  expect(await read(late, 4)).toEqual(everything);
  for await (const change of discovery.changes()) {
    expect(words(change)).toBe("added second");
    break;
  }
  const waiting = late.next();
  expect(await early.return?.()).toEqual({ done: true, value: undefined });
  expect(await read(early, 1)).toEqual([]);
  await fixture.writer.put(service, "third");
  expect(words((await waiting).value as Change)).toBe("added third");
  await fixture.writer.put(service, "fourth");
  await vi.waitFor(() => expect(names(discovery)).toHaveLength(3), SOON);
  discovery.close();
  // Changes from before the close can still be read.
  expect(await read(late, 5)).toEqual(["added fourth"]);
  expect(await read(discovery.changes(), 5)).toEqual(["added second", "added third", "added fourth"]);
});

test("discovery: continues when a listener throws", async () => {
  const service = fixture.service();
  for (const name of ["a", "b", "c"]) await fixture.writer.put(service, name);
  const registry = fixture.registry();
  const [discovery, closing] = [registry.discover(service), registry.discover(service)];
  const thrown: unknown[] = [];
  const record = (error: unknown): number => thrown.push(error);
  const others = process.listeners("uncaughtException");
  process.removeAllListeners("uncaughtException").on("uncaughtException", record);
  onTestFinished(() => {
    process.removeAllListeners("uncaughtException");
    for (const other of others) process.on("uncaughtException", other);
  });
  const readers: AsyncIterator<Change>[] = [];
  discovery.on("change", (change) => {
    if (words(change) === "added a") readers.push(discovery.changes());
    throw new Error(words(change));
  });
  const closed: string[] = [];
  closing.on("change", (change) => {
    closed.push(words(change));
    closing.close();
  });
  closing.on("fresh", () => closed.push("fresh"));
  await discovery.ready();
  await fixture.writer.put(service, "d");
  const all = ["added a", "added b", "added c", "added d"];
  await vi.waitFor(() => expect(thrown.map(String)).toEqual(all.map((each) => `Error: ${each}`)), SOON);
  const read: string[] = [];
  while (read.length < all.length) read.push(words((await readers[0]!.next()).value as Change));
  expect(read).toEqual(all);
  await vi.waitFor(() => expect(closed).toEqual(["added a"]), SOON);
  expect(closing.snapshot.isStale).toBe(true);
});

test("discovery: returns the same instances until something changes, and does not modify old ones", async () => {
  const service = fixture.service();
  const discovery = fixture.registry().discover(service);
  expect(discovery.snapshot).toMatchObject({ instances: [], revision: 0n, isStale: true });
  await discovery.ready();
  const empty = discovery.snapshot;
  expect(empty).toMatchObject({ instances: [], isStale: false });
  await fixture.writer.put(service, "b");
  await fixture.writer.put(service, "a");
  await vi.waitFor(() => expect(names(discovery)).toEqual([`${service}/a`, `${service}/b`]), SOON);
  const { instances } = discovery.snapshot;
  expect(discovery.snapshot.instances).toBe(instances);
  expect(empty.instances).toEqual([]);
  discovery.close();
  discovery.close();
  expect(discovery.snapshot).toMatchObject({ isStale: true, instances: [{}, {}] });
});

test("discovery: ready() times out and gives the reason", async () => {
  const unreachable = fixture.registry({ endpoints: ["http://127.0.0.1:1"] }).discover("a");
  const waited = unreachable.ready({ timeoutMs: 300 });
  await expect(waited).rejects.toThrow(/within 300 ms: http:.* connection refused/);
  const controller = new AbortController();
  const waiting = unreachable.ready({ signal: controller.signal });
  controller.abort(new Error("aborted"));
  await expect(waiting).rejects.toThrow("aborted");
  const closing = unreachable.ready();
  unreachable.close();
  await expect(closing).rejects.toThrow("the discovery is closed");
  await expect(unreachable.ready()).rejects.toThrow("closed");
});
