import { prefixRange, type MemberClient } from "../../lib/client";
import { withLocalCluster, type LocalCluster } from "./local-cluster";
import { medianTimes, row, type Command } from "./measure";

const USERS = [100, 1000];

/** Compares `grant` with the calls of etcdctl that make the same changes, or list the same permissions. */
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

/** Creates users as `grant` does, each with its own role and prefix. */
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
  const theirs = {
    create: [
      etcdctl("role add theirs"),
      etcdctl("role grant-permission theirs readwrite /a/ --prefix"),
      etcdctl("user add theirs --no-password"),
      etcdctl("user grant-role theirs theirs"),
    ],
    extend: etcdctl("role grant-permission theirs read /b/ --prefix"),
    list: etcdctl("user list"),
    show: etcdctl("user get theirs --detail"),
  };
  const ours = {
    create: cli("grant ours --prefix /a/ --read --write"),
    extend: cli("grant ours --prefix /b/ --read"),
    list: cli("grant"),
    verify: cli("verify"),
    up: cli("up"),
  };
  const cleanUp = ["theirs", "ours"].flatMap((name) => [
    etcdctl(`user delete ${name}`),
    etcdctl(`role delete ${name}`),
  ]);

  const times = medianTimes([...Object.values(theirs).flat(), ...Object.values(ours), ...cleanUp], rounds);
  const of = (...commands: Command[]): number =>
    commands.reduce((sum, { label }) => sum + times.get(label)!, 0);
  const pair = (job: string, tookMs: number, own: Command): string[][] => [
    row(`${users} users, ${job}`, tookMs),
    row("– grant", of(own), { label: "etcdctl", tookMs }),
  ];
  return [
    ...pair("a new user: 4 calls of etcdctl", of(...theirs.create), ours.create),
    ...pair("a second prefix: 1 call of etcdctl", of(theirs.extend), ours.extend),
    ...pair(`the list: ${users + 1} calls of etcdctl`, of(theirs.list) + users * of(theirs.show), ours.list),
    row(`${users} users: verify`, of(ours.verify)),
    row(`${users} users: up, no changes`, of(ours.up)),
  ];
}
