/** The check `clients`, if the member does not send its users. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { verify } from "../../lib/verification";
import { defaultEtcd } from "../support/etcd";
import { GrpcProxy } from "../support/network/grpc-proxy";
import { RawCluster } from "../support/raw-cluster";
import { SOON } from "../support/timeouts";

let cluster: RawCluster;
beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
});
afterAll(() => cluster?.stop());

test.for([
  ["fails a command that applies clients", { toleratesDifferences: false }, true],
  ["does not fail a different command", { toleratesDifferences: true }, false],
] as const)("clients: an unfinished audit %s", async ([, tolerance, isFailure]) => {
  const proxy = await GrpcProxy.to(cluster.endpoints[0]!);
  proxy.held = "UserList";
  const members = cluster.expectation.members.map((member) => ({ ...member, endpoint: proxy.endpoint }));
  const clients = { declared: () => [], ours: [], toleratesUndeclared: true, ...tolerance };
  const [{ checks }] = await Promise.all([
    verify({
      expectation: { ...cluster.expectation, members, clients },
      checks: ["clients"],
      callTimeoutMs: 20_000,
    }),
    vi.waitUntil(() => proxy.waiting.length > 0, SOON).then(() => proxy.stop()),
  ]);

  const [result] = checks.find(({ id }) => id === "clients")!.results;
  expect(result!.reason).toContain("could not be checked");
  expect(result!.outcome === "failed").toBe(isFailure);
});
