import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TestAuthority, type CertificateFiles } from "../support/certificates";
import { defaultEtcd } from "../support/etcd";
import { isRoot } from "../support/private-machine";
import { SLOW_MS } from "../support/timeouts";
import type { JoiningMember } from "./support/joining-member";
import { RealCluster } from "./support/real-cluster";

const LONG_POLL = { timeout: 60_000, interval: 500 };

interface ListedMember {
  readonly ID: number;
  readonly name?: string;
  readonly isLearner?: boolean;
  readonly peerURLs: readonly string[];
}

async function listed(asked: JoiningMember): Promise<ListedMember[]> {
  const answer = JSON.parse(await asked.etcdctl("member", "list", "-w", "json")) as {
    members: ListedMember[];
  };
  return answer.members;
}

async function idOf(asked: JoiningMember, { member }: JoiningMember): Promise<string> {
  const lines = (await asked.etcdctl("member", "list")).split("\n");
  const own = lines.find((line) => line.includes(member.peerUrl));
  return own?.split(",")[0] ?? "not listed";
}

/** Checks that the member has rejoined the cluster with a new ID, and has the data. */
async function expectToBeBack(
  asked: JoiningMember,
  back: JoiningMember,
  idBefore: string,
  learners: readonly string[] = [],
): Promise<void> {
  expect((await listed(asked)).filter(({ isLearner }) => isLearner).map(({ name }) => name)).toEqual(
    learners,
  );
  expect((await listed(asked)).map(({ name, peerURLs }) => `${name}=${peerURLs.join()}`).sort()).toEqual(
    [0, 1, 2].map((index) => `etcd-${index}=${asked.member.peerUrl.replace(/0\.\d\.10/, `0.${index}.10`)}`),
  );
  expect(await idOf(asked, back)).not.toBe(idBefore);
  const own = ["get", "precious", "--print-value-only", "--consistency=s"];
  await expect.poll(() => back.etcdctl(...own), { timeout: 30_000, message: "lost write" }).toBe("data");
}

/** Retries, because etcd rejects changes until its members have been connected for 5 s. */
async function change(
  asked: JoiningMember,
  action: "remove" | "promote",
  member: JoiningMember,
): Promise<void> {
  const id = await idOf(asked, member);
  await expect.poll(() => asked.etcdctl("member", action, id), LONG_POLL).toContain(`${action}d`);
}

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

  test("rejoins a learner that lost its volume as a learner", async () => {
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
