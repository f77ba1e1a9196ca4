/** `maintain` and `defrag` with leases that could expire while a member is defragmented. */
import { expect, onTestFinished, test } from "vitest";
import { prefixRange } from "../../lib/client";
import { getStatus } from "../../lib/client/member-status";
import { etcdOfRelease, RELEASES } from "../support/etcd";
import { cli, inEmptyFolder } from "../support/in-process";
import { RawCluster } from "../support/raw-cluster";
import { LONG_MS } from "../support/timeouts";
import { commandsIn, connectTo, fragment, grant, holdKey, localCluster, RISK } from "./support/leases";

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
  const revoke = await holdKey(member, binaries.etcdctl, {});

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
