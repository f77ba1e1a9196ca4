/** The backup program with large databases, corrupt members, and programs that fail. */
import { copyFile, mkdir, readdir, stat, truncate } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { backupName, parseBackupName } from "../../lib/backups/backup";
import { ClusterClient } from "../../lib/client";
import { MAX_INSPECTED_KEYS } from "../../lib/cluster/bucket";
import { MAX_HASHED_BYTES } from "../../lib/cluster/etcd-release";
import { BackupProject, LONG_TIMEOUT } from "../support/backup-project";
import { corruptOnMachine, raiseCorruptAlarm, replaceInDatabase } from "../support/corruption";
import { etcdBinaries, type TestEtcd } from "../support/etcd";
import { fill } from "../support/fill";
import { isRoot, sh } from "../support/private-machine";
import { HANG_MS, WAIT } from "../support/timeouts";
import { daysOf, hoursOf, nameAt, setUp } from "./support/backup-cluster";

const MEMBERS = [0, 1, 2];
const VALUE_BYTES = 8192;
const KEYS = MAX_HASHED_BYTES / VALUE_BYTES;

const compactHashCheck = ({ release }: TestEtcd): string[] =>
  release.startsWith("3.5.")
    ? ["--experimental-compact-hash-check-enabled", "--experimental-compact-hash-check-time=1s"]
    : ["--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=1s"];

