/** Backups and restores over SSH, with authentication. The tests share one cluster and run in this order. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { parseBackupName } from "../../../lib/backups/backup";
import { FILL_ABOVE_LIMIT, LARGE_SNAPSHOT_BYTES } from "../../support/fill";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectVoters,
  fails,
  hourlyBackup,
  interrupt,
  readiness,
  refuses,
  RESTORE,
  TIMEOUT,
  underLoad,
  unitProperty,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { OPERATOR_ADDRESS, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { WriteLoad } from "../../support/load/write-load";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { advisedRestore, followRestore, restoreAgain } from "./support/restore";

const FOLDER = "/var/backups/etcd/prod";

describe.skipIf(labProblem() !== undefined)("backups over SSH", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  let lab: SshLab;
  beforeAll(async () => {
    lab = await SshLab.create();
    await lab.define({ auth: true });
    await up(lab);
    await etcdctl(lab, "put", "/app/colour", "green");
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  const colour = async (): Promise<string> =>
    (await etcdctl(lab, "get", "/app/colour", "--print-value-only")).trim();
  const backupsOn = async (name: string): Promise<string[]> =>
    (await lab.on(name, `ls ${FOLDER} | grep '^[0-9]' || true`)).split("\n").filter(Boolean);

  const startLoad = (): WriteLoad =>
    new WriteLoad({
      endpoints: [lab.endpoint("etcd01")],
      tls: lab.tls,
      wrap: (words) => lab.host.namespace.command(words, lab.folder),
    });

  /** Takes a backup on etcd01 under load. After the action, only writes between it and the restore may be missing. */
  async function backUpAnd(action: () => Promise<unknown>): Promise<void> {
    const load = startLoad();
    try {
      await load.acknowledgedAfter(Date.now(), 20);
      await lab.on("etcd01", "etcd-backup");
      const { revision } = parseBackupName((await backupsOn("etcd01")).at(-1)!)!;
      await action();
      const restoredAt = Date.now();
      await load.acknowledgedAfter(restoredAt, 3);
      const { acknowledged } = load;
      const keys = (await etcdctl(lab, "get", "/load/", "--prefix", "--keys-only")).split("\n");
      const kept = acknowledged.filter((write) => write.revision <= revision || write.sentMs >= restoredAt);
      expect(kept.length).toBeGreaterThan(20);
      expect(kept.filter(({ key }) => !keys.includes(key))).toEqual([]);
    } finally {
      await load.stop();
    }
  }

  test("timer: stores a backup that passes the drill, and verify warns about the members' own disks", async () => {
    await hourlyBackup(lab);
    expect(await lab.succeeds("backup")).toMatch(/etcd0\d/);
    expect(await lab.succeeds("backup", "drill")).toContain("drill passed");
    expect(await lab.succeeds("verify", "--wait", TIMEOUT)).toMatch(/losing\s+the\s+machines/);
  });

  test("restore: stops no member if the members run, but neither a route nor a tunnel reaches them", async () => {
    const configure = 'echo "$1" >/etc/ssh/sshd_config.d/forwarding.conf; systemctl restart ssh';
    const pids = () => Promise.all(THREE.map((name) => unitProperty(lab, name, "MainPID")));
    await lab.succeeds("backup", "take");
    const before = await pids();
    for (const name of THREE) {
      await lab.on(name, configure, "AllowTcpForwarding no");
      await lab.firewall(name, `ip saddr ${OPERATOR_ADDRESS} tcp dport 2379 drop`);
    }

    const output = await fails(lab, ...RESTORE);
    expect(output).toMatch(/does not reach them: .*sshd does not allow tunnels[^]*no member was stopped/);
    expect(await pids()).toEqual(before);

    for (const name of THREE) {
      await lab.on(name, configure, "");
      await lab.firewall(name);
    }
  });

  test("restore: undoes a deleted prefix, and can itself be undone", async () => {
    let output = "";
    await backUpAnd(async () => {
      await etcdctl(lab, "del", "/app/", "--prefix");
      output = await lab.succeeds(...RESTORE);
    });
    expect(await colour()).toBe("green");
    await followRestore(lab, output, "to undo this");
    expect(await colour()).toBe("");
    await etcdctl(lab, "put", "/app/colour", "green");
  });

  test("roll and restore: keep every write of a large database, the last ones in the undo", async () => {
    const [, small = ""] = /saved (\S+)/.exec(await lab.succeeds("backup", "take"))!;
    await lab.on("etcd01", 'bash -lec "$1"', FILL_ABOVE_LIMIT);
    const load = startLoad();
    onTestFinished(() => load.stop());
    await load.acknowledgedAfter(0, 3);
    expect(await lab.succeeds("roll", "--all", "--yes", "--timeout", TIMEOUT)).toContain("may pause");

    await lab.on("etcd01", "etcd-backup");
    const output = await restoreAgain(lab);
    expect(output.match(/restored cluster prod|saved the final state/g)).toEqual([
      "restored cluster prod",
      "saved the final state",
    ]);

    const [, restoredRevision] = /revision is now (\d+)/.exec(output)!;
    await followRestore(lab, output, "to undo this");
    const replaced = load.acknowledged.filter(({ revision }) => revision < Number(restoredRevision));
    expect((await load.check(replaced)).problems, "lost write").toEqual([]);

    // The other tests are faster with a small database.
    await lab.succeeds(...RESTORE, "--from", small);
  });

  test("restore and verify: report a truncated backup, and the cluster goes on", async () => {
    await lab.on("etcd01", "etcd-backup");
    await lab.on("etcd01", 'truncate --size=-100 "$1"', `${FOLDER}/${(await backupsOn("etcd01")).at(-1)}`);
    await underLoad(lab, async () => {
      expect(await refuses(lab, await advisedRestore(lab))).toContain("damaged");
      expect(await refuses(lab, ["verify"])).toContain("damaged");
    });
  });

  test("verify: reads the end of a large backup", async () => {
    const file = await lab.on(
      "etcd01",
      `sleep 1; date -u +${FOLDER}/%Y%m%dT%H%M%SZ_r9_k9_v3.6.17_etcd01.db.gz`,
    );
    const verify = async () =>
      (await lab.run("verify", "--checks", "snapshot-age", "--output", "json")).output;
    await lab.on("etcd01", `head -c ${LARGE_SNAPSHOT_BYTES} /dev/urandom | gzip -1 >${file}`);
    expect(await verify()).toContain("checked only for truncation");
    await lab.on("etcd01", `truncate --size=-100 ${file}; truncate --size=+4 ${file}`);
    expect(await verify()).toContain("damaged");
    await lab.on("etcd01", `rm ${file}`);
  });

  test("restore: continues after a power cut while the members switch their data", async () => {
    await backUpAnd(async () => {
      await interrupt(lab, await advisedRestore(lab), "moved its data", "a power cut");
      await lab.succeeds(...RESTORE);
    });
    expect(await up(lab)).toContain("no changes");
  });

  test("restore: uses new machines after two of three are lost for good", async () => {
    await lab.add("etcd04", "etcd05");
    const members = ["etcd01", "etcd04", "etcd05"];
    await backUpAnd(async () => {
      for (const name of THREE.slice(1)) await lab.machine(name).cutPower();
      await lab.define({ members });
      expect(await refuses(lab, UP, members)).toContain("cdktf-etcd restore");
      const output = await restoreAgain(lab);
      expect(output).toMatch(/is healthy[^]*still to do:[^]*hostKey of etcd04.*\n.*hostKey of etcd05/);
      expect(output).not.toMatch(/rm -rf|hostKey of etcd01/);
    });
    await expectVoters(lab, members);
    await lab.on("etcd04", "etcd-backup");
    expect(await up(lab)).toContain("no changes");
  });

  test("restore: installs the cluster again after down --delete-data", async () => {
    await lab.succeeds("down", "--yes", "--delete-data");
    await restoreAgain(lab);
    expect(await colour()).toBe("green");
  });

  test("restore: uses new CAs only after pki init, and keeps the users of the databases", async () => {
    const [, name = ""] = /saved (\S+)/.exec(await lab.succeeds("backup", "take"))!;
    const restore = [...RESTORE, "--from", name];
    await etcdctl(lab, "user", "add", "newcomer", "--no-password");
    await lab.shell("rm -r pki");
    expect(await refuses(lab, restore, ["etcd01"])).toContain("pki init");
    await lab.succeeds("pki", "init");
    expect(await lab.succeeds(...restore)).toContain("all clients will need new certificates");
    expect(await colour()).toBe("green");
    expect(await etcdctl(lab, "user", "list")).toContain("newcomer\n");
    await etcdctl(lab, "user", "delete", "newcomer");
  });

  test("up: deletes the user of a member's old name", async () => {
    await lab.define({ members: ["etcd01", "etcd04", { name: "renamed", address: lab.address("etcd05") }] });
    await up(lab);
    expect(await etcdctl(lab, "user", "list")).toBe("etcd01\netcd04\noperator\nrenamed\nroot\n");
  });

  test("up: stops the timer if backups are turned off", async () => {
    await lab.define({ backup: false });
    expect(await up(lab)).not.toContain("restarting");
    expect(await lab.on("etcd01", "systemctl is-active etcd-backup.timer || true")).toBe("inactive");
  });

  test("verify: checks the readiness for a reboot even without backups", async () => {
    expect(await readiness(lab)).toMatch(/^passed(\n\w+ would start again){3}$/);
    await lab.on("etcd01", "systemctl disable etcd");
    expect(await readiness(lab)).toContain("etcd01 would not start again: etcd.service is not enabled");
  });

  test("down: deletes the backups with --delete-backups, even if they are turned off", async () => {
    expect(await backupsOn("etcd01")).not.toEqual([]);
    await lab.succeeds("down", "--yes", "--delete-backups");
    expect(await backupsOn("etcd01")).toEqual([]);
  });
});
