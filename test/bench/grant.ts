import { prefixRange, type MemberClient } from "../../lib/client";
import { withLocalCluster, type LocalCluster } from "./local-cluster";
import { medianTimes, row, type Command } from "./measure";

const USERS = [100, 1000];

/** Compares `grant` with the calls of etcdctl that list the same permissions. */
export async function benchGrant(rounds: number): Promise<string[][]> {
  const rows: string[][] = [];
  for (const users of USERS) {
    await withLocalCluster(async (cluster) => {
      await addUsers(cluster.member, users);
      rows.push(...compare(cluster, users, rounds));
    });
  }
  return rows;
}

/** Creates users, each with its own role and prefix. */
async function addUsers(member: MemberClient, count: number): Promise<void> {
  const names = Array.from({ length: count }, (_, index) => `app-${index}`);
  // The roles come first, because etcd reads the permissions of all users again after each change.
  for (const name of names) {
    const perm = { permType: "Readwrite", ...prefixRange(`/${name}/`) } as const;
    await member.call(({ auth }, call) => auth.roleAdd({ name }, call));
    await member.call(({ auth }, call) => auth.roleGrantPermission({ name, perm }, call));
  }
  for (const name of names) {
    await member.call(({ auth }, call) => auth.userAdd({ name, options: { no_password: true } }, call));
    await member.call(({ auth }, call) => auth.userGrantRole({ user: name, role: name }, call));
  }
}

function compare({ cli, etcdctl }: LocalCluster, users: number, rounds: number): string[][] {
  const theirs = { list: etcdctl("user list"), show: etcdctl("user get app-0 --detail") };
  const ours = { list: cli("grant"), verify: cli("verify"), up: cli("up") };

  const times = medianTimes([...Object.values(theirs), ...Object.values(ours)], rounds);
  const of = ({ label }: Command): number => times.get(label)!;
  const tookMs = of(theirs.list) + users * of(theirs.show);
  return [
    row(`${users} users, the list: ${users + 1} calls of etcdctl`, tookMs),
    row("– grant", of(ours.list), { label: "etcdctl", tookMs }),
    row(`${users} users: verify`, of(ours.verify)),
    row(`${users} users: up, no changes`, of(ours.up)),
  ];
}
