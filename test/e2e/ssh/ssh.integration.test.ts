/** The ssh target on three booted machines. The tests share one cluster and run in this order. */
import * as faults from "../../support/lab/ssh/faults";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { ENDPOINT_STATUS, parseEndpointStatus } from "../../support/endpoint-status";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectRolled,
  expectSetting,
  hourlyBackup,
  problemRow,
  refuses,
  RESTORE,
  TIMEOUT,
  underLoad,
  unitProperty,
  up,
  UP,
  voters,
} from "../../support/lab/ssh/expectations";
import { CLI, OPERATOR_ADDRESS, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { HANG_MS, STEP_MS } from "../../support/timeouts";

const WAIT = { timeout: HANG_MS, interval: 200 };

describe.skipIf(labProblem() !== undefined)("ssh target", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  let lab: SshLab;
  let emptyMachines: string[];
  beforeAll(async () => {
    lab = await SshLab.create();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test.each<[string, Record<string, faults.Fault[]>]>([
    [
      "no sudo, a wrong architecture and a changed host key",
      { etcd01: [faults.noSudo], etcd02: [faults.wrongArchitecture], etcd03: [faults.changedHostKey] },
    ],
    [
      "a port in use, noexec, a read-only disk, a firewall, another etcd and a wrong clock",
      {
        etcd01: [faults.forgedFacts, faults.portInUse, faults.noexec("/usr/local/bin")],
        etcd02: [faults.readOnlyDisk, faults.blockedBy("etcd03")],
        etcd03: [faults.anotherEtcd, faults.clockAhead],
      },
    ],
    [
      "too little memory, a small and slow disk, no systemd and closed folders",
      {
        etcd01: [faults.littleMemory, faults.smallDisk, faults.slowDisk],
        etcd02: [faults.noSystemd],
        etcd03: [faults.closedDataFolder, faults.closedEtcFolder],
      },
    ],
  ])("up: reports %s at once, and changes nothing", async (_title, byMachine) => {
    const all = Object.entries(byMachine).flatMap(([machine, own]) =>
      own.map((fault) => ({ machine, fault })),
    );
    for (const { machine, fault } of all) await fault.cause(lab, machine);
    const output = await refuses(lab, UP);
    expect(output).toMatch(/MACHINE\s+PROBLEM\s+FIX/);
    for (const { machine, fault } of all) {
      expect(output).toMatch(problemRow(machine, fault.message));
      await fault.undo(lab, machine);
    }
  });

  test("up: deploys without confirmation, even with noexec on /tmp and forged facts, and warns about SELinux", async () => {
    emptyMachines = await lab.fingerprint();
    await faults.noexec("/tmp").cause(lab, "etcd01");
    await faults.selinuxEnforcing.cause(lab, "etcd02");
    await faults.forgedFacts.cause(lab, "etcd03");
    const output = await lab.succeeds("up", "--timeout", TIMEOUT);
    await faults.forgedFacts.undo(lab, "etcd03");
    await faults.selinuxEnforcing.undo(lab, "etcd02");
    expect(output).toMatch(/etcd02.*SELinux/);
    expect(output).toMatch(/cluster prod over SSH is healthy[^]*\n\n(for production, .*\n){4}$/);
    for (const name of THREE) expect(output).toContain(`${name}: installing etcd ${lab.mirror.release}`);
  });

  test("up: runs etcd in the sandbox, and keeps private keys from other users and the journal", async () => {
    expect(await unitProperty(lab, "etcd01", "User")).toBe("etcd");
    expect(await unitProperty(lab, "etcd01", "ProtectSystem")).toBe("strict");
    const findKeys = "grep -Rls 'PRIVATE KEY' /etc/etcd /var/lib/etcd /tmp /home || true";
    expect(await lab.on("etcd01", findKeys)).not.toBe("");
    expect(await lab.on("etcd01", `runuser -u admin -- ${findKeys}`)).toBe("");
    // sudo logs each command line.
    expect(await lab.on("etcd01", "journalctl --all")).not.toContain("PRIVATE KEY");
  });

  test("up: advises a repair of the data folder that locks out no member, and then changes nothing", async () => {
    const processes = () => Promise.all(THREE.map((name) => unitProperty(lab, name, "InvocationID")));
    const before = await processes();
    // CIS benchmarks ask for this.
    for (const name of THREE) await lab.on(name, "chown etcd: /var/lib/etcd; chmod 700 /var/lib/etcd");
    const output = await lab.succeeds("up", "--dry-run");
    for (const name of THREE) {
      const advice = problemRow(`warning: ${name}`, "must belong to root.*`(.+)`").exec(output)![1]!;
      // etcd opens the folder only every 30 s, so access is checked after each command.
      for (const command of advice.split(" && "))
        await lab.on(name, `${command}; runuser -u etcd -- ls /var/lib/etcd/data/member/wal`);
    }

    const repaired = await lab.fingerprint();
    const again = await lab.succeeds("up", "--timeout", TIMEOUT);
    expect(again).toContain("no changes");
    expect(again).not.toMatch(/must belong to root|for production|still to do/);
    expect(await lab.fingerprint()).toEqual(repaired);
    expect(await processes()).toEqual(before);
  });

  test("etcdctl: reaches all members, and writes a key", async () => {
    const statuses = parseEndpointStatus(await etcdctl(lab, ...ENDPOINT_STATUS));
    expect(statuses.map(({ endpoint }) => endpoint).toSorted()).toEqual(
      THREE.map((name) => lab.endpoint(name)),
    );
    expect(await etcdctl(lab, "put", "greeting", "hello")).toBe("OK\n");
  });

  test("up: changes a setting one member at a time, and only with confirmation", async () => {
    await lab.define({ settings: { snapshotCount: 20_000 } });
    expect(await refuses(lab, ["up", "--timeout", TIMEOUT])).toContain("--yes");
    expectRolled(await underLoad(lab, () => up(lab)));
    await expectSetting(lab, "ETCD_SNAPSHOT_COUNT=20000");
  });

  test("up: adds a member again that lost its data, and did not start when all machines rebooted", async () => {
    const before = await voters(lab);
    await underLoad(lab, async (load) => {
      // etcd02 misses writes, which would be lost if it formed a quorum with an empty etcd03.
      await lab.machine("etcd02").powerOff();
      await load.acknowledgedAfter(Date.now(), 3);
      await lab.machine("etcd01").cutPower();
      await lab.on("etcd03", "systemctl stop etcd; find /var/lib/etcd -mindepth 1 -delete");
      await Promise.all([lab.powerOn("etcd02"), lab.reboot("etcd03")]);
      // systemd sets this time when it tries to start the unit.
      await vi.waitUntil(
        async () => (await unitProperty(lab, "etcd03", "ConditionTimestampMonotonic")) !== "0",
        WAIT,
      );
      await lab.powerOn("etcd01");
      await load.acknowledgedAfter(Date.now());
      expect(await unitProperty(lab, "etcd03", "ActiveState")).not.toBe("active");
      expect(await lab.on("etcd03", "find /var/lib/etcd -name member")).toBe("");
      expect(await up(lab)).toContain("etcd03: promoted to a voting member");
    });
    const after = await voters(lab);
    expect(after).toEqual({ ...before, etcd03: expect.any(String) as string });
    expect(after["etcd03"]).not.toBe(before["etcd03"]);
  });

  test("verify, status and etcdctl: connect through SSH if the client port is closed", async () => {
    const rule = `ip saddr ${OPERATOR_ADDRESS} tcp dport 2379-2380 drop`;
    for (const name of THREE) await lab.firewall(name, rule);
    expect(await lab.succeeds("verify", "--wait", TIMEOUT)).toContain("is healthy");
    const status = await lab.succeeds("status", "--call-timeout", "30s");
    for (const name of THREE) expect(status).toContain(name);
    expect(await etcdctl(lab, "get", "greeting"), "lost write").toBe("greeting\nhello\n");
    for (const name of THREE) await lab.firewall(name);
  });

  test("logs: prints the journals, follows them, and leaves no journalctl behind after Ctrl-C", async () => {
    const output = await lab.succeeds("logs", "--since", "1h");
    for (const name of THREE)
      expect(output).toMatch(new RegExp(`^${name}  \\S+Z  info   ready to serve client requests`, "m"));
    expect(output).toMatch(/^etcd01 {2}\S+Z {2}Started /m);
    const readers = (): Promise<string> => lab.on("etcd01", "grep -lsa '^journalctl' /proc/*/cmdline || :");
    const following = lab.start([...CLI, "logs", "etcd01", "--follow"]);
    await vi.waitUntil(() => /Z {2}(info|warn) /.test(following.output()), WAIT);
    const { header } = JSON.parse(await etcdctl(lab, "put", "logged", "", "-w", "json")) as {
      header: { revision: number };
    };
    await etcdctl(lab, "compact", String(header.revision));
    await vi.waitUntil(() => following.output().includes(`compact-revision=${header.revision}`), WAIT);
    expect(await readers()).not.toBe("");
    process.kill(-following.child.pid!, "SIGINT");
    expect((await following.result).stderr).toBe("");
    await vi.waitUntil(async () => (await readers()) === "", WAIT);
  });

  /** Checks that no member has waited for a new leader, or for the hashes of members that also start. */
  async function withoutTimeouts(action: () => Promise<void>): Promise<void> {
    const count = (pattern: string): Promise<string[]> =>
      Promise.all(THREE.map((name) => lab.on(name, 'journalctl -u etcd | grep -cE "$1" || :', pattern)));
    const waits = "starting initial corruption check|leadership transfer starting";
    const before = await count(waits);
    await action();
    expect(await count(waits)).toEqual(before);
    expect(await lab.on("etcd01", "cat /etc/etcd/etcd.env")).toContain("InitialCorruptCheck=true");
  }

  test("restore: brings back a deleted key from the hourly backup", async () => {
    await hourlyBackup(lab);
    await etcdctl(lab, "del", "greeting");
    await withoutTimeouts(async () => {
      const output = await lab.succeeds(...RESTORE, "--call-timeout", "60s");
      expect(output).toContain("cluster prod over SSH is healthy");
      expect(output).not.toMatch(/may lack|still to do/);
    });
    expect(await etcdctl(lab, "get", "greeting"), "lost write").toBe("greeting\nhello\n");
  });

  test("down: stops the members only with confirmation, and keeps the data for the next up", async () => {
    expect(await refuses(lab, ["down"])).toContain("--yes");
    await underLoad(lab, () =>
      withoutTimeouts(async () => {
        await lab.succeeds("down", "--yes");
        for (const name of THREE) {
          expect(await unitProperty(lab, name, "MainPID"), name).toBe("0");
          expect(await unitProperty(lab, name, "UnitFileState"), name).not.toBe("enabled");
        }
        await up(lab);
      }),
    );
    // A member that restarts alone compares its data again.
    await lab.on("etcd01", "systemctl restart etcd; journalctl --sync");
    const log = "journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID etcd)";
    expect(await lab.on("etcd01", log)).toContain("starting initial corruption check");
  });

  test("down --delete-data: removes everything that up installed, but no backups", async () => {
    await lab.succeeds("down", "--yes", "--delete-data");
    expect(await lab.fingerprint()).toEqual(emptyMachines);
    expect(await lab.on("etcd01", "ls /var/backups/etcd/prod")).toContain(".db.gz");
  });

  test("up: does not create an empty cluster beside its backups", async () => {
    expect(await refuses(lab, UP)).toMatch(/has backups\n.*restore --from \S+\.db\.gz/);
  });
});
