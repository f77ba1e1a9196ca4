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
  underLoad,
  unitProperty,
  up,
  UP,
  voters,
} from "../../support/lab/ssh/expectations";
import { CLI, CLUSTER_NAME, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import type { WriteLoad } from "../../support/load/write-load";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { expectSuccess } from "../../support/succeeds";
import { STEP_MS, WAIT } from "../../support/timeouts";
import { restoreAgain } from "./support/restore";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const ROLL = ["roll", "--all", "--yes", "--timeout", TIMEOUT];

const section = (page: string, heading: string): string =>
  new RegExp(`^## ${heading}$(.*?)^## `, "ms").exec(readFileSync(page, "utf8"))![1]!;
const codeBlocks = (text: string): string[] => text.match(/(?<=^```\w+\n).*?(?=^```$)/gms) ?? [];

const [KEEP_MOVED = "", MOVE_ASIDE = "", FETCH = "", FETCH_REMAINING = "", COMPARE = "", RESTORE_OLD = ""] =
  codeBlocks(section("docs/recovery.md", "A missing disk"));

let lab: SshLab;

const onAll = (commands: string): Promise<string[]> =>
  Promise.all(THREE.map((name) => lab.on(name, commands)));
const colour = async (): Promise<string> =>
  (await etcdctl(lab, "get", "colour", "--print-value-only")).trim();

const moveAside = (machine: string): Promise<string> => lab.on(machine, 'bash -c "$1"', MOVE_ASIDE);

/** Runs commands of the page as the operator, and answers the question of `restore`. @returns the output */
async function asOperator(commands: string, answer = CLUSTER_NAME): Promise<string> {
  const cli = CLI.join(" ");
  const inTerminal = `echo ${answer} | script -qec "${cli} $*" /dev/null`;
  const program = `cdktf-etcd() { if [ "$1" = restore ]; then ${inTerminal}; else ${cli} "$@"; fi; }`;
  const { result } = lab.start(["bash", "-ec", `${program}\n${commands}`]);
  await expectSuccess(result);
  return (await result).output;
}

/** Runs a command of the page that fetches a database, with the address and the name of this machine. */
const fetchFrom = (machine: string, command: string): Promise<string> =>
  asOperator(command.replaceAll(/(?<=@)\S+/g, lab.address(machine)).replace(/etcd0\d/, machine));

/** Fetches the database of the old data folder that `up` has named for this machine. */
function fetchOldFolder(machine: string, output: string): Promise<string> {
  const [, folder = ""] = new RegExp(`^ +${machine}: (/\\S+)$`, "m").exec(output) ?? [];
  return fetchFrom(machine, FETCH.replace(/\/var\S+Z/, folder));
}

/** Copies a member's data while it is stopped, and waits for writes that the copy lacks. */
async function copyData(machine: string, load: WriteLoad): Promise<void> {
  await lab.on(machine, "systemctl stop etcd; cp -aT /var/lib/etcd/data /srv/copy; systemctl start etcd");
  await load.acknowledgedAfter(Date.now(), 20);
}

const returnToCopy = (machine: string): Promise<string> =>
  lab.on(machine, "rm -r /var/lib/etcd/data; mv /srv/copy /var/lib/etcd/data");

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
    await restoreAgain(lab);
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
    await lab.define({ members: ["etcd01"] });
    const output = await fails(lab, "up", "--yes", "--timeout", "5s");
    expect(output).toMatch(
      /no quorum.*\n +etcd03: its data was on a disk.*\n +mount that disk at [^]*restore/,
    );
    expect(output).not.toMatch(/new one|root disk|\bmv /);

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
    await onAll("rm -rf /var/backups/etcd/prod");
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
    for (const name of THREE) await fetchOldFolder(name, output);

    expect(await asOperator(COMPARE)).toMatch(/checked .*old-etcd0\d.db: revision \d+/);
    await asOperator(RESTORE_OLD);
    expect(await colour(), "lost write").toBe("pink");
  });

  test("restore: as documented, prefers a stopped member's data to older folders", async () => {
    const lost = ["etcd01", "etcd02"];
    const load = await underLoad(lab, async (load) => {
      for (const name of lost) await copyData(name, load);
      return load;
    });
    await onAll("systemctl stop etcd");
    await Promise.all(lost.map(returnToCopy));
    await Promise.all(lost.map(moveAside));

    const output = await fails(lab, ...UP);
    expect(output).toContain("etcd03 may still have data");
    for (const name of lost) await fetchOldFolder(name, output);
    await fetchFrom("etcd03", FETCH_REMAINING);
    const compared = await asOperator(COMPARE);
    await asOperator(RESTORE_OLD);
    expect((await load.check()).problems, "lost write").toEqual([]);
    expect(compared).toMatch(/checked .*old-etcd03.db: revision \d+/);
  });

  test("restore: as documented, keeps the writes of both sides after --force-new-cluster", async () => {
    // etcd01 returns to the oldest data, and etcd02 misses the last writes.
    const load = await underLoad(
      lab,
      async (load) => {
        await copyData("etcd01", load);
        await lab.on("etcd02", "systemctl stop etcd");
        return load;
      },
      ["etcd01", "etcd03"],
    );
    await onAll("systemctl stop etcd");
    await returnToCopy("etcd01");
    await lab.on(
      "etcd01",
      `echo ETCD_FORCE_NEW_CLUSTER=true >>/etc/etcd/etcd.env; systemctl start etcd
       sed -i /ETCD_FORCE_NEW_CLUSTER/d /etc/etcd/etcd.env`,
    );
    await etcdctl(lab, "put", "/config/colour", "white");

    const steps = section("docs/recovery.md", "Data of an unknown member");
    // The fourth code span is `--with-users`, which this cluster does not need.
    const [source, file = "", restore = "", , label, getBack = ""] = steps
      .slice(steps.indexOf("\n1. "))
      .split("`")
      .filter((_, index) => index % 2 === 1);
    for (const name of ["etcd02", "etcd03"]) {
      const copy = `sudo cat /var/lib/etcd/data/${source} >${file.replace("MEMBER", name)}`;
      await asOperator(`ssh admin@${lab.address(name)} ${copy}`);
    }
    const output = await asOperator(restore);
    expect((await load.check()).problems, "lost write").toEqual([]);

    const [, backup = ""] = new RegExp(`${label} (\\S+)`).exec(output) ?? [];
    await asOperator(getBack.replace("PREFIX", "/config/").replace("NAME", backup), "y");
    expect(await etcdctl(lab, "get", "/config/colour"), "lost write").toContain("white");
  });
});
