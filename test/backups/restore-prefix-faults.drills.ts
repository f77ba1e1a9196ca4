/** `restore --prefix` while members fail, and while roles change. */
import { expect, test } from "vitest";
import { settle } from "../../lib/client";
import { getStatus } from "../../lib/client/member-status";
import { numbered, PrefixProject } from "./support/prefix-project";

/** With this limit, the writes take long enough for a fault. */
const etcd = { settings: { maxTxnOps: 8 } };
const KEYS = numbered("/shop/", 3000);
const ALL_CREATED = { created: 3000, changedMeanwhile: 0 };

async function startAndLose(members: number): Promise<PrefixProject> {
  const cluster = await PrefixProject.start({ members, etcd });
  await cluster.lose("/shop/", KEYS, 8);
  return cluster;
}

/** Waits until a key exists. @returns whether keys are still missing then */
async function untilWritten(cluster: PrefixProject, key: string): Promise<boolean> {
  const has = async (name: string): Promise<boolean> => name in (await cluster.read(name));
  await expect.poll(() => has(key), { timeout: 120_000, interval: 5 }).toBe(true);
  return !(await has("/shop/002999"));
}

async function leaderOf({ client }: PrefixProject): Promise<string> {
  const statuses = await Promise.all(client.all.map((member) => settle(getStatus(member))));
  return `etcd-${statuses.findIndex((status) => status.ok && status.value.isLeader)}`;
}

test("restore --prefix: survives the death of two leaders among five members, and refuses without a quorum", async () => {
  const cluster = await startAndLose(5);
  const { cli } = cluster.project;
  const killLeaders = async (): Promise<void> => {
    for (const key of ["/shop/000100", "/shop/001000"]) {
      expect(await untilWritten(cluster, key)).toBe(true);
      await cli.signal(await leaderOf(cluster), "SIGKILL");
    }
  };

  const [result] = await Promise.all([cluster.restorePrefix({ prefix: "/shop/" }), killLeaders()]);
  expect(result).toMatchObject(ALL_CREATED);
  expect(await cluster.read("/shop/")).toEqual(KEYS);

  await cluster.put({ "/shop/000000": "changed" });
  expect(await cluster.restore("--prefix /shop/ --overwrite --yes")).toContain("replaced 1 value");

  await cluster.delete("/shop/");
  await cli.signal(Object.keys(cli.running())[0]!, "SIGKILL");
  expect(await cluster.restore("--prefix /shop/ --yes", 4)).toMatch(
    /no (quorum|leader)[^]*nothing was changed/,
  );
  await cluster.project.run("up --yes");
  expect(await cluster.read("/shop/")).toEqual({});
});

test("restore --prefix: counts a write that is applied after its timeout", async () => {
  const cluster = await startAndLose(3);
  const { cli } = cluster.project;
  const signalAll = (names: readonly string[], signal: NodeJS.Signals): Promise<unknown> =>
    Promise.all(names.map((name) => cli.signal(name, signal)));

  // The leader has the write in its log, and commits it when the followers are back.
  const freezeFollowers = async (): Promise<void> => {
    for (const key of ["/shop/000100", "/shop/000600", "/shop/001100", "/shop/001600"]) {
      expect(await untilWritten(cluster, key)).toBe(true);
      const leader = await leaderOf(cluster);
      const followers = Object.keys(cli.running()).filter((name) => name !== leader);
      await signalAll(followers, "SIGSTOP");
      const read = cluster.client.all[Number(leader.at(-1))]!.call(
        ({ kv }, call) => kv.range({ key: Buffer.from(key) }, call),
        { callTimeoutMs: 2000 },
      );
      await settle(read);
      await signalAll(followers, "SIGCONT");
    }
  };

  const restored = cluster.restorePrefix({ prefix: "/shop/", callTimeout: "1s" });
  const [result] = await Promise.all([restored, freezeFollowers()]);
  expect(result).toMatchObject(ALL_CREATED);
  expect(await cluster.read("/shop/")).toEqual(KEYS);
});

test("restore --prefix: keeps writing while roles change", async () => {
  const cluster = await startAndLose(3);
  const state = { isRestoring: true };
  const addRoles = async (): Promise<void> => {
    const member = cluster.client.all[0]!;
    for (let number = 0; state.isRestoring; number += 1) {
      await member.call(({ auth }, call) => auth.roleAdd({ name: `role-${number}` }, call));
    }
  };

  const restored = cluster.restorePrefix({ prefix: "/shop/" }).finally(() => (state.isRestoring = false));
  const [result] = await Promise.all([restored, addRoles()]);
  expect(result).toMatchObject(ALL_CREATED);
});
