/** `maintain` and `defrag` with leases that could expire while a member is defragmented. */
import { watch } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { prefixRange } from "../../lib/client";
import { getStatus } from "../../lib/client/member-status";
import { CliProject } from "../support/cli";
import { defaultEtcd, etcdOfRelease, RELEASES } from "../support/etcd";
import { cli, inEmptyFolder } from "../support/in-process";
import { GrpcProxy } from "../support/network/grpc-proxy";
import { RawCluster } from "../support/raw-cluster";
import { LONG_MS, WAIT } from "../support/timeouts";
import {
  commandsIn,
  connectTo,
  connectToProject,
  fragment,
  grant,
  holdKey,
  localCluster,
  RISK,
} from "./support/leases";

const LONG = { timeout: LONG_MS };

test("maintain: keeps a key with a short lease, and names the command that defragments", LONG, async () => {
  const { project, member } = await localCluster(3, 200);
  const { dbSizeBytes } = await getStatus(member);

  const output = await project.succeeds("maintain");
  const [skip = ""] = /^defragmentation +skipped .*/m.exec(output) ?? [];
  expect(skip, output).toMatch(RISK);
  expect((await getStatus(member)).dbSizeBytes).toBeGreaterThanOrEqual(dbSizeBytes);
  expect((await member.call(({ kv }, call) => kv.range(prefixRange("/leased/"), call))).count).toBe("1");

  const advice = await project.succeeds("verify", "--checks", "fragmentation");
  expect(advice).toContain("defrag requires --allow-downtime");
  const refused = await project.run(commandsIn(advice)[0]!);
  expect(refused.code, refused.output).toBe(2);
  expect(refused.stderr).toMatch(
    /a lease of 5 s .*\n.*stop the applications.*\n.*run the same command with --allow-downtime/,
  );

  expect(commandsIn(skip)).toEqual([["defrag", "--allow-downtime"]]);
  expect((await project.succeeds(...commandsIn(skip)[0]!)).match(/ → /g)).toHaveLength(3);
  expect(await project.succeeds("maintain")).toMatch(/^defragmentation +ok +not needed/m);
});

test.each(RELEASES)("defrag: finds one short lease among 10,000 with etcd %s", LONG, async (release) => {
  inEmptyFolder();
  const binaries = await etcdOfRelease(release);
  const cluster = await RawCluster.start({ binaries });
  onTestFinished(() => cluster.stop());
  const member = connectTo(cluster.endpoints, undefined);
  await fragment(member, 30);
  for (let count = 0; count < 10_000; count += 200) {
    await Promise.all(Array.from({ length: 200 }, () => grant(member, 3600)));
  }
  const { revoke } = await holdKey(member, binaries.etcdctl, {});

  const leader = await cluster.leader();
  const follower = cluster.members.find(({ name }) => name !== leader)!.endpoint;
  for (const endpoints of [cluster.endpoints.join(), follower]) {
    expect((await cli("defrag", "--endpoints", endpoints)).stderr, endpoints).toMatch(RISK);
  }

  await revoke();
  const { code, stdout, stderr } = await cli("defrag", "--endpoints", follower);
  expect(code, stderr).toBe(0);
  expect(stdout).toContain(" → ");
});

test(
  "defrag: stops after a pause that was too long for a lease, even if that has expired",
  LONG,
  async () => {
    inEmptyFolder();
    const binaries = await defaultEtcd();
    const cluster = await RawCluster.start({ binaries });
    onTestFinished(() => cluster.stop());
    const leader = await cluster.leader();
    const [first, ...others] = cluster.members.toSorted(
      (a, b) => +(a.name === leader) - +(b.name === leader),
    );
    const proxy = await GrpcProxy.to(first!.endpoint);
    const defrag = (...options: string[]) =>
      cli("defrag", "--endpoints", [proxy, ...others].map(({ endpoint }) => endpoint).join(), ...options);

    const member = connectTo([others[0]!.endpoint], undefined);
    /** Delays the first member's defragmentation until a lease has expired. */
    const withLongPause = async (...options: string[]) => {
      // The database is so small that the expected pause is far below the lease.
      await fragment(member, 10, 0);
      const { stopRenewing } = await holdKey(member, binaries.etcdctl, {});
      proxy.held = "Defragment";
      const running = defrag(...options);
      await vi.waitUntil(() => proxy.waiting.length > 0, WAIT);
      stopRenewing();
      await expect.poll(() => cluster.etcdctl(["lease", "list"]), WAIT).toContain("found 0 leases");
      await proxy.release();
      return running;
    };

    const stopped = await withLongPause();
    expect(stopped.stderr).toMatch(
      /stopped before etcd-\d: etcd-\d paused for .*, so a lease of 5 s could expire/,
    );
    expect(stopped.stdout.match(/ → /g)).toHaveLength(1);
    expect(stopped.code).toBe(2);
    // The application has stopped, as the advice says.
    const { stdout } = await defrag();
    for (const { name } of others) expect(stdout).toMatch(new RegExp(`^${name}: .* → `, "m"));

    const allowed = await withLongPause("--allow-downtime");
    expect(allowed.stdout.match(/ → /g), allowed.stderr).toHaveLength(3);

    // A lease that is only granted during the pause counts too. Another one, which expires, measures the pause.
    await fragment(member, 10, 0);
    proxy.held = "Defragment";
    const running = defrag();
    await vi.waitUntil(() => proxy.waiting.length > 0, WAIT);
    await grant(member, 3);
    await expect.poll(() => cluster.etcdctl(["lease", "list"]), WAIT).toContain("found 0 leases");
    await holdKey(member, binaries.etcdctl, {});
    await proxy.release();
    expect((await running).stderr).toMatch(/stopped before .*, so a lease of 5 s could expire/);
  },
);

test(
  "defrag: a repeated command does not get past a long pause, until that member restarts",
  LONG,
  async () => {
    const project = await CliProject.create();
    await project.succeeds("up");
    const { member, env } = connectToProject(project, 0);
    await fragment(member, 30, 60);
    const watchers = Object.keys(project.running()).map((name) =>
      watch(join(project.memberFolder(name).dataDir, "member/snap"), (_, file) => {
        if (file?.startsWith("db.tmp")) freeze(name);
      }),
    );
    let slow: string | undefined;
    function freeze(name: string): void {
      slow = name;
      process.kill(project.pid(name), "SIGSTOP");
      for (const watcher of watchers) watcher.close();
    }

    // The first member that copies its database is frozen until a lease has expired.
    const first = project.start(["defrag"]);
    await vi.waitUntil(() => slow, WAIT);
    const other = connectToProject(project, slow === "etcd-0" ? 1 : 0).member;
    const ID = await grant(other, 3);
    const ttl = async () =>
      (await other.call(({ leaseClient }, call) => leaseClient.leaseTimeToLive({ ID }, call))).TTL;
    await expect.poll(ttl, WAIT).toBe("-1");
    process.kill(project.pid(slow!), "SIGCONT");
    await first.result;

    await fragment(member, 30, 0);
    await holdKey(member, project.etcd.etcdctl, env);
    const refused = await project.run(["defrag"]);
    expect(refused.stderr).toContain(`${slow} paused for`);
    expect(refused.stdout).not.toContain(" → ");

    await project.succeeds("roll", "--all");
    expect((await project.run(["defrag"])).stdout).toContain(" → ");
  },
);
