/** `verify` and `status` with healthy clusters of each supported release, compared with etcdctl and under load. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Etcd3 } from "etcd3";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { MemberClient, parseEndpoints } from "../../lib/client";
import { listMembers } from "../../lib/client/member-status";
import { openEtcd3 } from "../../lib/client/open-etcd3";
import { status, verify, type EndpointStatus } from "../../lib/verification";
import { allChecks } from "../../lib/verification/checks";
import { hashKv } from "../../lib/verification/probes/hashes";
import { parseExactly } from "../support/endpoint-status";
import { etcdBinaries } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";
import {
  describeFindings,
  matches,
  reportedFindings,
  type ReportedFinding,
} from "./fault-matrix/support/findings";
import { ALLOWED_WHEN_HEALTHY } from "./fault-matrix/support/setup";
import { writeBytes } from "./support/gateway";
import { check, failedChecks } from "./support/reports";

/** Retries if the cluster changed between two requests. */
const retry = { timeout: 20_000, interval: 200 };

/** Nine members share a busy machine. An election would fail requests, and `verify` would rightly report it. */
const LONG_ELECTION_TIMEOUT = "--election-timeout=5000";

const kinds = [
  { title: "etcd 3.5, mTLS", index: 0, tls: {} },
  { title: "etcd 3.6, plain text", index: 1, tls: undefined },
  { title: "etcd 3.7, mTLS", index: 2, tls: {} },
];

let clusters: RawCluster[] = [];
beforeAll(async () => {
  const all = await etcdBinaries();
  clusters = await Promise.all(
    kinds.map(({ index, tls }) =>
      RawCluster.start({ binaries: all[index]!, tls, flags: [LONG_ELECTION_TIMEOUT] }),
    ),
  );
});
afterAll(() => Promise.all(clusters.map((cluster) => cluster.stop())));

describe.each(kinds)("$title:", ({ index }) => {
  let cluster: RawCluster;
  beforeAll(async () => {
    cluster = clusters[index]!;
    // Make sizes, indexes and revisions differ from those of an empty cluster.
    await writeBytes(cluster.endpoints[0]!, cluster.tls, 2 * 2 ** 20, { chunkBytes: 2 ** 16 });
    await cluster.etcdctl(["del", "filler/0"]);
    await cluster.etcdctl(["compact", "5"]);
  });

  const ask = (): Promise<EndpointStatus[]> => status({ endpoints: cluster.endpoints, tls: cluster.tls });

  /** Sends a request to each member. */
  async function ofEach<T>(question: (member: MemberClient) => Promise<T>): Promise<T[]> {
    const members = parseEndpoints({ endpoints: cluster.endpoints }).map(
      (endpoint) => new MemberClient(endpoint, { callTimeoutMs: 10_000, tls: cluster.tls }),
    );
    try {
      return await Promise.all(members.map(question));
    } finally {
      members.forEach((member) => member.close());
    }
  }

  test("status: returns the same values as etcdctl, including IDs above 2^53", async () => {
    await vi.waitFor(async () => {
      const theirs = parseExactly(await cluster.etcdctl(["endpoint", "status", "-w", "json"]));
      // etcdctl 3.6 has more fields.
      expect(theirs).toMatchObject((await ask()).map(asEtcdctlPrints));
    }, retry);
  });

  test("member lists and hashes are the same as in etcdctl", async () => {
    const lists = await ofEach(listMembers);
    for (const [place, list] of lists.entries()) {
      const theirs = await cluster.etcdctl(["member", "list", `--endpoints=${cluster.endpoints[place]}`]);
      expect(
        list.map(({ id, name, peerUrls, clientUrls, isLearner }) =>
          [id, "started", name, peerUrls.join(","), clientUrls.join(","), String(isLearner)].join(", "),
        ),
      ).toEqual(theirs.trimEnd().split("\n"));
    }
    for (const revision of [0, 12]) {
      const theirs = parseExactly(
        await cluster.etcdctl(["endpoint", "hashkv", `--rev=${revision}`, "-w", "json"]),
      ) as { HashKV: { hash: string; compact_revision: string } }[];
      const ours = await ofEach((member) => hashKv(member, BigInt(revision)));
      expect(ours.map(({ hash, compactRevision }) => [hash, compactRevision].map(String))).toEqual(
        theirs.map(({ HashKV }) => [HashKV.hash, HashKV.compact_revision]),
      );
    }
  });

  // Runs before the load, because a learner replays every write and compaction before it is ready.
  test("verify: accepts a declared learner, and skips the checks that it does not support", async () => {
    const { name, endpoint, peerUrl } = await cluster.addLearner("etcd-4");
    onTestFinished(() =>
      vi.waitFor(async () => {
        const [list] = await ofEach(listMembers);
        for (const { id } of list!.filter(({ isLearner }) => isLearner))
          await cluster.etcdctl(["member", "remove", id]);
        expect((await ofEach(listMembers)).map(({ length }) => length)).toEqual([3, 3, 3]);
      }, retry),
    );
    const members = [...cluster.expectation.members, { name, endpoint, peerUrls: [peerUrl] }];
    const expectation = { members, learners: [name] };
    const report = await verify({ expectation, tls: cluster.tls });
    expect(failedChecks(report)).toEqual([]);
    expect(report.checks.map(({ id }) => id)).toHaveLength(allChecks.length);
    for (const [id, reason] of [
      ["write-read", "learners do not accept writes"],
      ["same-data", "learners do not support hashes"],
    ] as const)
      expect(check(report, id).results).toContainEqual(expect.objectContaining({ member: name, reason }));
  });

  test("verify: finds no problems while keys are written, deleted and compacted", async () => {
    const load = Load.on(cluster);
    const wrong: ReportedFinding[] = [];
    try {
      for (let round = 0; round < 3 || load.writes < 500; round += 1) {
        const runs = Array.from({ length: 4 }, () =>
          verify({ expectation: cluster.expectation, tls: cluster.tls, callTimeoutMs: 20_000 }),
        );
        for (const report of await Promise.all(runs))
          wrong.push(
            ...reportedFindings(report).filter(
              (one) => !ALLOWED_WHEN_HEALTHY.some((each) => matches(one, each)),
            ),
          );
      }
    } finally {
      await load.stop();
    }
    expect(describeFindings(wrong)).toBe("none");
  });
});

