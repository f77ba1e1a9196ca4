/** Changes by admins and hardening scripts. The tests share one cluster, and run in this order. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectRolled,
  fails,
  hourlyBackup,
  readiness,
  RESTORE,
  sudoCommands,
  TIMEOUT,
  underLoad,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { noexec } from "../../support/lab/ssh/faults";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { restoreAgain } from "./support/restore";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const ROLL = ["roll", "--all", "--yes", "--timeout", TIMEOUT];
/** Gives the user and the group etcd new IDs. usermod would refuse while etcd runs. */
const NEW_IDS = String.raw`sed -i -E "s/^etcd:x:[0-9]+:[0-9]+:/etcd:x:$1:$1:/" /etc/passwd
  sed -i -E "s/^etcd:x:[0-9]+:/etcd:x:$1:/" /etc/group`;

/** Replaces our files with links to a file and a folder of root. */
const SWAP = `for file in etcd.env release started data-mount data-mount.new; do ln -sf /root/keys/key $file; done
  ln -sfT /root/keys tls; ln -s /root/keys etcd.env.new`;
/** Replaces etcd.env with a copy that runs commands, and adds one more when the file `ready` is deleted. */
const INTRUDER = `cd /etc/etcd; cp etcd.env copy; mv -f copy etcd.env; exec >>etcd.env
  echo 'touch /root/early'; echo 'ETCD_A="\`touch /root/early\`"'; echo 'LD_PRELOAD=/tmp/early.so'
  touch ready; while [ -e ready ]; do sleep 0.1; done; echo 'touch /root/late'`;

let lab: SshLab;

const onAll = (commands: string, ...args: string[]): Promise<string[]> =>
  Promise.all(THREE.map((name) => lab.on(name, commands, ...args)));
const processes = (): Promise<string[]> => onAll("systemctl show --value -p MainPID etcd");
const colour = async (): Promise<string> =>
  (await etcdctl(lab, "get", "colour", "--print-value-only")).trim();

async function expectRepaired(): Promise<void> {
  expect(await readiness(lab)).toMatch(/^passed(\n\w+ would start again){3}$/);
  expect(await up(lab)).toContain("no changes");
}

/** Runs the command with which `up` refuses an /etc/etcd that others can write to. */
async function giveFolderToRoot(machines: readonly string[]): Promise<void> {
  const command = sudoCommands(await fails(lab, ...UP))[0]!;
  for (const name of machines) await lab.on(name, command);
}

