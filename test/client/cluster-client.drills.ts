import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { ClusterClient, prefixRange } from "../../lib/client";
import { defaultEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";

let cluster: RawCluster;
let client: ClusterClient;
beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd(), tls: {} });
  client = ClusterClient.open({
    endpoints: cluster.members.map(({ endpoint }) => endpoint),
    tls: cluster.tls,
    // Longer than etcd waits for a leader that does not respond (7 s).
    callTimeoutMs: 10_000,
  });
});
afterAll(async () => {
  client?.close();
  await cluster?.stop();
});

const put = (key: string, value: string): Promise<unknown> =>
  client.hedged((member) =>
    member.call((etcd, options) =>
      etcd.kv.put({ key: Buffer.from(key), value: Buffer.from(value) }, options),
    ),
  );

describe("Members.hedged", () => {
  test("succeeds while any one member is frozen", async () => {
    for (const member of cluster.members) {
      member.freeze();
      try {
        // If the leader is frozen, the others elect a new one, and requests to the old one fail after 7 s.
        await vi.waitFor(() => put(`frozen/${member.name}`, "1"), { timeout: 60_000 });
      } finally {
        member.thaw();
      }
      await member.ready();
    }
    const { value } = await client.hedged((member) =>
      member.call((etcd, options) => etcd.kv.range({ ...prefixRange("frozen/") }, options)),
    );
    expect(value.kvs).toHaveLength(3);
  });

  test("asks one member after the other until one responds", async () => {
    const asked = new Set<string>();
    const { member } = await client.hedged((candidate) => {
      asked.add(candidate.endpoint.url);
      return asked.size < cluster.members.length ? new Promise(() => undefined) : Promise.resolve();
    });
    expect(asked).toEqual(new Set(cluster.endpoints));
    expect([...asked].at(-1)).toBe(member.endpoint.url);
  });

  test("reports the endpoint and the cause if all members are down", async () => {
    const problem = async (...endpoints: string[]): Promise<unknown> => {
      const lost = ClusterClient.open({ endpoints, callTimeoutMs: 500 });
      const asked = lost.hedged((member) => member.keepAlive("1"));
      return asked.catch((error: unknown) => error).finally(() => lost.close());
    };
    expect(await problem("http://127.0.0.1:1")).toMatchObject({
      message: "http://127.0.0.1:1: connection refused",
    });
    expect(await problem("http://127.0.0.1:1", "http://127.0.0.1:2")).toMatchObject({
      kind: "refused",
      message: expect.stringMatching(/^http:\/\/127\.0\.0\.1:[12]: connection refused$/) as string,
    });
  });

  test("without a quorum, reports the error of the running member", async () => {
    const [first, second, living] = cluster.members;
    await Promise.all([first!.kill(), second!.kill()]);
    try {
      for (const suspect of cluster.members) {
        const left = ClusterClient.open({
          endpoints: cluster.endpoints,
          tls: cluster.tls,
          callTimeoutMs: 1000,
        });
        // This member is now asked last.
        left.all.find(({ endpoint }) => endpoint.url === suspect.endpoint)!.markUnresponsive();
        const read = left.hedged((member) =>
          member.call((etcd, options) => etcd.kv.range({ key: Buffer.from("a") }, options)),
        );
        await expect(read).rejects.toMatchObject({
          kind: expect.stringMatching(/^no-(quorum|leader)$/) as string,
          message: expect.stringMatching(new RegExp(`^${living!.endpoint}: `)) as string,
          remedy: expect.stringContaining("more than half") as string,
        });
        left.close();
      }
    } finally {
      await Promise.all([first!.restart(), second!.restart()]);
    }
  });
});
