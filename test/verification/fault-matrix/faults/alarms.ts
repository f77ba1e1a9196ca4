import { expect } from "vitest";
import { status } from "../../../../lib/verification";
import type { RawMember } from "../../../support/raw-cluster";
import { post, writeBytes } from "../../support/gateway";
import type { Fault } from "../fault";
import { quotaBytes, type FaultSetup } from "../support/setup";

const CHUNK_BYTES = 2 ** 16;

/** Writes until each database reaches this share of its quota. */
export async function fill(
  { cluster, tls }: Pick<FaultSetup, "cluster" | "tls">,
  share: number,
): Promise<void> {
  const { endpoints } = cluster;
  // A member that does not respond in time would look empty.
  const options = { endpoints, tls, callTimeoutMs: 20_000 };
  for (let round = 0; ; round += 1) {
    const sizes = (await status(options)).map((member) => member.status?.dbSizeBytes ?? 0);
    const missingBytes = share * quotaBytes - Math.min(...sizes);
    if (missingBytes <= 0) return;
    // The reported size lags behind the writes, so each round closes only a part of the gap.
    await writeBytes(endpoints[0]!, tls, missingBytes / 4, {
      prefix: `filler/${round}/`,
      chunkBytes: CHUNK_BYTES,
    });
  }
}

/** From etcd's documentation: https://etcd.io/docs/v3.5/op-guide/maintenance/#space-quota */
async function freeSpace({ cluster }: FaultSetup): Promise<void> {
  await cluster.etcdctl(["del", "filler/", "--prefix"]);
  const status = await cluster.etcdctl(["endpoint", "status", "-w", "json"]);
  const revision = /"revision":(\d+)/.exec(status)?.[1] ?? "";
  await cluster.etcdctl(["compact", "--physical", revision]);
  await cluster.etcdctl(["defrag"]);
  await cluster.etcdctl(["alarm", "disarm"]);
}

export const alarmFaults: readonly Fault[] = [
  {
    title: "etcd found the data of a member to be corrupt",
    inject: async (setup) => {
      const [member] = await setup.followers();
      await raise(setup, member, "ACTIVATE");
      return {
        expected: [{ check: "no-alarms", member: member.name, reason: /^raised the alarm CORRUPT$/ }],
        allowed: [{ check: "write-read", reason: /corrupt/i }],
        undo: () => raise(setup, member, "DEACTIVATE"),
      };
    },
  },
  {
    title: "the database is nearly full",
    inject: async (setup) => {
      await fill(setup, 0.77);
      return {
        expected: setup.cluster.members.map(({ name }) => ({
          check: "database-size",
          outcome: "warned",
          member: name,
          reason: /quota/,
        })),
        undo: () => freeSpace(setup),
      };
    },
  },
  {
    title: "the database is full",
    inject: async (setup) => {
      // etcd raises the alarm only when it rejects a write.
      const writes = writeBytes(setup.cluster.endpoints[0]!, setup.tls, 2 * quotaBytes, {
        chunkBytes: CHUNK_BYTES,
      });
      await expect(writes).rejects.toThrow("database space exceeded");
      return {
        expected: [{ check: "no-alarms", reason: /^raised the alarm NOSPACE$/ }],
        allowed: [{ check: "no-alarms", reason: /^raised the alarm NOSPACE$/ }],
        undo: () => freeSpace(setup),
      };
    },
  },
];

/** Raises or clears the alarm for corrupt data (server/etcdserver/corrupt.go). etcdctl can only clear it. */
async function raise({ tls }: FaultSetup, { endpoint, name }: RawMember, action: string): Promise<void> {
  const list = await post(endpoint, "/v3/cluster/member/list", {}, tls);
  const { members } = JSON.parse(list) as { members: { ID: string; name: string }[] };
  const memberID = members.find((member) => member.name === name)?.ID;
  await post(endpoint, "/v3/maintenance/alarm", { action, memberID, alarm: "CORRUPT" }, tls);
}