test.each(kinds)("$title: verify reads all metrics", async ({ index }) => {
  const { expectation, tls } = clusters[index]!;
  const report = await verify({
    expectation,
    tls,
    checks: ["database-size", "fragmentation", "disk-latency"],
  });
  const skipped = report.checks
    .flatMap(({ results }) => results)
    .filter(({ outcome }) => outcome === "skipped");
  expect(skipped.filter(({ reason }) => !reason.includes("not measured yet"))).toEqual([]);
});

/** The status as etcdctl's JSON, which omits fields with the value 0. */
function asEtcdctlPrints({ endpoint, status: row }: EndpointStatus): unknown {
  if (row === undefined) throw new Error(`${endpoint} has no status`);
  const decimal = (id: string | undefined): string => BigInt(`0x${id ?? "0"}`).toString();
  return {
    Endpoint: endpoint,
    Status: {
      header: {
        cluster_id: decimal(row.clusterId),
        member_id: decimal(row.memberId),
        revision: String(row.revision),
        raft_term: String(row.raftTerm),
      },
      version: row.version,
      dbSize: String(row.dbSizeBytes),
      leader: decimal(row.leaderId),
      raftIndex: String(row.raftIndex),
      raftTerm: String(row.raftTerm),
      raftAppliedIndex: String(row.raftAppliedIndex),
      dbSizeInUse: String(row.dbSizeInUseBytes),
    },
  };
}

/**
 * Writes and deletes keys continuously, and compacts up to the latest revision, which is the hardest case for `verify`.
 */
class Load {
  writes = 0;
  private isOn = true;
  private readonly running: Promise<unknown>;

  private constructor(private readonly etcd: Etcd3) {
    this.running = Promise.all(Array.from({ length: 8 }, (_, lane) => this.write(lane)));
  }

  static on({ endpoints, tls }: RawCluster): Load {
    return new Load(openEtcd3(parseEndpoints({ endpoints })[0]!, { tls, callTimeoutMs: 10_000 }));
  }

  private async write(lane: number): Promise<void> {
    for (let round = 0; this.isOn; round += 1) {
      try {
        await this.etcd.put(`load/${lane}/${round % 7}`).value("x".repeat(500));
        const { header } = await this.etcd.delete().key(`load/${lane}/${(round + 3) % 7}`);
        if (lane === 0 && round % 20 === 0) await this.etcd.kv.compact({ revision: header.revision });
        this.writes += 2;
      } catch (error) {
        // On a busy machine, single calls time out. The test goes on until enough have succeeded.
        console.warn(`a call of the load failed: ${String(error)}`);
      }
      // Limits the rate, because nine members share this machine.
      await sleep(50);
    }
  }

  async stop(): Promise<void> {
    this.isOn = false;
    await this.running;
    this.etcd.close();
  }
}
