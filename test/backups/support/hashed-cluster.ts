import { expect } from "vitest";
import { ClusterClient } from "../../../lib/client";
import { getStatus } from "../../../lib/client/member-status";
import { MAX_HASHED_BYTES } from "../../../lib/cluster/etcd-release";
import { BackupProject } from "../../support/backup-project";
import type { ProjectOptions } from "../../support/cli";
import { corruptOnMachine } from "../../support/corruption";
import { WAIT } from "../../support/timeouts";

export const [GOOD, BAD] = ["original-data", "modified-data"];
const MIB = 2 ** 20;

/** A local cluster without TLS, whose hashes are counted. Members are given by their index. */
export async function hashedCluster({ members = 3, ...options }: ProjectOptions = {}) {
  const project = await BackupProject.create({ ...options, members, tls: false });
  const { cli } = project;
  const endpoints = cli.endpoints(members);
  const withClient = <T>(use: (client: ClusterClient) => Promise<T>): Promise<T> =>
    ClusterClient.with({ endpoints, callTimeoutMs: 60_000 }, use);
  const statuses = () => withClient(({ all }) => Promise.all(all.map((member) => getStatus(member))));
  await project.run("up");
  await project.etcdctl(`put /app/a ${GOOD}`);

  return {
    project,
    statuses,
    leader: async () => (await statuses()).findIndex(({ isLeader }) => isLeader),

    /** How many hashes the member has computed since its start. `hash_rev` counts HashKV, and `hash` counts Hash. */
    hashes: async (index: number, metric: "hash_rev" | "hash" = "hash_rev"): Promise<number> => {
      const metrics = await (await fetch(`${endpoints[index]}/metrics`)).text();
      return Number(new RegExp(`^etcd_mvcc_${metric}_duration_seconds_count (\\d+)`, "m").exec(metrics)![1]);
    },

    growAboveLimit: async (): Promise<void> => {
      await withClient(async ({ all }) => {
        for (let bytes = 0; bytes <= MAX_HASHED_BYTES; bytes += MIB) {
          const request = { key: Buffer.from(`/fill/${bytes}`), value: Buffer.alloc(MIB) };
          await all[0]!.call(({ kv }, call) => kv.put(request, call));
        }
      });
      const isLarge = async () =>
        (await statuses()).every((status) => status.dbSizeInUseBytes! > MAX_HASHED_BYTES);
      await expect.poll(isLarge, WAIT).toBe(true);
    },

    /** The member keeps running, so a leader stays the leader. */
    damage: async (index: number): Promise<void> => {
      const { code, output } = await cli.shell(
        corruptOnMachine(cli.memberFolder(`etcd-${index}`).dataDir, GOOD, BAD),
      );
      expect(code, output).toBe(0);
    },

    follow: (advice: string): Promise<string> =>
      project.run(/run `cdktf-etcd (.*?)`/i.exec(advice.replaceAll(/\s+/g, " "))?.[1] ?? expect.fail(advice)),

    expectRepaired: async (): Promise<void> => {
      for (const endpoint of endpoints) {
        const value = await project.etcdctl(`get /app/a --print-value-only --endpoints=${endpoint}`);
        expect(value, "lost write").toBe(`${GOOD}\n`);
      }
    },
  };
}
