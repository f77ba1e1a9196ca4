/** etcd blocks writes while it reads the history for a new watch, so these tests check where each watch starts. */
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { RawWatch } from "../../lib/client/watch";
import { defaultEtcd } from "../support/etcd";
import { GrpcProxy } from "../support/network/grpc-proxy";
import { DiscoveryFixture, recordReports, SOON, words } from "./support/discovery-fixture";

let fixture: DiscoveryFixture;
beforeAll(async () => {
  fixture = await DiscoveryFixture.start(await defaultEtcd(), { size: 1 });
});
afterEach(() => fixture.closeRegistries());
afterAll(() => fixture?.stop());

/** Discovers a service with the instance `a`. */
async function discover() {
  const create = vi.spyOn(RawWatch.prototype, "create");
  onTestFinished(() => create.mockRestore());
  const proxy = await GrpcProxy.to(fixture.cluster.endpoints[0]!);
  const service = fixture.service();
  await fixture.writer.put(service, "a");
  const discovery = fixture.registry({ endpoints: [proxy.endpoint] }).discover(service);
  const { changes } = recordReports(discovery);
  await discovery.ready();

  return {
    proxy,
    service,
    lastStart: () => create.mock.lastCall?.[0].startRevision,
    expectChanges: (...expected: string[]) =>
      expect.poll(() => changes.map(words), SOON).toEqual(["added a", ...expected]),
    untilConfirmed: async (times: number): Promise<void> => {
      for (let count = 0; count < times; count += 1) {
        const { confirmedAt } = discovery.snapshot;
        await vi.waitUntil(() => discovery.snapshot.confirmedAt !== confirmedAt, SOON);
      }
    },
  };
}

/** @returns the last revision */
async function writeElsewhere(count: number): Promise<bigint> {
  const put = (): Promise<bigint> => fixture.writer.putRaw("/other", "");
  for (let done = 0; done < count; done += 200) await Promise.all(Array.from({ length: 200 }, put));
  return put();
}

/** Only a watch can report this, and no list. */
async function addAndRemove(service: string): Promise<void> {
  await fixture.writer.put(service, "brief");
  await fixture.writer.remove(service, "brief");
}

test("discovery: resumes from a recent revision, and loses no event that progress has overtaken", async () => {
  const { proxy, service, lastStart, expectChanges, untilConfirmed } = await discover();
  const recent = await writeElsewhere(200);
  await untilConfirmed(12);

  // Like early 3.5 releases, the member reports its progress before the events.
  proxy.dropped = "brief";
  await addAndRemove(service);
  await untilConfirmed(3);
  proxy.dropped = undefined;
  proxy.disconnect();

  await expectChanges("added brief", "removed brief");
  expect(lastStart()).toBe(recent);
});

test("discovery: lists again after it has missed a long history", async () => {
  const { proxy, service, lastStart, expectChanges, untilConfirmed } = await discover();
  await untilConfirmed(1);
  proxy.held = "Range";
  proxy.disconnect();
  await fixture.writer.put(service, "b");
  const latest = await writeElsewhere(10_000);
  await proxy.release();

  await expectChanges("added b");
  await untilConfirmed(1);
  expect(lastStart()).toBe(latest);
  await fixture.writer.remove(service, "a");
  await expectChanges("added b", "removed a");
});

test("discovery: waits longer if watches are slow to start, instead of repeating them forever", async () => {
  const { proxy, service, expectChanges, untilConfirmed } = await discover();
  await untilConfirmed(1);
  proxy.watchDelayMs = 2000;
  proxy.disconnect();
  await addAndRemove(service);

  await expectChanges("added brief", "removed brief");
});
