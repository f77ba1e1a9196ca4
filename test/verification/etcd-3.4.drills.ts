/** A member with etcd 3.4 panics if a member with 3.5 puts a request for `AuthStatus` into the Raft log. */
import { expect, onTestFinished, test } from "vitest";
import { verify } from "../../lib/verification";
import type { ClusterEndpoints } from "../../lib/verification/options";
import { etcdOfRelease, newestRelease, olderEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";
import { check } from "./support/reports";

test("verify: sends no AuthStatus while a member runs 3.4, even if it is not checked or is down", async () => {
  const [old, binaries] = [await olderEtcd(), await etcdOfRelease(newestRelease("3.5"))];
  const binaryOf = (name: string): string => (name === "etcd-3" ? old : binaries).etcd;
  const cluster = await RawCluster.start({ binaries, binaryOf, tls: {} });
  onTestFinished(() => cluster.stop());

  const members = cluster.expectation.members.slice(0, 2);
  const expectNoAuthStatus = async (endpoints: ClusterEndpoints): Promise<void> => {
    const report = await verify({ ...endpoints, tls: cluster.tls, callTimeoutMs: 20_000 });
    expect(check(report, "authentication").outcome).toBe("passed");
    for (const { name } of members)
      expect(await cluster.member(name).metrics()).toMatch(/^grpc_server_started_total.*"AuthStatus".* 0$/m);
  };
  await expectNoAuthStatus({ endpoints: cluster.endpoints });
  await expectNoAuthStatus({ endpoints: cluster.endpoints.slice(0, 2) });
  await expectNoAuthStatus({ expectation: { members, joining: cluster.expectation.members.slice(2) } });
  await cluster.member("etcd-3").kill("SIGTERM");
  await Promise.all(members.map(({ name }) => cluster.member(name).ready()));
  await expectNoAuthStatus({ endpoints: cluster.endpoints });
});
