/** Changes by admins and hardening scripts, and disks that go and come back. Each group shares one cluster. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import { DISK, mountDisk, moveDataToDisk, unmountDisk } from "../../support/lab/ssh/data-disk";
import {
  etcdctl,
  expectRolled,
  expectVoters,
  hourlyBackup,
  problemRow,
  refuses,
  RESTORE,
  sudoCommands,
  TIMEOUT,
  underLoad,
  unitProperty,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { noexec } from "../../support/lab/ssh/faults";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS, WAIT } from "../../support/timeouts";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const ROLL = ["roll", "--all", "--yes", "--timeout", TIMEOUT];
/** Gives the user and the group etcd new IDs. usermod would refuse while etcd runs. */
const NEW_IDS = String.raw`sed -i -E "s/^etcd:x:[0-9]+:[0-9]+:/etcd:x:$1:$1:/" /etc/passwd
  sed -i -E "s/^etcd:x:[0-9]+:/etcd:x:$1:/" /etc/group`;

let lab: SshLab;

const onAll = (commands: string, ...args: string[]): Promise<string[]> =>
  Promise.all(THREE.map((name) => lab.on(name, commands, ...args)));
const processes = (): Promise<string[]> => onAll("systemctl show --value -p MainPID etcd");
const colour = async (): Promise<string> =>
  (await etcdctl(lab, "get", "colour", "--print-value-only")).trim();

function useCluster(): void {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
    await up(lab);
    await etcdctl(lab, "put", "colour", "green");
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);
}

/** Returns the outcome and the reasons of the check `reboot-readiness`. */
async function readiness(...args: string[]): Promise<string> {
  const { stdout } = await lab.run("verify", "--output", "json", "--call-timeout", "30s", ...args);
  const { checks } = JSON.parse(stdout) as {
    checks: { id: string; outcome: string; results: { reason: string }[] }[];
  };
  const { outcome, results } = checks.find(({ id }) => id === "reboot-readiness")!;
  return [outcome, ...results.map(({ reason }) => reason)].join("\n");
}

async function expectRepaired(): Promise<void> {
  expect(await readiness()).toMatch(/^passed(\n\w+ would start again){3}$/);
  expect(await up(lab)).toContain("no changes");
}

/** Runs a command that must fail, and may change the machines. @returns its output */
async function fails(...args: readonly string[]): Promise<string> {
  const { code, output } = await lab.run(...args);
  console.log(`$ cdktf-etcd ${args.join(" ")}\n${output}`);
  expect(code, output).toBe(4);
  return output;
}

