/** etcd-join in rare states. The tests share a cluster and run in this order. */
import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TestAuthority, type CertificateFiles } from "../support/certificates";
import { defaultEtcd } from "../support/etcd";
import { isRoot } from "../support/private-machine";
import { stopAfterFailure } from "../support/stop-after-failure";
import { SLOW_MS } from "../support/timeouts";
import type { JoiningMember } from "./support/joining-member";
import { change, expectToBeBack, idOf, listed, LONG_POLL } from "./support/membership";
import { RealCluster } from "./support/real-cluster";

describe.skipIf(!isRoot)("etcd-join", () => {
  stopAfterFailure();
  let real: RealCluster;
  let first: JoiningMember;
  let second: JoiningMember;
  let third: JoiningMember;

  beforeAll(async () => {
    real = await RealCluster.create(await defaultEtcd());
    [first, second, third] = real.members;
    await Promise.all([first.start(), second.start()]);
    await first.etcdctl("put", "precious", "data");
    await third.startUntilReady();
  }, SLOW_MS);
  afterAll(() => real?.remove());

  test("continues after a crash between add and start", async () => {
    const idBefore = await idOf(first, third);
    await third.loseVolume();
    await first.etcdctl("member", "remove", idBefore);
    const add = () => first.etcdctl("member", "add", third.name, `--peer-urls=${third.member.peerUrl}`);
    await expect.poll(add, { timeout: 60_000 }).toContain("added");
    expect((await third.runJoin()).stdout).toBe("");
    expect(await third.startUntilReady()).not.toMatch(/etcd-join: member/);
    await expectToBeBack(first, third, idBefore);
  });

  test("rejoins a member that has only lost its WAL", async () => {
    const idBefore = await idOf(first, third);
    await third.kill();
    await third.succeed("rm -rf /var/lib/etcd/data/member/wal");
    await third.startUntilReady();
    await expectToBeBack(first, third, idBefore);
  });

  test("joins beside a member with line feeds in its name, and does not write that name", async () => {
    const name = "etcd-2=a,b\nPYTHONPATH=/tmp\nLAST";
    const idBefore = await idOf(first, third);
    const firstId = await idOf(first, first);
    const secondId = await idOf(first, second);
    await second.kill();
    await second.succeed("mv /usr/local/bin/etcd /usr/local/bin/real");
    await second.machine.install("/usr/local/bin/etcd", `#!/bin/sh\nETCD_NAME='${name}' exec real`);
    await second.startUntilReady();
    await third.loseVolume();

    await third.startUntilReady();

    const lines = (await third.succeed("cat /run/etcd/join.env")).split("\n");
    expect(lines).toHaveLength(2);
    expect(lines[1]).toContain(`${firstId}=${first.member.peerUrl}`);
    expect(lines[1]).toContain(`${secondId}=${second.member.peerUrl}`);
    // The new member learns the names from the cluster.
    expect((await listed(third)).map((member) => member.name).sort()).toEqual(["etcd-0", "etcd-2", name]);

    await second.kill();
    await second.succeed("mv /usr/local/bin/real /usr/local/bin/etcd");
    await second.startUntilReady();
    await expectToBeBack(first, third, idBefore);
  });

  test("refuses a peer URL with special characters before any change, until it is corrected", async () => {
    const idBefore = await idOf(first, third);
    const id = await idOf(first, second);
    const update = (urls: string) => first.etcdctl("member", "update", id, `--peer-urls=${urls}`);
    await update(`${second.member.peerUrl},https://a$(id)":2380`);
    await third.loseVolume();

    const { exitCode, stderr } = await third.runJoin();

    expect(exitCode).toBe(1);
    expect(stderr).toContain(`member ${id} has the invalid peer URL 'https://a$(id)":2380'`);
    expect(stderr).toContain(`\`etcdctl member update ${id} --peer-urls=URL\``);
    expect(await third.succeed("cat /run/etcd/join.env")).toBe("");
    expect(await idOf(first, third)).toBe(idBefore);

    await update(second.member.peerUrl);
    await third.startUntilReady();
    await expectToBeBack(first, third, idBefore);
  });

  test("names certificates that prevent a member from rejoining", async () => {
    await third.loseVolume();
    await third.succeed("cd /etc/etcd && mv tls kept && mkdir tls && cp kept/peer.* kept/peer-ca.crt tls");
    const refusal = async (cert: CertificateFiles, authorities: readonly TestAuthority[]) => {
      const install = async (name: string, files: readonly string[]) =>
        third.machine.install(
          `/etc/etcd/tls/${name}`,
          (await Promise.all(files.map((file) => readFile(file, "utf8")))).join(""),
        );
      await install("server.crt", [cert.certFile]);
      await install("server.key", [cert.keyFile]);
      await install(
        "client-ca.crt",
        authorities.map(({ caFile }) => caFile),
      );
      const { exitCode, stderr } = await third.runJoin();
      expect(exitCode).toBe(1);
      return stderr;
    };
    const names = [third.member.address];
    const { clientCa } = real;
    const otherCa = await TestAuthority.create(real.newFolder("other"));
    const forServers = await clientCa.issue("for-servers", { names, usages: ["serverAuth"] });
    const elsewhere = await clientCa.issue("elsewhere", { names: ["10.0.0.1"] });
    const foreign = await otherCa.issue("foreign", { names });
    const unusable = /REFUSED to start: .* \/etc\/etcd\/tls\/server.crt cannot be used: /;
    for (const cert of [forServers, elsewhere]) {
      const stderr = await refusal(cert, [clientCa]);
      expect(stderr).toMatch(unusable);
      expect(stderr).not.toMatch(/quorum|delete/);
    }
    expect(await refusal(foreign, [otherCa])).toContain("check this member's network and certificates");
    await third.succeed("cd /etc/etcd && rm -r tls && mv kept tls");
    await third.startUntilReady();
  });

  test("rejoins a learner that lost its volume as a learner", async () => {
    await third.kill();
    await change(first, "remove", third);
    await third.replaceInstance();
    await third.startUntilReady();
    const idBefore = await idOf(first, third);
    await third.loseVolume();
    await third.startUntilReady();
    await expectToBeBack(first, third, idBefore, [third.name]);
  });

  test("adds a former member as a learner after the previous learner is promoted", async () => {
    await change(second, "remove", first);
    await first.exited();
    await first.loseVolume();
    const started = first.startUntilReady();
    await expect
      .poll(() => first.console(), LONG_POLL)
      .toContain("waiting to join: another member is still a learner");
    await change(second, "promote", third);
    await started;
    await expectToBeBack(second, first, "not listed", [first.name]);
  });

  test("asks the next member if the first one is a learner", async () => {
    await change(second, "remove", third);
    await third.exited();
    await third.loseVolume();
    const joined = third.startUntilReady();
    await expect.poll(() => third.console(), LONG_POLL).toContain("another member is still a learner");
    await change(second, "promote", first);
    await joined;
  });
});
