import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { onTestFailed, vi } from "vitest";
import { DEFAULT_LINE } from "../../../../lib/cluster/etcd-release";
import { replaceInDatabase } from "../../../support/corruption";
import type { RawMember } from "../../../support/raw-cluster";
import { writeBytes } from "../../support/gateway";
import type { Fault } from "../fault";
import { PeerProxies } from "../support/peer-proxy";

const ORIGINAL = "original-data";
const MODIFIED = "modified-data";
const MIB = 2 ** 20;

export const dataFaults: readonly Fault[] = [
  {
    title: "a member has other data than the others",
    inject: async (setup) => {
      const { cluster } = setup;
      const [member] = await setup.followers();
      await cluster.etcdctl(["put", "known", ORIGINAL]);
      // A linearizable read ensures that the member has the key.
      await cluster.etcdctl(["get", "known", `--endpoints=${member.endpoint}`]);
      await replaceText(member, ORIGINAL, MODIFIED);
      return {
        expected: [
          {
            check: "same-data",
            member: member.name,
            reason: /^data differs from etcd-\d and etcd-\d: hash /,
          },
        ],
        undo: () => replaceText(member, MODIFIED, ORIGINAL),
      };
    },
  },
  {
    // The proxies read the traffic between the members, which they cannot do with TLS.
    title: "a follower receives heartbeats, but no entries",
    transport: "plain text",
    inject: async (setup) => {
      const proxies = new PeerProxies();
      const cluster = await setup.startCluster({ advertisePeer: proxies.inFrontOf });
      const rows = await Promise.all(
        cluster.members.map(async (member) => ({ member, ...(await cluster.statusOf(member)) })),
      );
      const leader = rows.find(({ isLeader }) => isLeader);
      const follower = rows.find(({ isLeader }) => !isLeader);
      if (leader === undefined || follower === undefined) throw new Error("no leader and follower");
      proxies.hold(follower.memberId);
      for (let key = 0; key < 5; key += 1)
        await cluster.etcdctl(["put", `key-${key}`, "value", `--endpoints=${leader.member.endpoint}`]);
      const { name } = follower.member;
      return {
        options: { expectation: cluster.expectation },
        expected: [{ check: "raft-lag", outcome: "warned", member: name, reason: /^\d+ entries behind: / }],
        // Linearizable reads wait for the entries.
        allowed: [{ check: "write-read", member: name, reason: /no quorum/ }],
        verdict: "unhealthy",
        undo: async () => {
          proxies.release();
          await cluster.stop();
          await proxies.stop();
        },
      };
    },
  },
  {
    title: "a member's disk is slow",
    lines: [DEFAULT_LINE],
    transport: "plain text",
    inject: async (setup) => {
      const etcd = join(await setup.newFolder(), "etcd");
      // The shell becomes etcd. strace delays each fdatasync, and exits with etcd.
      const strace = "strace -f -qq -o /dev/null -e trace=fdatasync -e inject=fdatasync:delay_exit=30000";
      const script = `#!/bin/sh\n${strace} -p $$ &\nexec '${setup.binaries.etcd}' "$@"\n`;
      await writeFile(etcd, script, { mode: 0o755 });
      const binaries = { ...setup.binaries, etcd };
      const cluster = await setup.startCluster({ size: 1, binaries, flags: ["--unsafe-no-fsync=false"] });
      // The check needs a hundred samples.
      await writeBytes(cluster.endpoints[0]!, undefined, 110, { chunkBytes: 1 });
      const reason = /^WAL fsync p99 \d\d+ ms \(\d+ samples since /;
      return {
        options: { expectation: cluster.expectation },
        expected: [{ check: "disk-latency", outcome: "warned", member: "etcd-1", reason }],
        undo: () => cluster.stop(),
      };
    },
  },
  {
    // Only for one release, because it writes a hundred megabytes.
    title: "a database is fragmented",
    lines: [DEFAULT_LINE],
    transport: "plain text",
    inject: async (setup) => {
      const cluster = await setup.startCluster({ size: 1 });
      onTestFailed(() => cluster.stop());
      await writeBytes(cluster.endpoints[0]!, undefined, 104 * MIB);
      await cluster.etcdctl(["del", "filler/", "--prefix"]);
      const revision = /"revision":(\d+)/.exec(
        await cluster.etcdctl(["endpoint", "status", "-w", "json"]),
      )?.[1];
      await cluster.etcdctl(["compact", "--physical", revision ?? ""]);
      await vi.waitFor(
        async () => {
          // An idle member can keep reporting the old size.
          await cluster.etcdctl(["put", "tick", "1"]);
          const [inUse] =
            /"dbSizeInUse":\d+/.exec(await cluster.etcdctl(["endpoint", "status", "-w", "json"])) ?? [];
          if (Number(inUse?.split(":")[1]) > 50 * MIB) throw new Error(`still ${inUse}`);
        },
        { timeout: 20_000, interval: 100 },
      );
      return {
        options: { expectation: cluster.expectation },
        expected: [
          {
            check: "fragmentation",
            outcome: "warned",
            member: "etcd-1",
            reason: /^\d+% of 1\d\d MB is free$/,
          },
        ],
        undo: () => cluster.stop(),
      };
    },
  },
];

async function replaceText(member: RawMember, from: string, to: string): Promise<void> {
  await member.kill("SIGTERM");
  await replaceInDatabase(member.dataDir, from, to);
  member.start();
  await member.ready();
}