async function largeCluster(binaries: TestEtcd, flags: readonly string[] = []) {
  const { cluster, run } = await setUp({ size: 3, binaries, flags });
  const client = ClusterClient.open({ endpoints: cluster.endpoints, callTimeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const etcdctl = (line: string) => cluster.etcdctl([...line.split(" "), "--command-timeout=60s"]);
  await etcdctl("put a original");
  await vi.waitFor(() => fill(client.all[0]!, KEYS, VALUE_BYTES), WAIT);

  const compact = async (): Promise<void> => {
    const revision = /"revision":(\d+)/.exec(await etcdctl("put b 1 --write-out=json"))![1]!;
    await etcdctl(`compact ${revision} --physical`);
  };
  const hashes = (): Promise<number[]> =>
    Promise.all(
      cluster.endpoints.map(async (endpoint) => {
        const metrics = await (await fetch(`${endpoint}/metrics`)).text();
        return Number(/^etcd_mvcc_hash_rev_duration_seconds_count (\d+)/m.exec(metrics)![1]);
      }),
    );
  /** Runs a shell command before each call of etcdctl on a member's machine. */
  const beforeEtcdctl = (command: string, member: number): Promise<string> =>
    run(
      `cd /usr/local/bin; rm etcdctl
      printf '#!/bin/sh\\n%s\\n' '${command}; exec "${binaries.etcdctl}" "$@"' >etcdctl; chmod +x etcdctl`,
      { member },
    );
  /** Runs the program on all members, in the hour in which it is the turn of the given one. */
  const inTurnOf = (index: number): Promise<string[]> => {
    const hour = cluster.endpoints.toSorted().indexOf(cluster.endpoints[index]!);
    return Promise.all(MEMBERS.map((member) => run("etcd-backup --in-turn", { member, hour })));
  };
  return { cluster, run, etcdctl, compact, hashes, beforeEtcdctl, inTurnOf };
}

const storing = (outputs: readonly string[]): number[] =>
  MEMBERS.filter((member) => outputs[member]!.includes("stored"));

describe.skipIf(!isRoot)("etcd-backup above the limit for hashes", { timeout: HANG_MS }, () => {
  test("counts the keys once, and hashes again only when less space is in use", async () => {
    for (const binaries of await etcdBinaries()) {
      const { cluster, run, etcdctl, compact, hashes, beforeEtcdctl, inTurnOf } =
        await largeCluster(binaries);
      // etcd's metrics do not show the range of a read.
      for (const member of MEMBERS) await beforeEtcdctl('echo "$*" >>/run/calls', member);

      expect(storing(await inTurnOf(1))).toEqual([1]);
      expect(await hashes()).toEqual([0, 0, 0]);
      const counts = MEMBERS.map((member) => run("grep -c from-key /run/calls", { member }));
      expect(await Promise.all(counts)).toEqual(["0", "1", "0"]);

      await etcdctl("del /filler/ --prefix");
      await vi.waitFor(async () => {
        await compact();
        // etcd has cached the hash for the revision of the compaction.
        await etcdctl("put b 2");
        const before = await hashes();
        expect(await run("etcd-backup")).toMatch(/^etcd-backup: stored \S+$/);
        expect(await hashes()).toEqual(before.map((count) => count + 1));
      }, WAIT);
      await cluster.stop();
    }
  });

  test.each(["follower", "leader"])("avoids a damaged %s that a compaction has found", async (role) => {
    for (const binaries of await etcdBinaries()) {
      const { cluster, etcdctl, compact, inTurnOf } = await largeCluster(
        binaries,
        compactHashCheck(binaries),
      );
      const leader = await cluster.leader();
      const damaged = cluster.members.findIndex(({ name }) => (name === leader) === (role === "leader"));
      await sh(corruptOnMachine(cluster.members[damaged]!.dataDir, "original", "modified"));
      await compact();
      await expect.poll(() => etcdctl("alarm list"), WAIT).toContain("CORRUPT");

      const outputs = await inTurnOf(damaged);
      expect(storing(outputs), outputs.join("\n")).toHaveLength(1);
      expect(storing(outputs)).not.toContain(damaged);
      expect(outputs[damaged]).toContain("requests may pause");
      await cluster.stop();
    }
  });

  test("hashes each member once after an alarm, and trusts no member without hashes", async () => {
    const { cluster, run, hashes, beforeEtcdctl } = await largeCluster((await etcdBinaries())[0]!);
    await sh(corruptOnMachine(cluster.members[0]!.dataDir, "original", "modified"));
    // A corrupt leader can name a follower.
    await raiseCorruptAlarm({ endpoints: [cluster.endpoints[1]!] });

    expect(await run("etcd-backup")).toContain("etcd-1 may be corrupt");
    expect(await hashes()).toEqual([1, 1, 1]);

    await beforeEtcdctl("case $* in *hashkv*) exit 1 ;; esac", 0);
    expect(await run("etcd-backup")).toContain("etcd-1 may be corrupt");
  });
});

describe.skipIf(!isRoot)("etcd-backup", { timeout: HANG_MS }, () => {
  test("stores a large backup without etcdutl, which `restore` accepts and `verify` checks", async () => {
    const { cluster, folder, run } = await setUp();
    const client = ClusterClient.open({ endpoints: cluster.endpoints, callTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    await fill(client.all[0]!, MAX_INSPECTED_KEYS + 1, 320);
    expect(await run("ln -sf /bin/false /usr/local/bin/etcdutl; etcd-backup")).toContain("stored");
    const [name = ""] = await readdir(folder);
    const facts = parseBackupName(name)!;
    expect(facts).toMatchObject({ revision: 2002, keys: MAX_INSPECTED_KEYS + 1 });

    const project = await BackupProject.create({ members: 1, auth: "keep" });
    await mkdir(project.pathOf(""), { recursive: true, mode: 0o700 });
    // The revision in the name is lower if writes arrive just before the snapshot.
    const earlier = backupName({ ...facts, revision: 2000, time: "2026-01-01T00:00:00Z" });
    await copyFile(join(folder, name), project.pathOf(earlier));
    const { output, revision } = await project.restore();
    expect(output).toContain("revision 2002, 200,001 keys");
    // The verification has written since then, but the history must start exactly at this revision.
    await project.etcdctl(`get a --rev=${revision}`);
    await expect(project.etcdctl(`get a --rev=${revision - 1}`)).rejects.toThrow("has been compacted");

    const verify = `verify --checks snapshot-age --output json ${LONG_TIMEOUT}`;
    expect(await project.run(verify)).toContain("checked only for truncation");
    const latest = project.pathOf((await readdir(project.pathOf(""))).toSorted().at(-1)!);
    const { size } = await stat(latest);
    // The end becomes zeros, as after a power cut. Random bytes could pass by chance.
    for (const length of [size - 100, size]) await truncate(latest, length);
    expect(await project.run(verify, 1)).toContain("damaged or incomplete");
  });

  test("passes over a corrupt member and one that an alarm names, and needs a majority", async () => {
    const { cluster, run } = await setUp({ size: 3 });
    await cluster.etcdctl(["put", "a", "original", "--command-timeout=60s"]);
    const corrupt = async (index: number, text: string): Promise<void> => {
      const member = cluster.members[index]!;
      await cluster.etcdctl(["get", "a", `--endpoints=${member.endpoint}`, "--command-timeout=60s"]);
      await member.kill("SIGTERM");
      await replaceInDatabase(member.dataDir, "original", text);
      member.start();
      await member.ready();
    };
    // The turns follow the order of the URLs.
    const hour = cluster.endpoints.toSorted().indexOf(cluster.endpoints[0]!);
    const storing = async (): Promise<number[]> => {
      const outputs = await Promise.all(
        [0, 1, 2].map((member) => run("etcd-backup --in-turn", { member, hour })),
      );
      return [0, 1, 2].filter((member) => outputs[member]!.includes("stored"));
    };
    await corrupt(0, "modified");
    await expect.poll(storing, WAIT).toBeOneOf([[1], [2]]);
    await raiseCorruptAlarm({ endpoints: [cluster.endpoints[1]!] });
    await expect.poll(storing, WAIT).toEqual([2]);
    await corrupt(1, "replaced");
    await expect.poll(() => run("etcd-backup", { member: 2 }), WAIT).toContain("etcd-3 may be corrupt");
  });

  test("fails, and deletes nothing, if a program fails while it chooses what to delete", async () => {
    const { run } = await setUp();
    const names = [...daysOf("202601", 31), ...hoursOf("20261224", 24)].map(nameAt);
    // Each case has a program, the arguments with which it fails, its exit code, and the size of the backups.
    const [pruning, makingRoom] = ["1K", "400K"];
    const cases = [
      ["date", "*tomorrow*", 1, pruning],
      ["head", "-n*", 1, pruning],
      ["ls", "*", 2, pruning],
      ["uniq", '""', 1, pruning],
      ["tail", "-n*", 1, pruning],
      ["sort", "-r", 2, makingRoom],
      ["head", "-n*", 1, makingRoom],
      ["gzip", "-t*", 1, makingRoom],
      ["gzip", "-t?2026*", 137, makingRoom],
      ["stat", "*%s*202601*", 1, makingRoom],
      ["stat", "*%a*.", 1, makingRoom],
    ] as const;

    for (const [index, [program, pattern, code, size]] of cases.entries()) {
      // Ubuntu's sh is dash, and Red Hat's is bash.
      const output = await run(`mount -t tmpfs -o size=40m tmpfs "$BACKUPS"; cd "$BACKUPS"
        head -c ${size} /dev/urandom | gzip -1 | tee ${names.join(" ")} >/dev/null
        mkdir /run/broken${index}; FILE=/run/broken${index}/${program}
        echo 'case "$*" in ${pattern}) exit ${code} ;; esac; exec' "$(command -v ${program})" '"$@"' >$FILE
        chmod +x $FILE
        for SH in dash "bash --posix"; do
          PATH=/run/broken${index}:$PATH $SH /usr/local/sbin/etcd-backup >/dev/null 2>&1 || echo failed
        done
        ls | grep -c etcd-9
        etcd-backup >/dev/null && [ "$(ls | grep -c etcd-9)" -lt ${names.length} ] && echo "deletes otherwise"`);
      expect(output, `${program} ${pattern}`).toBe(`failed\nfailed\n${names.length}\ndeletes otherwise`);
    }
  });
});