describe("owners and modes", OPTIONS, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
    await up(lab);
    await etcdctl(lab, "put", "colour", "green");
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("verify: checks the machines without the backups, and up leaves stricter modes alone", async () => {
    expect(await readiness(lab, "--skip", "snapshot-age")).toMatch(/^passed/);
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
    expect(await readiness(lab)).toMatch(new RegExp(`^warned\n[^]*${reason}`));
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
    expect(await readiness(lab, "--call-timeout", "2s")).toMatch(
      /^etcd02 would not start again: .* cannot use \/var\/lib\/etcd$/m,
    );
    await lab.on("etcd02", "systemctl kill --signal=KILL etcd");
    await lab.on("etcd02", sudoCommands(await fails(lab, ...UP))[0]!);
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

  test("up: replaces links in place of keys, and follows no link in their folder", async () => {
    const inFolder = (commands: string) => lab.on("etcd02", `cd /etc/etcd/tls/; ${commands}`);
    await inFolder("mv server.key /etc/etcd/; ln -s /etc/etcd/server.key .; chown -R etcd: .");
    await inFolder("touch /root/secret; ln -s /root/secret link; ln -sf /root/secret peer.key");
    await up(lab);
    expect(await inFolder("find . -type l")).toBe("./link");
    expect(await inFolder("stat -c '%a %U:%G %s' /root/secret")).toBe("644 root:root 0");
    await inFolder("rm /etc/etcd/server.key link");
    await expectRepaired();
  });

  test("up: takes back only our files in /etc/etcd, without a restart", async () => {
    await onAll("install -d /etc/etcd/mine; touch /etc/etcd/mine/key; chown -R etcd:etcd /etc/etcd");
    const before = await processes();

    const output = await underLoad(lab, async () => {
      await giveFolderToRoot(THREE);
      return up(lab);
    });
    expect(output).toContain("etcd01: repair the owners and modes of /etc/etcd/");
    for (const owned of await onAll("find /etc/etcd ! -type l -user etcd")) {
      expect(owned).toBe("/etc/etcd/mine\n/etc/etcd/mine/key");
    }
    expect(await processes()).toEqual(before);
    await expectRepaired();
  });

  test.each([
    ["up", UP],
    ["restore", RESTORE],
  ])("%s: follows no link that the user etcd has left in /etc/etcd", async (_, args) => {
    await lab.succeeds("backup", "take");
    await lab.on(
      "etcd02",
      "install -d -m 700 /root/keys; echo secret | install -m 600 /dev/stdin /root/keys/key",
    );
    await lab.on("etcd02", "chown -R etcd:etcd /etc/etcd");
    await lab.on("etcd02", 'cd /etc/etcd; runuser -u etcd -- sh -ec "$1"', SWAP);
    await giveFolderToRoot(["etcd02"]);
    await lab.succeeds(...args);

    expect(await lab.on("etcd02", "cd /root/keys; stat -c '%a %U %n' *; cat key")).toBe(
      "600 root key\nsecret",
    );
    expect(await lab.on("etcd02", "find /etc/etcd -type l; grep -rx secret /etc/etcd || :")).toBe(
      "/etc/etcd/tls",
    );
    await expectRepaired();
  });

  test("up: leaves the user etcd no way to run a command through etcd.env", async () => {
    const original = await lab.on("etcd02", "cat /etc/etcd/etcd.env; chown etcd /etc/etcd");
    await lab.on(
      "etcd02",
      'systemd-run --quiet --unit=intruder --uid=etcd sh -ec "$1"; until [ -e /etc/etcd/ready ]; do sleep 0.1; done',
      INTRUDER,
    );
    await giveFolderToRoot(["etcd02"]);
    await up(lab);

    await lab.on(
      "etcd02",
      "rm /etc/etcd/ready; while systemctl --quiet is-active intruder; do sleep 0.1; done",
    );
    expect(await lab.on("etcd02", "cat /etc/etcd/etcd.env")).toBe(original);
    expect(await lab.on("etcd02", "stat -c '%a %U' /etc/etcd/etcd.env")).toBe("644 root");
    await expectRepaired();
  });

  test("up: its advice keeps /etc/etcd open to a running etcd whose group has a new ID, and to the next one", async () => {
    await lab.on("etcd02", "chown etcd:root /etc/etcd; chmod 700 /etc/etcd; groupmod -g 699 etcd");
    await giveFolderToRoot(["etcd02"]);
    await etcdctl(lab, "endpoint", "health");
    expect(await underLoad(lab, () => up(lab))).toContain("etcd02: restart, the group etcd has a new ID");
    await expectRepaired();
  });

  test("verify and up: report and repair a deleted unit", async () => {
    await lab.on("etcd02", "rm /etc/systemd/system/etcd.service");
    expect(await readiness(lab)).toContain("etcd02 would not start again: etcd.service is not enabled");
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
    expect(await readiness(lab)).toMatch(/^etcd02 would not start again: .* \/usr\/local\/bin\/etcd$/m);
    await lab.succeeds("roll", "etcd02", "--yes", "--timeout", TIMEOUT);
    await expectRepaired();

    await lab.on("etcd02", `rm ${dropIn}; ${stop}`);
    await up(lab);
  });

  test("up: restarts one member at a time after new IDs, even with renewed certificates, and follows no link", async () => {
    await onAll("touch /root/secret; ln -s /root/secret /var/lib/etcd/data/member/link");
    await underLoad(lab, async () => {
      await onAll(NEW_IDS, "700");
      expect(await readiness(lab)).toMatch(/^warned(\n\w+ would not start again.*){3}$/);
      await lab.succeeds("pki", "renew", "--all");
      expectRolled(await up(lab));
    });
    expect(await onAll("stat -c '%a %U' /root/secret")).toEqual(THREE.map(() => "644 root"));
    await expectRepaired();
  });

  test("up: creates a deleted user again, and restarts its member", async () => {
    await lab.on("etcd03", "sed -i /^etcd:/d /etc/passwd /etc/shadow /etc/group /etc/gshadow");
    expect(await readiness(lab)).toContain(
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
    expect(await restoreAgain(lab)).not.toContain("may lack");
    await expectRepaired();
  });

  test("roll: names noexec, and stops no member", async () => {
    const fault = noexec("/usr/local/sbin");
    await fault.cause(lab, "etcd02");
    expect(await readiness(lab)).toContain("etcd02 would not start again");
    const before = await processes();
    expect(await fails(lab, "roll", "etcd02", "--yes")).toMatch(/etcd02: .*etcd-check-data\n.*noexec/);
    expect(await processes()).toEqual(before);
    await fault.undo(lab, "etcd02");
  });

  test("roll: does not stop a member without user namespaces, until the drop-in that it advises is there", async () => {
    // The machines share a kernel, so only the file that reports the limit is replaced.
    const limit = "/proc/sys/user/max_user_namespaces";
    await lab.on("etcd02", `echo 0 >/run/limit; mount --bind /run/limit ${limit}`);
    const before = await processes();
    const [edit = ""] = sudoCommands(await fails(lab, "roll", "etcd02", "--yes"));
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
      auth: true,
      tls: { client: files("server", "client"), peer: files("peer", "peer"), operator: lab.tls },
    });
    await up(lab);

    await onAll("chmod o+x /etc/etcd/own");
    await underLoad(lab, async () => {
      await onAll(NEW_IDS, "702");
      const before = await processes();
      expect(await fails(lab, ...ROLL)).toMatch(
        /(etcd0\d: the user etcd cannot use .*own\/server.key.*\n){3}/,
      );
      expect(await fails(lab, ...RESTORE)).toContain("on one machine at a time, let the group etcd read");
      expect(await processes()).toEqual(before);

      for (const name of THREE) {
        await lab.on(name, "chgrp -R etcd /etc/etcd/own");
        expect((await lab.run(...UP)).output).toContain(`${name}: started`);
      }
    });
    await expectRepaired();
  });
});
