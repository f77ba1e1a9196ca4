import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { EXIT } from "../../../lib/cli/exit-codes";
import { ClusterClient } from "../../../lib/client";
import { defaultEtcd } from "../../support/etcd";
import { cli, inEmptyFolder, type InProcessResult } from "../../support/in-process";
import { GrpcProxy } from "../../support/network/grpc-proxy";
import { RawCluster } from "../../support/raw-cluster";
import { LONG_TIMEOUT } from "./support/commands";

beforeEach(() => void inEmptyFolder());

describe("grant among more than 200 users", () => {
  const USERS = 201;

  let cluster: RawCluster;
  beforeAll(async () => {
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
    await ClusterClient.with({ endpoints: cluster.endpoints, callTimeoutMs: 20_000 }, async ({ all }) => {
      for (let index = 0; index < USERS; index += 1) {
        await all[0]!.call(({ auth }) =>
          auth.userAdd({ name: `user-${index}`, options: { no_password: true } }),
        );
      }
    });
    await cluster.etcdctl(["user", "grant-role", "user-7", "root"]);
  });
  afterAll(() => cluster?.stop());

  /** Runs `grant` with two endpoints, and counts how often it reads a user. */
  const grant = async (line: string): Promise<InProcessResult & { userReads: number }> => {
    const proxies = [await GrpcProxy.to(cluster.endpoints[0]!), await GrpcProxy.to(cluster.endpoints[0]!)];
    const endpoints = proxies.map(({ endpoint }) => endpoint).join();
    const result = await cli(...line.split(" "), "--endpoints", endpoints, ...LONG_TIMEOUT);
    const reads = proxies.flatMap(({ methods }) => methods).filter((method) => method === "UserGet");
    return { ...result, userReads: reads.length };
  };

  test("reads only the user that it shows, and its advice reads each user once", async () => {
    const table = await grant("grant user-1");
    expect(table).toMatchObject({ code: EXIT.ok, userReads: 1 });
    expect(table.stdout).toMatch(/users with full access: not checked .* run `cdktf-etcd grant\b/);

    const shown = await grant("grant user-1 --output json");
    expect(shown.userReads).toBe(1);
    expect(JSON.parse(shown.stdout)).toMatchObject({ users: [{ user: "user-1" }], fullAccess: null });

    const listed = await grant("grant");
    expect(listed.userReads).toBe(USERS);
    expect(listed.stdout).toContain("users with full access: user-7\n");
  });
});
