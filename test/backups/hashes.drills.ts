/** Hashes block writes, so only some commands ask for them. The others must find corrupt data without them. */
import { readFileSync, rmSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { LONG_TIMEOUT } from "../support/backup-project";
import { LONG_MS, WAIT } from "../support/timeouts";
import { BAD, hashedCluster } from "./support/hashed-cluster";

const OPTIONS = { timeout: LONG_MS };

test("large databases: are hashed only on request, and before members change", OPTIONS, async () => {
  const { project, hashes, growAboveLimit, follow, leader, damage } = await hashedCluster();
  const total = async () => (await hashes(0)) + (await hashes(1)) + (await hashes(2));
  await growAboveLimit();
  const before = await total();

  const report = await project.run(`verify ${LONG_TIMEOUT}`);
  const [, advice = ""] = report.split("– data consistency: not compared");
  for (const command of ["up", "roll --all --dry-run", `backup take ${LONG_TIMEOUT}`])
    await project.run(command);
  expect(await total()).toBe(before);

  expect((await follow(advice)).match(/requests may pause/g)).toHaveLength(3);
  expect(await total()).toBe(before + 3);
  for (const index of [0, 1, 2]) expect(await hashes(index, "hash"), "reads before HashKV").toBe(1);

  // A member without data would get a copy of the leader's.
  const damaged = await leader();
  const lost = `etcd-${(damaged + 1) % 3}`;
  await damage(damaged);
  await project.cli.signal(lost, "SIGKILL");
  rmSync(project.cli.memberFolder(lost).dataDir, { recursive: true });

  expect(await project.run("up", 4)).toContain("the running members have different data");
  expect(project.cli.pids(), "lost write").not.toHaveProperty(lost);
});

test("single member: is never hashed", OPTIONS, async () => {
  const { project, hashes } = await hashedCluster({ members: 1 });

  for (const command of ["verify --checks same-data", "backup take", "defrag", "up"])
    await project.run(command);

  expect(await hashes(0)).toBe(0);
});

test("waiting for health: does not repeat hashes", OPTIONS, async () => {
  const { project, hashes } = await hashedCluster();
  const before = await hashes(0);

  // All members respond, so the checks run again and again.
  const add = `member add extra --learner --peer-urls=http://127.0.0.1:${project.cli.firstPort + 9}`;
  await expect.poll(async () => (await project.cli.etcdctl(add.split(" "))).code, WAIT).toBe(0);
  await project.run("verify --wait 5s --checks learners,same-data", 1);
  expect(await hashes(0)).toBe(before + 1);

  await project.cli.signal("etcd-2", "SIGKILL");
  expect(await project.run("defrag --timeout 3s", 4)).toContain("while all of them are healthy");
  expect(await hashes(0)).toBe(before + 1);
});

test("defrag: refuses small databases that differ", OPTIONS, async () => {
  const { project, damage } = await hashedCluster();
  await damage(1);

  expect(await project.run("defrag", 4)).toContain("data differs");
});

test("large databases: roll hashes once; maintenance and restore do not", OPTIONS, async () => {
  const { project, hashes, growAboveLimit } = await hashedCluster();
  await growAboveLimit();
  await project.take();
  const before = await hashes(0);

  for (const command of ["status", "defrag", "maintain"]) await project.run(command);
  expect(await project.run("verify --wait --output prometheus")).toMatch(/check="same-data".*} 3/);
  expect(await hashes(0)).toBe(before);

  await project.run("roll etcd-1 etcd-2");
  expect(await hashes(0)).toBe(before + 1);

  expect((await project.restore()).output).not.toContain("comparing its data");
  expect(await hashes(0)).toBe(0);
});

test("roll: first repairs a large leader that is damaged without an alarm", OPTIONS, async () => {
  const { project, growAboveLimit, leader, damage, follow, expectRepaired } = await hashedCluster();
  await growAboveLimit();
  const damaged = await leader();
  await damage(damaged);

  const [, repair] = (await project.run("roll --all")).split("the plan has changed\n");
  expect(repair?.match(/^etcd-\d: .*/m)?.[0]).toBe(`etcd-${damaged}: replace, its data is corrupt`);
  await expectRepaired();

  await damage(await leader());
  await follow(await project.run(`verify --checks same-data ${LONG_TIMEOUT}`, 1));
  await expectRepaired();
});

test.each(["follower", "leader"])("compactHashCheck: finds a damaged large %s", OPTIONS, async (role) => {
  const cluster = await hashedCluster({ etcd: { settings: { compactHashCheckTime: "1s" } } });
  const { project, statuses } = cluster;
  await cluster.growAboveLimit();
  const damaged = ((await cluster.leader()) + (role === "leader" ? 0 : 1)) % 3;
  await cluster.damage(damaged);
  await project.run(`verify ${LONG_TIMEOUT}`);

  await project.etcdctl(`compact ${(await statuses())[0]!.revision}`);
  await expect.poll(async () => (await statuses()).every(({ alarms }) => alarms.length > 0), WAIT).toBe(true);

  const report = await project.run(`verify ${LONG_TIMEOUT}`, 1);
  expect(report).toMatch(new RegExp(`etcd-${damaged} \\S+ data differs`));

  const backup = await project.take();
  expect(backup).toMatch(/^\d/);
  expect(gunzipSync(readFileSync(project.pathOf(backup))).includes(BAD)).toBe(false);

  const advice = report.slice(report.indexOf("data differs"));
  expect(advice).toMatch(/Run\s+`cdktf-etcd\s+up/);
  expect(await cluster.follow(advice)).toContain(`etcd-${damaged}: moved its data to`);
  await cluster.expectRepaired();
});

test(
  "up: compares an idle cluster in which a member has restarted since the compaction",
  OPTIONS,
  async () => {
    const { project, statuses, expectRepaired } = await hashedCluster();
    const { cli } = project;
    await expectRepaired();
    await project.etcdctl(`compact --physical ${(await statuses())[0]!.revision}`);
    await cli.signal("etcd-1", "SIGTERM");
    await expect.poll(() => cli.pids(), WAIT).not.toHaveProperty("etcd-1");
    await cli.signal("etcd-2", "SIGKILL");
    rmSync(cli.memberFolder("etcd-2").dataDir, { recursive: true });

    await project.run("up");

    await expectRepaired();
  },
);

test("large databases without a majority: the documented steps restore the sound copy", OPTIONS, async () => {
  const { project, growAboveLimit, damage, follow, expectRepaired } = await hashedCluster({ members: 2 });
  await growAboveLimit();
  await damage(0);
  const refusal = await project.run("roll --all", 4);

  await project.run(`etcdctl --endpoints ${project.cli.endpoints(2)[1]} snapshot save sound.db`);
  await follow(refusal.replace("NAME", "sound.db --yes"));

  await expectRepaired();
});

test(
  "up: finds damage in an idle cluster, although the hashes of its last compaction agree",
  OPTIONS,
  async () => {
    const { project, statuses, damage, expectRepaired } = await hashedCluster();
    await expectRepaired();
    await project.etcdctl(`compact --physical ${(await statuses())[0]!.revision}`);
    for (const name of ["etcd-0", "etcd-1", "etcd-2"]) {
      await expect
        .poll(() => readFileSync(project.cli.memberFolder(name).logFile, "utf8"), WAIT)
        .toContain("storing new hash");
    }
    await damage(1);

    expect(await project.run("verify --checks same-data", 1)).toContain("data differs");
    expect(await project.run("up")).toContain("etcd-1: replace");
    await expectRepaired();
  },
);