describe("owners and modes", OPTIONS, () => {
  useCluster();

  test("verify: skips the check without SSH, and up leaves stricter modes alone", async () => {
    expect(await readiness("--skip", "snapshot-age")).toMatch(/^skipped/);
    await onAll("chmod 600 /etc/etcd/etcd.env; chmod 700 /usr/local/sbin/etcd-*");
    await expectRepaired();
  });

  test.each([
    ["a closed binary", "chmod o-rwx /usr/local/bin/etcd", "cannot use /usr/local/bin/etcd"],
    [
      "scripts that cannot run",
      "chmod a-x /usr/local/sbin/etcd-*",
      "cannot use /usr/local/sbin/etcd-check-data",
    ],
    ["keys for root only", "chmod 600 /etc/etcd/tls/*.key", "cannot use /etc/etcd/tls/server.key"],
    ["a closed folder of keys", "chmod 700 /etc/etcd/tls/", "cannot use /etc/etcd/tls/"],
    ["a disabled unit", "systemctl disable etcd", "etcd.service is not enabled"],
    ["a stopped timer", "systemctl stop etcd-backup.timer", "the backup timer of etcd03 is off"],
    ["a disabled timer", "systemctl disable etcd-backup.timer", "the backup timer of etcd03 is off"],
  ])("verify and up: report and repair %s on all machines, without a restart", async (_, change, reason) => {
    const before = await processes();
    await onAll(change);
    expect(await readiness()).toMatch(new RegExp(`^warned\n[^]*${reason}`));
    await up(lab);
    expect(await processes()).toEqual(before);
    await expectRepaired();
  });

  test("status and up: name the keys that the members cannot read", async () => {
    await onAll("chmod 600 /etc/etcd/tls/*.key");
    expect((await lab.run("status")).output).toContain(
      "etcd01: the member cannot load its certificate or key",
    );
    expect(await up(lab)).toContain("etcd01: repair the owners and modes of /etc/etcd/tls/*");
  });

  test("verify and up: name the folder that the package etcd-server closes, and their advice opens it", async () => {
    // The member is frozen, because it would exit within 30 s.
    await lab.on("etcd02", "chmod 700 /var/lib/etcd; kill -STOP $(systemctl show --value -p MainPID etcd)");
    expect(await readiness("--call-timeout", "2s")).toMatch(
      /^etcd02 would not start again: .* cannot use \/var\/lib\/etcd$/m,
    );
    await lab.on("etcd02", "systemctl kill --signal=KILL etcd");
    await lab.on("etcd02", sudoCommands(await fails(...UP))[0]!);
    await up(lab);
    await expectRepaired();
  });

  test("up: takes our files back from other users", async () => {
    const files = "/etc/etcd/tls/peer.key /usr/local/sbin/etcd-backup";
    await lab.on("etcd02", `chown admin ${files}; chmod o+rw ${files}`);
    await up(lab);
    expect(await lab.on("etcd02", `stat -c '%a %U:%G' ${files}`)).toBe("640 root:etcd\n755 root:root");
    await hourlyBackup(lab);
  });

  test("up: keeps the links in a folder of keys that the user etcd owns, and follows none", async () => {
    const inFolder = (commands: string) => lab.on("etcd02", `cd /etc/etcd/tls/; ${commands}`);
    await inFolder("mv server.key /etc/etcd/; ln -s /etc/etcd/server.key .; chown -R etcd: .");
    await inFolder("touch /root/secret; ln -s /root/secret link");
    await up(lab);
    expect(await inFolder("readlink server.key link")).toBe("/etc/etcd/server.key\n/root/secret");

    await inFolder("ln -sf /root/secret peer.key");
    await up(lab);
    expect(await inFolder("stat -c '%a %U:%G %s' /root/secret")).toBe("644 root:root 0");
    await inFolder("mv /etc/etcd/server.key .; rm link");
    await expectRepaired();
  });

  test("verify and up: report and repair a deleted unit", async () => {
    await lab.on("etcd02", "rm /etc/systemd/system/etcd.service");
    expect(await readiness()).toContain("etcd02 would not start again: etcd.service is not enabled");
    await up(lab);
    await expectRepaired();
  });

  test("verify, up and roll: use the user and the groups that a drop-in sets", async () => {
    const dropIn = "/etc/systemd/system/etcd.service.d/ids.conf";
    const ids = "[Service]\nUser=other\nGroup=other\nSupplementaryGroups=adm etcd";
    const stop = "systemctl daemon-reload; systemctl stop etcd";
    await lab.on("etcd02", `useradd -rU other; echo "$1" | install -Dm 644 /dev/stdin ${dropIn}`, ids);
    await lab.on("etcd02", `${stop}; chown -R other: /var/lib/etcd/data; systemctl start etcd`);
    await expectRepaired();

    await lab.on("etcd02", "chmod o-rwx /usr/local/bin/etcd");
    expect(await readiness()).toMatch(/^etcd02 would not start again: .* \/usr\/local\/bin\/etcd$/m);
    await lab.succeeds("roll", "etcd02", "--yes", "--timeout", TIMEOUT);
    await expectRepaired();

    await lab.on("etcd02", `rm ${dropIn}; ${stop}`);
    await up(lab);
  });

  test("up: restarts one member at a time after new IDs, even with renewed certificates, and follows no link", async () => {
    await onAll("touch /root/secret; ln -s /root/secret /var/lib/etcd/data/member/link");
    await underLoad(lab, async () => {
      await onAll(NEW_IDS, "700");
      expect(await readiness()).toMatch(/^warned(\n\w+ would not start again.*){3}$/);
      await lab.succeeds("pki", "renew", "--all");
      expectRolled(await up(lab));
    });
    expect(await onAll("stat -c '%a %U' /root/secret")).toEqual(THREE.map(() => "644 root"));
    await expectRepaired();
  });

  test("up: creates a deleted user again, and restarts its member", async () => {
    await lab.on("etcd03", "sed -i /^etcd:/d /etc/passwd /etc/shadow /etc/group /etc/gshadow");
    expect(await readiness()).toContain(
      "etcd03 would not start again: the user or group etcd does not exist",
    );
    await underLoad(lab, () => up(lab));
    await expectRepaired();
  });

  test("up: starts all members together after their data was given to root", async () => {
    await onAll("systemctl stop etcd; chown -R root: /var/lib/etcd; chmod 0 /var/lib/etcd/data/member/wal");
    expect(await up(lab)).toMatch(/(etcd0\d: starting\n){3}/);
    expect(await colour(), "lost write").toBe("green");
  });

  test("restore: starts the members again after new IDs", async () => {
    await lab.succeeds("backup", "take");
    await onAll(NEW_IDS, "701");
    expect(await lab.succeeds(...RESTORE)).not.toContain("may lack");
    await expectRepaired();
  });

  test("roll: names noexec, and stops no member", async () => {
    const fault = noexec("/usr/local/sbin");
    await fault.cause(lab, "etcd02");
    expect(await readiness()).toContain("etcd02 would not start again");
    const before = await processes();
    expect(await fails("roll", "etcd02", "--yes")).toMatch(/etcd02: .*etcd-check-data\n.*noexec/);
    expect(await processes()).toEqual(before);
    await fault.undo(lab, "etcd02");
  });

  test("roll: does not stop a member without user namespaces, until the drop-in that it advises is there", async () => {
    // The machines share a kernel, so only the file that reports the limit is replaced.
    const limit = "/proc/sys/user/max_user_namespaces";
    await lab.on("etcd02", `echo 0 >/run/limit; mount --bind /run/limit ${limit}`);
    const before = await processes();
    const [edit = ""] = sudoCommands(await fails("roll", "etcd02", "--yes"));
    expect(await processes()).toEqual(before);

    // systemd passes a line number first.
    const editor = `#!/bin/sh\nprintf '[Service]\\nPrivateUsers=no\\n' >"$2"`;
    await lab.on("etcd02", 'echo "$1" | install /dev/stdin /usr/local/bin/editor', editor);
    await lab.on("etcd02", 'script --quiet --return --command "$1" /dev/null', edit);
    await lab.succeeds("roll", "etcd02", "--yes", "--timeout", TIMEOUT);
    await lab.on("etcd02", `umount ${limit}`);
  });

  test("up: does not stop members that cannot read the user's own keys, and its advice keeps the quorum", async () => {
    await onAll("cp -aLT /etc/etcd/tls /etc/etcd/own");
    const files = (name: string, ca: string) => ({
      caFile: `/etc/etcd/own/${ca}-ca.crt`,
      certFile: `/etc/etcd/own/${name}.crt`,
      keyFile: `/etc/etcd/own/${name}.key`,
    });
    await lab.define({
      tls: { client: files("server", "client"), peer: files("peer", "peer"), operator: lab.tls },
    });
    await up(lab);

    await onAll("chmod o+x /etc/etcd/own");
    await underLoad(lab, async () => {
      await onAll(NEW_IDS, "702");
      const before = await processes();
      expect(await fails(...ROLL)).toMatch(/(etcd0\d: the user etcd cannot use .*own\/server.key.*\n){3}/);
      expect(await fails(...RESTORE)).toContain("on one machine at a time, let the group etcd read");
      expect(await processes()).toEqual(before);

      for (const name of THREE) {
        await lab.on(name, "chgrp -R etcd /etc/etcd/own");
        expect((await lab.run(...UP)).output).toContain(`${name}: started`);
      }
    });
    await expectRepaired();
  });
});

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
  useCluster();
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
    expect(await fails(...UP)).toMatch(/(etcd0[12]: started[^]*){2}etcd03: its data was on a disk/);
    expect(await rootDisks()).toEqual(before);
    expect(await colour(), "lost write").toBe("blue");
  });

  test("up: does without a disk after its advice, and does not start the old log", async () => {
    await lab.on("etcd03", sudoCommands(await fails(...UP))[0]!);
    expect(await up(lab)).toContain("etcd03: promoted");
  });

  test("up: names a returning disk after it has started the others, even without a quorum at first", async () => {
    await lab.succeeds("down", "--yes");
    await mountDisk(lab, "etcd03");
    const output = await fails(...UP);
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
    expect(await fails(...UP)).toMatch(/etcd03 has the data of member[^]*#data-of-an-unknown-member/);

    const copy = 'ssh "admin@$1" sudo cat /var/lib/etcd/data/member/snap/db >newest.db';
    expect((await lab.shell(copy, lab.address("etcd03"))).code).toBe(0);
    await lab.succeeds(...RESTORE, "--from", "newest.db");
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
});
