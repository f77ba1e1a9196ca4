/** The backup program with a folder that all members share. */
import { mkdir, readdir, stat, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { parseBackupName } from "../../lib/backups/backup";
import { renderBackupFiles } from "../../lib/rendering/backup-files";
import { MACHINE } from "../../lib/rendering/machine-layout";
import { defaultEtcd, etcdBinaries } from "../support/etcd";
import { isRoot, OPEN_ACL, PrivateMachine } from "../support/private-machine";
import { HANG_MS, WAIT } from "../support/timeouts";
import { daysOf, hoursOf, nameAt, setUp } from "./support/backup-cluster";

describe.skipIf(!isRoot)("etcd-backup", { timeout: HANG_MS }, () => {
  test("stores a private backup that etcd 3.6 and 3.7 can restore, even with a default ACL", async () => {
    for (const binaries of await etcdBinaries()) {
      const { cluster, folder, run } = await setUp({ binaries });
      await cluster.etcdctl(["put", "a", "1", "--command-timeout=60s"]);
      expect(await run(`${OPEN_ACL} "$BACKUPS" /var/cache`)).toBe("");
      expect(await run("etcd-backup; ls -A /var/cache")).toMatch(/^etcd-backup: stored \S+$/);
      const names = await readdir(folder);
      expect(names.map(parseBackupName)).toMatchObject([
        { time: "2026-12-25T14:05:00Z", member: "etcd-1", revision: 2, release: binaries.release },
      ]);
      expect((await stat(join(folder, names[0]!))).mode & 0o777).toBe(0o600);
      const restore = `${binaries.etcdutl} snapshot restore db --data-dir=new`;
      expect(await run(`cd /run; gzip -dc "$BACKUPS"/* >db; ${restore}; echo ok`)).toMatch(/\nok$/);
    }
  });

  test("takes turns, passes over a stopped member, and stores nothing without a quorum", async () => {
    const { cluster, folder, run } = await setUp({ size: 3 });
    const inTurn = (hour: number, members: readonly number[]): Promise<number> =>
      vi.waitFor(async () => {
        const outputs = await Promise.all(
          members.map((member) => run("etcd-backup --in-turn", { member, hour })),
        );
        const stored = members.filter((_, index) => outputs[index]!.includes("stored"));
        expect(stored, outputs.join("\n")).toHaveLength(1);
        return stored[0]!;
      }, WAIT);
    const turns: number[] = [];
    await vi.waitFor(async () => {
      for (const hour of [0, 1, 2]) turns[hour] = await inTurn(hour, [0, 1, 2]);
      expect(turns.toSorted()).toEqual([0, 1, 2]);
    }, WAIT);

    await cluster.members[turns[0]!]!.kill();
    await inTurn(3, turns.slice(1));

    await cluster.members[turns[1]!]!.kill();
    const before = await readdir(folder);
    expect(await run("etcd-backup", { member: turns[2]! })).toContain(
      "cannot confirm that its data is current",
    );
    expect(await readdir(folder)).toEqual(before);
  });

  test("follows no links in the folder, and runs no text from etcd or a file name", async () => {
    const { run } = await setUp();
    const name = `20261225T140500Z_r1_k0_v${(await defaultEtcd()).release}_etcd-1.db.gz`;
    const output = await run(`cd "$BACKUPS"; echo precious >/run/victim; mkdir /run/other
      ln -s /run/other ${name}
      touch '20000101T \\057run\\057victim Z_r1_k1_v1.db.gz'
      for DAY in $(seq 10 40); do touch 200101"$DAY"${nameAt("T00")}; done
      # Another user creates the link as soon as the name of the temporary file is known.
      printf '#!/bin/sh\\nln -s /run/victim .part; echo .part\\n' >/usr/local/bin/mktemp; chmod +x /usr/local/bin/mktemp
      etcd-backup; rm /usr/local/bin/mktemp; cat /run/victim; ls /run/other
      cd /; mv "$BACKUPS" "$BACKUPS.old"; ln -s /run/other "$BACKUPS"
      etcd-backup || ls /run/other
      rm "$BACKUPS"; mv "$BACKUPS.old" "$BACKUPS"`);
    expect(output).toMatch(/^.*stored \S+\nprecious\n.*is a link; replace it with a folder$/);

    for (const field of ["DBSize", "Count", "Revision", "Version"]) {
      const hostile = `#!/bin/sh
        '${(await defaultEtcd()).etcdctl}' "$@" | sed 's,^"${field}" :.*,"${field}" : PATH[$(touch /run/hacked)],'`;
      const result =
        await run(`rm /usr/local/bin/etcdctl; cat >/usr/local/bin/etcdctl <<'END'\n${hostile}\nEND
        chmod +x /usr/local/bin/etcdctl; bash --posix /usr/local/sbin/etcd-backup || ls /run`);
      expect(result).toContain("FAILED: etcd reports");
      expect(result).not.toContain("hacked");
    }
  });

  test("needs the member's user if authentication is enabled", async () => {
    const { cluster, run } = await setUp({ tls: { operator: "root" } });
    const etcdctl = (line: string) => cluster.etcdctl([...line.split(" "), "--command-timeout=60s"]);
    await etcdctl("user add root --no-password");
    await etcdctl("auth enable");
    expect(await run("etcd-backup --in-turn")).toContain("run `cdktf-etcd up`");
    await etcdctl("user add etcd-1 --no-password");
    await etcdctl("user grant-role etcd-1 root");
    expect(await run("etcd-backup --in-turn")).toContain("stored");
  });

  test("keeps the last 24 backups, daily and manual ones for 30 days with backups, and other files", async () => {
    const { folder, run } = await setUp();
    const [manual, expiredManual] = ["20260130T12", "20251231T12"].map(nameAt);
    const kept = [
      ...[...daysOf("202601", 30), ...hoursOf("20261224", 23)].map(nameAt),
      manual!,
      `.${manual}.manual`,
      `before-restore_${nameAt("20250101T00")}`,
      "notes.txt",
      nameAt("20990101T00"),
      nameAt("20990101T01"),
    ];
    const deleted = [
      ...["20251231T00", "20260101T08", "20260130T23"].map(nameAt),
      expiredManual!,
      `.${expiredManual}.manual`,
    ];
    for (const name of [...kept, ...deleted]) await writeFile(join(folder, name), "");
    const stored = /stored (\S+)/.exec(await run("etcd-backup"))?.[1];
    expect((await readdir(folder)).toSorted()).toEqual([...kept, stored].toSorted());
  });

  test("deletes nothing while its clock is ahead of the other members that share the folder", async () => {
    const { folder, run } = await setUp();
    // For a month, the other members have had the right date, and this member has been ten months ahead.
    const names = daysOf("202601", 30).flatMap((time) => [
      nameAt(time.replace("202601", "202611")).replace("etcd-9", "etcd-1"),
      nameAt(time),
    ]);
    for (const [index, name] of names.entries()) {
      await writeFile(join(folder, name), "");
      await utimes(join(folder, name), index, index);
    }
    expect(await run("etcd-backup")).toMatch(/warning: .* clock of etcd-1 was ahead.*\n.*stored/);
    expect(await readdir(folder)).toEqual(expect.arrayContaining(names));
  });

  test("stays within its share of the disk, and keeps the latest good backup", async () => {
    const { run } = await setUp();
    const [oldest, good, damaged] = ["20261225T01", "20261225T02", "20261225T03"].map(nameAt);
    const withSizes = (goodMiB: number, damagedMiB: number): Promise<string> =>
      run(`mount -t tmpfs -o size=40m tmpfs "$BACKUPS"; cd "$BACKUPS"
        echo | gzip >${oldest}
        head -c ${goodMiB}M /dev/urandom | gzip -1 >${good}
        head -c ${damagedMiB}M /dev/zero >${damaged}
        etcd-backup || ls -A`);
    expect(await withSizes(1, 19)).toContain(`make room: ${oldest} ${damaged}\netcd-backup: stored`);
    expect(await withSizes(20, 1)).toContain(
      `raise etcd.backup.maxDiskPercent\n${oldest}\n${good}\n${damaged}`,
    );
  });

  test("makes room with hourly backups first, then with daily ones, then with the latest three", async () => {
    const { run } = await setUp();
    const order = ["24T01", "25T01", "01T00", "24T00", "25T00", "25T02", "25T03", "25T04"].map((time) =>
      nameAt(`202612${time}`),
    );
    for (const count of [1, 3, 7]) {
      const output = await run(`mount -t tmpfs -o size=100m tmpfs "$BACKUPS"; cd "$BACKUPS"
        for FILE in ${order.join(" ")}; do head -c 1M /dev/urandom | gzip -1 >$FILE; done
        truncate --size=${(41.5 + count) * 1024}K before-restore_${nameAt("20250101T00")}
        etcd-backup`);
      expect(output).toContain(`make room: ${order.slice(0, count).join(" ")}\netcd-backup: stored`);
    }
  });

  test("stores a backup with a warning if the check of its structure times out", async () => {
    const { run } = await setUp();
    const output = await run(`cd /usr/local/bin; rm etcdutl; echo 'exec sleep 600' >etcdutl
      echo 'case $2 in *etcdutl) shift; set -- 0.1 "$@" ;; esac; exec /usr/bin/timeout "$@"' >timeout
      chmod +x etcdutl timeout; etcd-backup`);
    expect(output).toMatch(/^.*warning: .* timed out; .*backup drill.*\n.*stored \S+$/);
  });

  test("leaves etcd the space that it needs", async () => {
    const { run } = await setUp();
    const output = await run(`mount -t tmpfs -o size=500m tmpfs /var/cache; mkdir /var/cache/data
      echo ETCD_DATA_DIR=/var/cache/data >>/etc/etcd/etcd.env
      etcd-backup`);
    expect(output).toMatch(/to spare for temporary files.*etcd\/old-data-\*.*\/before-\*/);
  });
});

describe.skipIf(!isRoot)("etcd-backup-copy", () => {
  const folder = `/var/lib/it's $(id) "%n"`;
  const [older, latest] = [nameAt("20200101T01"), nameAt("20200101T02")];

  /** The result runs commands in the backup folder, then the program. It returns the output and the state. */
  async function withCommand(
    copyCommand: string,
    backups = folder,
  ): Promise<(commands: string) => Promise<string>> {
    const machine = await PrivateMachine.create();
    onTestFinished(() => machine.remove());
    const files = renderBackupFiles({ folder: backups, maxDiskPercent: 50, copyCommand });
    for (const { path, content } of files) await machine.install(path, content);
    await machine.install(MACHINE.envFile, "ETCD_NAME=etcd-9\n");
    for (const path of [folder, MACHINE.copyStateFolder]) await mkdir(machine.path(path));
    const copy = `etcd-backup-copy 2>&1 || echo "exit $?"; cat ${MACHINE.copyStateFolder}/state 2>/dev/null`;
    return async (commands) =>
      (await machine.run(`cd "$BACKUPS"\n${commands}\n${copy}`, { BACKUPS: folder })).stdout;
  }

  test("passes the member's latest regular backup as $1, once, and leaves the command as it is", async () => {
    const copy = await withCommand(
      `cat <<'END'\n'"$HOME %n \\ {{folder}} \`id\`\nEND\necho "$# $1" # comment`,
    );
    expect(await copy("")).toBe("");
    const ignored = [
      older,
      `imported_${nameAt("20200101T03")}`,
      nameAt("20200101T04").replace("etcd-9", "other_etcd-9"),
      nameAt("20990101T00"),
    ];
    expect(await copy(`touch ${latest} ${ignored.join(" ")}; ln -s ${older} ${nameAt("20200101T05")}`)).toBe(
      `copying ${latest}\n'"$HOME %n \\ {{folder}} \`id\`\n1 ${folder}/${latest}\n${latest} 0`,
    );
    expect(await copy("")).toBe(`${latest} 0`);
  });

  test("records a failure in any part of the command, keeps the backup, and retries", async () => {
    const copy = await withCommand('(exit "$(cat "$1")") | cat\necho done');
    expect(await copy(`echo 3 >${latest}`)).toBe(`copying ${latest}\nexit 3\n${latest} 3`);
    expect(await copy(`ls; echo 0 >${latest}`)).toBe(`${latest}\ncopying ${latest}\ndone\n${latest} 0`);
  });

  test("leaves a record if it is killed, and drops it with the backups", async () => {
    const copy = await withCommand('test -f "$1"; kill -KILL $PPID');
    expect(await copy(`touch ${latest}`)).toContain(`${latest} started`);
    expect(await copy("")).toContain(`${latest} retried`);
    expect(await copy(`rm ${latest}`)).toBe("");
  });

  const LINKED = "mkdir real open; mv a/b real; rmdir a; chmod 777 open";

  test.each([
    ["its group", "chmod g+w a/b", "a/b"],
    ["all users, with the sticky bit", "chmod 1757 a/b", "a/b"],
    ["a user in its ACL", "setfacl -m user:etcd:rwx a/b", "a/b"],
    ["its owner", "chown etcd a/b; chmod 500 a/b", "a/b"],
    ["the user nobody", "chown 65534 a/b", "a/b"],
    ["the owner of a parent", "chown etcd a", "a"],
    ["the owner of a link's target", `${LINKED}; chown etcd real; ln -s real a`, "real"],
    ["users who can replace a link", `${LINKED}; ln -s ../real open/link; ln -s "$PWD/open/link/" a`, "open"],
  ])("refuses a folder that can be changed by %s", async (_, commands, open) => {
    const copy = await withCommand('echo "$1"', `${folder}/a/b`);
    const output = await copy(`mkdir -p a/b; touch a/b/${latest}; ${commands}`);
    expect(output).toContain(`users other than root can write to ${folder}/${open};`);
    expect(output).toMatch(/^.*\nexit 1$/);
  });

  test("accepts a link of root in the path, and a folder that others can only read", async () => {
    const copy = await withCommand('test -f "$1"', `${folder}/a/b`);
    const commands = `mkdir -p a/b; ${LINKED}; ln -s real a; setfacl -m user:etcd:rx a/b; touch a/b/${latest}`;
    expect(await copy(commands)).toBe(`copying ${latest}\n${latest} 0`);
  });

  test("also copies a backup that is stored while the command runs", async () => {
    const copy = await withCommand(`touch "\${1%/*}/${latest}"`);
    expect(await copy(`touch ${older}`)).toBe(`copying ${older}\ncopying ${latest}\n${latest} 0`);
  });
});
