/** Disks that go and come back. The tests share one cluster, and run in this order. */
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import { DISK, mountDisk, moveDataToDisk, unmountDisk } from "../../support/lab/ssh/data-disk";
import {
  etcdctl,
  expectVoters,
  fails,
  problemRow,
  refuses,
  RESTORE,
  sudoCommands,
  TIMEOUT,
  unitProperty,
  up,
  UP,
  voters,
} from "../../support/lab/ssh/expectations";
import { CLI, CLUSTER_NAME, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { expectSuccess } from "../../support/succeeds";
import { STEP_MS, WAIT } from "../../support/timeouts";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const ROLL = ["roll", "--all", "--yes", "--timeout", TIMEOUT];

const SECTION = /^## A missing disk$(.*?)^## /ms.exec(readFileSync("docs/recovery.md", "utf8"))![1]!;
const [KEEP_MOVED = "", MOVE_ASIDE = "", FETCH = "", COMPARE = "", RESTORE_OLD = ""] =
  SECTION.match(/(?<=^```sh\n).*?(?=^```$)/gms) ?? [];

let lab: SshLab;

const onAll = (commands: string): Promise<string[]> =>
  Promise.all(THREE.map((name) => lab.on(name, commands)));
const colour = async (): Promise<string> =>
  (await etcdctl(lab, "get", "colour", "--print-value-only")).trim();

const moveAside = (machine: string): Promise<string> => lab.on(machine, 'bash -c "$1"', MOVE_ASIDE);

/** Runs commands of the page as the operator, and answers the question of `restore`. @returns the output */
async function asOperator(commands: string): Promise<string> {
  const program = `cdktf-etcd() { echo ${CLUSTER_NAME} | script -qec "${CLI.join(" ")} $*" /dev/null; }`;
  const { result } = lab.start(["bash", "-ec", `${program}\n${commands}`]);
  await expectSuccess(result);
  return (await result).output;
}

/** Restarts a member with the data that the last restore has moved away, as a VM snapshot would. */
async function returnToOldData(machine: string): Promise<void> {
  await lab.on(
    machine,
    `systemctl stop etcd; cd /var/lib/etcd; rm -r data/member
     mv "$(ls -d old-data-*.prod-* | tail -n 1)/member" data/; systemctl start --no-block etcd`,
  );
  await expect.poll(() => unitProperty(lab, machine, "MainPID"), WAIT).not.toBe("0");
}

describe("disks", OPTIONS, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
    await up(lab);
    await etcdctl(lab, "put", "colour", "green");
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  const rootDisks = (): Promise<string[]> =>
    onAll("mountpoint -q /var/lib/etcd || find /var/lib/etcd -printf '%p %s %T@\n'");

  test("etcd: starts even if the mount point cannot be recorded, and records it only once", async () => {
    await lab.on("etcd01", "mkdir /etc/etcd/data-mount.new");
    for (const name of THREE) await moveDataToDisk(lab, name);
    expect(await onAll("cat /etc/etcd/data-mount")).toEqual(["/", "/var/lib/etcd", "/var/lib/etcd"]);

    await lab.on("etcd01", "rmdir /etc/etcd/data-mount.new");
    const restart = "systemctl restart etcd; stat -c '%i %y' /etc/etcd/data-mount";
    expect(await lab.on("etcd01", restart)).toBe(await lab.on("etcd01", restart));
  });

  test("up, roll and restore: write nothing to the root disks, which have old logs", async () => {
    await lab.succeeds("backup", "take");
    await etcdctl(lab, "put", "colour", "blue");
    await Promise.all(THREE.map((name) => lab.reboot(name)));
    await lab.on("etcd01", "rm -r /var/lib/etcd/data");
    await onAll(
      "! systemctl start etcd; journalctl --sync; journalctl -u etcd | grep 'which is not mounted'",
    );

    const before = await rootDisks();
    for (const args of [UP, ROLL, RESTORE]) {
      const output = await refuses(lab, args);
      expect(output).toMatch(
        /(etcd0\d: its data was on a disk at \/var\/lib\/etcd, which is not mounted\n){3}/,
      );
      expect(output).not.toMatch(/delete-data|restore --from/);
      expect(sudoCommands(output), "one command for machines with and without a log").toHaveLength(1);
    }
    await lab.succeeds("down", "--yes");
    expect(await rootDisks()).toEqual(before);
  });

  test("up: starts the other members, and then names the missing disk", async () => {
    for (const name of ["etcd01", "etcd02"]) await mountDisk(lab, name);
    const before = await rootDisks();
    expect(await fails(lab, ...UP)).toMatch(/(etcd0[12]: started[^]*){2}etcd03: its data was on a disk/);
    expect(await rootDisks()).toEqual(before);
    expect(await colour(), "lost write").toBe("blue");
  });

  test("up: does without a disk as documented, and does not start the old log", async () => {
    const [command = ""] = sudoCommands(await fails(lab, ...UP));
    await expect(lab.on("etcd03", command)).rejects.toThrow("has a log: see docs/recovery.md#a-missing-disk");
    await moveAside("etcd03");
    expect(await up(lab)).toContain("etcd03: promoted");
  });

  test("up: names a returning disk after it has started the others, even without a quorum at first", async () => {
    await lab.succeeds("down", "--yes");
    await mountDisk(lab, "etcd03");
    const output = await fails(lab, ...UP);
    expect(output).toContain("etcd03 has the data of member");
    await lab.on("etcd03", sudoCommands(output)[0]!);
    expect(await up(lab)).toContain("etcd03: promoted");
  });

  test("roll: does not restart a member with the data from before a restore", async () => {
    await lab.succeeds(...RESTORE);
    await returnToOldData("etcd02");

    const output = await refuses(lab, ROLL);
    expect(output).toMatch(/etcd02 has the data of member[^]*have to wait:\n.*etcd0[13]: restart/);
    await lab.on("etcd02", sudoCommands(output)[0]!);
    expect(await up(lab)).toContain("etcd02: promoted");
  });

  test("up: keeps the only copy of the newest writes, which a restore brings back as documented", async () => {
    await lab.succeeds(...RESTORE, "--start-over");
    await etcdctl(lab, "put", "colour", "red");
    await lab.on("etcd03", "systemctl stop etcd");
    await Promise.all(["etcd01", "etcd02"].map(returnToOldData));
    await lab.on("etcd01", "systemctl start etcd");
    await lab.on("etcd02", "systemctl start etcd");
    expect(await fails(lab, ...UP)).toMatch(/etcd03 has the data of member[^]*#data-of-an-unknown-member/);

    const copy = 'ssh "admin@$1" sudo cat /var/lib/etcd/data/member/snap/db >newest.db';
    expect((await lab.shell(copy, lab.address("etcd03"))).code).toBe(0);
    await lab.succeeds(...RESTORE, "--from", "newest.db");
    expect(await colour(), "lost write").toBe("red");
  });

  test("up: without a quorum, first says to mount the old disk, even if its member leaves", async () => {
    await unmountDisk(lab, "etcd03");
    await lab.on("etcd02", "kill -STOP $(systemctl show --value -p MainPID etcd)");
    for (const members of [["etcd01"], ["etcd01", "etcd03"]]) {
      await lab.define({ members });
      const output = await fails(lab, "up", "--yes", "--timeout", "5s");
      expect(output).toMatch(
        /no quorum.*\n +etcd03: its data was on a disk.*\n +mount that disk at [^]*restore/,
      );
      expect(output).not.toMatch(/new one|root disk|\bmv /);
    }

    await mountDisk(lab, "etcd03");
    expect(await up(lab)).toContain("etcd02: removed from the member list");
    await lab.define({ members: THREE });
    await up(lab);
    expect(await colour(), "lost write").toBe("red");
  });

  test("up: accepts a new disk in place of the missing one", async () => {
    await unmountDisk(lab, "etcd01");
    await lab.on("etcd01", `rm -r ${DISK}; mkdir ${DISK}`);
    await mountDisk(lab, "etcd01");
    expect(await up(lab)).toContain("etcd01: promoted");
  });

  test("up and down: remove machines whose disks are missing", async () => {
    await unmountDisk(lab, "etcd03");
    await lab.define({ members: ["etcd01", "etcd02"] });
    expect(await up(lab)).toContain("etcd03: uninstalled etcd; its data remains on the disk of");
    await expectVoters(lab, ["etcd01", "etcd02"]);

    await unmountDisk(lab, "etcd02");
    const output = await lab.succeeds("down", "--yes", "--delete-data");
    expect(output).toContain("etcd02: uninstalled etcd; its data remains on the disk of /var/lib/etcd");
    expect(await onAll("ls /etc/etcd 2>/dev/null || :")).toEqual(["", "data-mount", "data-mount"]);
  });

  test("up: refuses machines whose missing disks have the data of a deleted cluster, until its advice is followed", async () => {
    await lab.define({ members: THREE });
    const output = await refuses(lab, UP);
    for (const name of ["etcd02", "etcd03"]) {
      expect(output).toMatch(problemRow(name, "an earlier member has left its data"));
      await lab.on(name, sudoCommands(output)[0]!);
    }
    await up(lab);
  });

  test("up: prints no command that moves data which the admin has moved, and starts that data as documented", async () => {
    for (const name of ["etcd02", "etcd03"]) {
      await lab.on(name, `rm -r ${DISK}`);
      await moveDataToDisk(lab, name);
    }
    await etcdctl(lab, "put", "colour", "yellow");
    const members = await voters(lab);
    await lab.succeeds("down", "--yes");
    await onAll(`umount /var/lib/etcd; rm -rf /var/lib/etcd/data; cp -a ${DISK}/data /var/lib/etcd/`);

    const before = await rootDisks();
    const [command = ""] = sudoCommands(await refuses(lab, UP));
    for (const name of THREE) await expect(lab.on(name, command)).rejects.toThrow("has a log");
    expect(await rootDisks()).toEqual(before);
    expect(await onAll("cat /etc/etcd/data-mount")).toEqual(THREE.map(() => "/var/lib/etcd"));

    await onAll(KEEP_MOVED);
    await up(lab);
    expect(await voters(lab)).toEqual(members);
    expect(await colour(), "lost write").toBe("yellow");
  });

  test("up: names the newest old data folders, offers no deletion, and they restore as documented", async () => {
    await etcdctl(lab, "put", "colour", "pink");
    await lab.succeeds("down", "--yes");
    await onAll("rm -r /var/backups/etcd; mkdir -p /var/lib/etcd/old-data-20200101T000000Z/member");
    await Promise.all(THREE.map(moveAside));

    const output = await refuses(lab, UP);
    expect(output).toMatch(/may be newer or older than a backup.*#a-missing-disk/);
    expect(output).not.toMatch(/delete-data|old-data-2020/);
    for (const name of THREE) {
      const [, folder = ""] = new RegExp(`^ +${name}: (/\\S+)$`, "m").exec(output) ?? [];
      const fetch = FETCH.replace(/\/var\S+Z/, folder).replace("etcd01", name);
      await asOperator(fetch.replace(/(?<=@)\S+/, lab.address(name)));
    }

    expect(await asOperator(COMPARE)).toMatch(/checked .*old-etcd0\d.db: revision \d+/);
    await asOperator(RESTORE_OLD);
    expect(await colour(), "lost write").toBe("pink");
  });
});
