import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { defaultEtcd } from "../support/etcd";
import { isRoot } from "../support/private-machine";
import { SLOW_MS } from "../support/timeouts";
import type { JoiningMember } from "./support/joining-member";
import { change, expectToBeBack, idOf, listed, LONG_POLL } from "./support/membership";
import { RealCluster } from "./support/real-cluster";

// The drills in test/e2e/aws also replace members and disks, on several releases.
describe.skipIf(!isRoot)("etcd-join", () => {
  let real: RealCluster;
  let first: JoiningMember;
  let second: JoiningMember;
  let third: JoiningMember;

  beforeAll(async () => {
    real = await RealCluster.create(await defaultEtcd());
    [first, second, third] = real.members;
    await Promise.all([first.start(), second.start()]);
    await first.etcdctl("put", "precious", "data");
  }, SLOW_MS);
  afterAll(() => real?.remove());

  test("starts a late member of the initial cluster as new", async () => {
    const idBefore = await idOf(first, third);
    const { isReady, log } = await third.start();
    expect(isReady, log).toBe(true);
    expect(log).not.toMatch(/etcd-join: member/);
    expect(await idOf(first, third)).toBe(idBefore);
    expect(await real.surroundings.read("status/etcd-2/joined-demo")).toBe("");
  });

  test("starts a member that has its data without asking the others", async () => {
    await third.kill();
    await real.surroundings.setS3Connectivity("closed");
    const { exitCode, stdout, stderr } = await third.runJoin();
    await real.surroundings.setS3Connectivity("open");
    expect({ exitCode, stdout, stderr }).toEqual({ exitCode: 0, stdout: "", stderr: "" });
  });

  test("rejoins as a voting member even if add fails after remove", async () => {
    const idBefore = await idOf(first, third);
    await third.loseVolume();
    await third.succeed(`cd /usr/local/bin; mv etcdctl real
printf '#!/bin/sh\\n[ "$2" != add ] && exec /usr/local/bin/real "$@"' >etcdctl; chmod +x etcdctl`);
    await expect.poll(async () => (await third.runJoin()).stderr, LONG_POLL).toContain("member add failed");
    await third.succeed("cd /usr/local/bin; mv real etcdctl");
    expect(await third.startUntilReady()).not.toContain("member remove");
    await expectToBeBack(first, third, idBefore);
  });

  test("rejoins with authentication as soon as the member has a user", async () => {
    const idBefore = await idOf(first, third);
    for (const words of ["user add root:secret", "user grant-role root root", "auth enable"])
      await first.etcdctl(...words.split(" "));
    // The login counts towards the dial timeout, and hashing a password is slow on a busy machine.
    const asRoot = (line: string) =>
      first.etcdctl("--user=root:secret", "--dial-timeout=60s", ...line.split(" "));
    await third.loseVolume();
    const { exitCode, stderr } = await third.runJoin();
    expect(exitCode).toBe(1);
    expect(stderr).toContain("run `cdktf-etcd roll`");
    await asRoot("user add etcd-2-server --no-password");
    await asRoot("user grant-role etcd-2-server root");
    await third.startUntilReady();
    await asRoot("auth disable");
    await expectToBeBack(first, third, idBefore);
  });

  test("does not start a member with an empty volume while the others do not respond", async () => {
    const refusal = async () => {
      const { exitCode, stderr } = await third.runJoin();
      expect(exitCode).toBe(1);
      return stderr;
    };
    const joinedBefore =
      /^etcd: REFUSED to start: .* the other members are unreachable or have no quorum\. The cluster already exists/m;
    await third.loseVolume();
    await Promise.all([first.kill("STOP"), second.kill("STOP")]);
    const ofFrozen = await third.runJoin();
    await Promise.all([first.kill("CONT"), second.kill("CONT")]);
    expect(ofFrozen.stderr).toMatch(joinedBefore);
    await Promise.all([first.kill(), second.kill()]);

    // From the record in the bucket, or the one on the volume if the bucket is unreachable.
    expect(await refusal()).toMatch(joinedBefore);
    expect(await third.console()).toContain("etcd: REFUSED to start: ");
    await real.surroundings.setS3Connectivity("closed");
    expect(await refusal()).toMatch(/the bucket, .* cannot be read/);
    await third.succeed("touch /var/lib/etcd/bootstrapped");
    expect(await refusal()).toMatch(/^[^`]*`cdktf-etcd restore`.* status\/\*\/joined-demo from the bucket/);
    await real.surroundings.setS3Connectivity("open");

    await Promise.all([first.startUntilReady(), second.startUntilReady()]);
    await third.startUntilReady();
  });

  test("keeps the data on a new instance if the member is listed", async () => {
    await third.replaceInstance();
    expect(await third.startUntilReady()).not.toContain("etcd-join:");
  });

  test("does not add a removed member again after a reboot", async () => {
    await third.kill();
    await change(first, "remove", third);
    expect(await third.runJoin()).toMatchObject({ exitCode: 0, stdout: "" });
    expect(await listed(first)).toHaveLength(2);
  });

  test("moves the data of a removed member aside on a new instance, and joins as a learner", async () => {
    await third.replaceInstance();
    await third.startUntilReady();
    await expectToBeBack(first, third, "not listed", [third.name]);
    await third.succeed("ls /var/lib/etcd/data.removed-*/member/wal/*.wal");
  });

  test("keeps the data on a new instance if the others do not respond", async () => {
    for (const member of real.members) await member.kill();
    await third.replaceInstance();
    expect(await third.runJoin()).toMatchObject({ exitCode: 0, stdout: "" });
    await third.succeed("ls /var/lib/etcd/data/member/wal/*.wal");
  });

  test("starts a new cluster only if no member has joined one with this token", async () => {
    await third.loseVolume();
    await real.surroundings.delete("status/etcd-2/joined-demo");
    expect((await third.runJoin()).stderr).toContain("The cluster already exists");
    for (const { name } of [first, second]) await real.surroundings.delete(`status/${name}/joined-demo`);
    await real.surroundings.put("status/etcd-0/joined-demo-2", "");
    const { exitCode, stdout } = await third.runJoin();
    expect({ exitCode, stdout }).toEqual({ exitCode: 0, stdout: "" });
    expect(await third.succeed("cat /run/etcd/join.env")).toBe("");
  });
});
