import { afterAll, beforeAll, expect, test, vi } from "vitest";
import type { Discovery, ServiceQuery } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
import { checkChanges } from "./support/check-changes";
import { DiscoveryFixture, recordReports, SOON, type Reported } from "./support/discovery-fixture";
import { Recorder } from "./support/recorder";

let fixture: DiscoveryFixture;
let recorder: Recorder;
beforeAll(async () => {
  const binaries = await defaultEtcd();
  fixture = await DiscoveryFixture.start(binaries, { tls: {} });
  const { endpoints, etcdctlEnvironment: env } = fixture.cluster;
  recorder = new Recorder("/micro/", [
    { program: binaries.etcdctl, args: [`--endpoints=${endpoints[0]}`], env },
  ]);
});
afterAll(async () => {
  recorder?.stop();
  await fixture?.stop();
});

test("discovery: reports each change once and in order, even if entries change while it starts", async () => {
  const [first, second] = [fixture.service(), fixture.service()];
  const stop = fixture.writer.churn([first, second]);
  const registry = fixture.registry();
  const watched: {
    discovery: Discovery;
    reported: Reported;
    services: readonly string[];
    firstRevision: number;
  }[] = [];
  const find = async (query: ServiceQuery, services: readonly string[]): Promise<void> => {
    const discovery = registry.discover(query);
    const reported = recordReports(discovery);
    const { revision } = await discovery.ready({ timeoutMs: 20_000 });
    watched.push({ discovery, reported, services, firstRevision: Number(revision) });
  };
  for (const [query, services] of [
    [first, [first]],
    [second, [second]],
    [{ all: true }, [first, second]],
  ] as const) {
    const before = recorder.history.length;
    await vi.waitFor(() => expect(recorder.history.length).toBeGreaterThan(before + 50), SOON);
    await Promise.all([find(query, services), find(second, [second])]);
  }
  await stop();
  await fixture.writer.put(first, "last");
  const last = await fixture.writer.put(second, "last");
  await vi.waitFor(() => expect(recorder.history.at(-1)?.revision).toBe(Number(last)), SOON);
  for (const [index, { discovery, reported, services, firstRevision }] of watched.entries()) {
    const lasts = (): string[] =>
      reported.changes
        .filter(({ instance }) => instance.instance === "last")
        .map(({ instance }) => instance.service);
    await vi.waitFor(() => expect(lasts(), `discovery ${index}`).toEqual(services), SOON);
    for (const service of services) {
      const changes = reported.changes
        .filter(({ instance }) => instance.service === service)
        .map(({ type, instance, isFromList, revision, at }) => ({
          kind: "change" as const,
          ...{ type, key: instance.key, isFromList, at },
          ...{ revision: String(revision), modRevision: String(instance.modRevision) },
        }));
      const covers = (key: string): boolean => key.startsWith(`/micro/${service}/`);
      const { problems, lists } = checkChanges(recorder.history, { firstRevision, covers, changes });
      expect(problems, `discovery ${index}, ${service}`).toEqual([]);
      expect(lists).toBe(0);
    }
    discovery.close();
  }
});
