/** Mistakes and broken machines on the ssh target. Each group has its own machines, so that `-t` can select one. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectSetting,
  expectVoters,
  fails,
  problemRow,
  readiness,
  refuses,
  RESTORE,
  sudoCommands,
  underLoad,
  unitProperty,
  up,
  UP,
  voters,
} from "../../support/lab/ssh/expectations";
import { USER } from "../../support/lab/ssh/machine-setup";
import { SshLab, THREE, type LabMember } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { followRestore, restoreAgain } from "./support/restore";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const ONE = ["etcd01"];
const FORCE = "ETCD_FORCE_NEW_CLUSTER=true";
const FORCE_DROP_IN = "/etc/systemd/system/etcd.service.d/force.conf";
const MAY_BE_NEWER = "--force-new-cluster on etcd01, so the data of etcd02 and etcd03 may be newer";

let lab: SshLab;

function useCluster(machines: readonly string[]): void {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create(machines);
    await lab.on("etcd01", "groupadd --system etcd");
    await up(lab);
    await etcdctl(lab, "put", "colour", "green");
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);
}

const memberOn = (name: string, machine: string): LabMember => ({ name, address: lab.address(machine) });
const colour = (): Promise<string> => etcdctl(lab, "get", "colour");

const firstProcess = (): Promise<string> => unitProperty(lab, "etcd01", "InvocationID");
const writeDropIn = (machine: string, settings: string): Promise<string> =>
  lab.on(machine, `echo "$1" | install -Dm 644 /dev/stdin ${FORCE_DROP_IN}`, `[Service]\n${settings}`);

/** Stops the other members, and restarts etcd01 with its present files. */
async function restartAlone(): Promise<void> {
  for (const name of ["etcd02", "etcd03"]) await lab.on(name, "systemctl stop etcd");
  await lab.on("etcd01", "systemctl daemon-reload; systemctl restart etcd");
}

describe("one member", OPTIONS, () => {
  useCluster(ONE);

  test("up: cancels a restore that has stopped the member, and deletes the prepared data", async () => {
    await lab.succeeds("backup", "take");
    await etcdctl(lab, "put", "colour", "red");
    const failsAfterStop = '#!/bin/sh\n/bin/systemctl "$@" && [ "$1" != disable ]';
    await lab.on("etcd01", 'echo "$1" | install /dev/stdin /usr/local/sbin/systemctl', failsAfterStop);
    expect((await lab.run(...RESTORE)).output).toContain("to keep the present data");
    await lab.on("etcd01", "rm /usr/local/sbin/systemctl; ! systemctl is-active etcd");
    await up(lab);
    expect(await colour()).toContain("red");
    expect(await lab.on("etcd01", "ls /var/lib/etcd")).toBe("data");
  });

  test("up: names MaxSessions if sshd allows too few sessions", async () => {
    const configure = 'echo "$1" >/etc/ssh/sshd_config.d/sessions.conf; systemctl restart ssh';
    await lab.on("etcd01", configure, "MaxSessions 2");
    const output = await refuses(lab, UP, ONE);
    await lab.on("etcd01", configure, "");
    expect(output).toContain("MaxSessions");
  });

  test("up --allow-downtime: replaces lost CAs only after pki has created new ones", async () => {
    await lab.shell("rm -r pki .cdktf-etcd");
    expect(await refuses(lab, [...UP, "--allow-downtime"], ONE)).toContain("does not contain the CAs");
    await lab.succeeds("pki", "init");
    await up(lab, "--allow-downtime");
    expect(await colour()).toContain("red");
  });

  test("up: restarts a single machine, with sshd on port 2222, only with --allow-downtime", async () => {
    await lab.on("etcd01", "echo Port 2222 >/etc/ssh/sshd_config.d/port.conf; systemctl restart ssh");
    await lab.define({ ssh: { user: USER, port: 2222 } });
    await lab.define({ settings: { snapshotCount: 20_000 } });
    expect(await refuses(lab, UP, ONE)).toContain("--allow-downtime");
    await underLoad(lab, () => up(lab, "--allow-downtime"), ONE);
    await expectSetting(lab, "ETCD_SNAPSHOT_COUNT=20000", ONE);
    await underLoad(lab, () => lab.powerCycle("etcd01"), ONE);
    await lab.on("etcd01", "rm /etc/ssh/sshd_config.d/port.conf; systemctl restart ssh");
    await lab.define({ ssh: { user: USER } });
  });

  test("up: moves the cluster to a different machine, and keeps a group that it did not create", async () => {
    await lab.add("spare");
    await lab.define({ members: [memberOn("etcd01", "spare")] });
    await up(lab);
    expect(await colour()).toContain("red");
    expect(await lab.on("etcd01", "getent group etcd")).toContain("etcd");
  });

  test("up: refuses a new IP address, and its advice keeps the present data", async () => {
    await lab.succeeds("backup", "take");
    await etcdctl(lab, "put", "colour", "blue");
    const [address, hostKey] = ["192.168.186.241", await lab.hostKey("spare")];
    await lab.host.shell(
      'ip -n spare -4 address flush dev eth0; ip -n spare address add "$1/24" dev eth0',
      address,
    );
    await lab.define({ members: [{ name: "etcd01", address, hostKey }] });
    expect(await refuses(lab, UP, ["spare"])).toContain("run `cdktf-etcd restore`, and then the undo");
    await followRestore(lab, await restoreAgain(lab), "to undo this");
    expect(await colour()).toContain("blue");
  });

  test("up and down --delete-data: do not take a folder old-data-2019 for their own", async () => {
    await lab.on("spare", "mkdir /var/lib/etcd/old-data-2019");
    await lab.succeeds("down", "--yes", "--delete-data");
    expect(await lab.on("spare", "ls /var/lib/etcd")).toBe("old-data-2019");
    expect(await refuses(lab, UP, ["spare"])).toMatch(problemRow("etcd01", "not an empty folder"));
  });
});

describe("three members", OPTIONS, () => {
  useCluster(THREE);

  test("up: adds machines that missed a restore only after their old cluster was stopped", async () => {
    const lost = ["etcd01", "etcd02"];
    await lab.succeeds("backup", "take");
    for (const name of lost) await lab.machine(name).cutPower();
    await lab.define({ members: ["etcd03"] });
    expect(await lab.succeeds(...RESTORE)).toContain("docs/ssh.md#clean-up-a-former-machine");
    await etcdctl(lab, "put", "colour", "blue");
    await Promise.all(lost.map((name) => lab.powerOn(name)));
    for (const name of lost) await lab.on(name, "systemctl start etcd");
    await lab.define({ members: THREE });
    const report = (await refuses(lab, ["verify"])).replace(/\s+/g, " ");
    expect(report).toMatch(/2 different clusters.*missed a restore/);
    // The member that is alone has the newest data.
    expect(report).not.toContain("empty data directory");
    const refusal = await refuses(lab, UP);
    expect(refusal).toMatch(problemRow("etcd01", "before the last restore"));
    await lab.shell("mv .cdktf-etcd elsewhere");
    expect(await refuses(lab, UP)).toMatch(
      problemRow("etcd03", "restore that the other machines do not know"),
    );
    await lab.define({ members: ["etcd03"] });
    await up(lab);
    await lab.define({ members: THREE });
    for (const command of refusal.match(/(?<=`)ssh [^`]+/g) ?? [])
      expect((await lab.shell(command)).code).toBe(0);
    await up(lab);
    await expectVoters(lab, THREE);
    expect(await colour(), "lost write").toContain("blue");
  });

  test("up: deletes only the line with --force-new-cluster, without a restart, even with no other work", async () => {
    await lab.on("etcd01", `echo '# ${FORCE}' >>/etc/etcd/etcd.env`);
    const before = [await lab.on("etcd01", "cat /etc/etcd/etcd.env"), await firstProcess()];
    await lab.on("etcd01", `echo ' ETCD_FORCE_NEW_CLUSTER="1"' >>/etc/etcd/etcd.env`);
    expect(await readiness(lab)).toMatch(
      /^warned\netcd01 would split the cluster .* \/etc\/etcd\/etcd.env$/m,
    );

    const output = await up(lab);
    expect(output).toContain("etcd01: deleted ETCD_FORCE_NEW_CLUSTER");
    expect(output).not.toContain("may be newer");
    expect([await lab.on("etcd01", "cat /etc/etcd/etcd.env"), await firstProcess()]).toEqual(before);
    expect(await readiness(lab)).toMatch(/^passed/);
  });

  test("up: warns about newer data after --force-new-cluster, and the next reboot splits nothing", async () => {
    await lab.on("etcd01", `echo ${FORCE} >>/etc/etcd/etcd.env`);
    await restartAlone();
    const plan = await up(lab, "--dry-run");
    expect(plan).toContain(MAY_BE_NEWER);
    expect(plan.match(/may be newer/g)).toHaveLength(1);
    expect(await up(lab)).toMatch(/deleted ETCD_FORCE_NEW_CLUSTER[^]*moved its data/);

    const members = await voters(lab);
    await underLoad(lab, async () => {
      await lab.reboot("etcd01");
      await lab.on("etcd01", "systemctl start etcd");
    });
    expect(await voters(lab)).toEqual(members);
  });

  test("up: warns about newer data even if --force-new-cluster has left no trace", async () => {
    await lab.on("etcd01", `echo ${FORCE} >>/etc/etcd/etcd.env`);
    await restartAlone();
    await lab.on("etcd01", "sed -i /FORCE/d /etc/etcd/etcd.env; systemctl restart etcd");

    const output = await up(lab);
    expect(output.match(/^warning: .*may be newer.*\n.*#data-of-an-unknown-member$/gm)).toEqual([
      expect.stringContaining("warning: the data of etcd02 and etcd03 may be newer"),
    ]);
    expect(output).toMatch(/(etcd0[23]: add, new member; its existing data is moved aside\n){2}/);
    await expectVoters(lab, THREE);
  });

  test.each([
    ["a variable", `Environment="TZ=UTC" "${FORCE}"`, FORCE_DROP_IN],
    ["a flag", "ExecStart=\nExecStart=/usr/local/bin/etcd --force-new-cluster", FORCE_DROP_IN],
    ["an env file", "EnvironmentFile=-/etc/default/force", "/etc/default/force"],
  ])(
    "up and restore: start no member whose drop-in forces a new cluster with %s",
    async (_, settings, file) => {
      await lab.on("etcd01", `echo ${FORCE} >/etc/default/force; systemctl stop etcd`);
      await writeDropIn("etcd01", settings);
      for (const args of [UP, RESTORE]) {
        expect(await refuses(lab, args, ONE)).toContain(`etcd01: ${file} sets --force-new-cluster`);
      }

      await writeDropIn(
        "etcd01",
        `Environment=ETCD_FORCE_NEW_CLUSTER=false\n# ${settings.split("\n").at(-1)}`,
      );
      expect(await up(lab)).toContain("etcd01: started");
    },
  );

  test("up: adds no member while a drop-in forces a new cluster, and its advice needs no restart", async () => {
    await writeDropIn("etcd01", `Environment=${FORCE}`);
    await restartAlone();
    const before = await firstProcess();
    expect(await readiness(lab)).toContain(`--force-new-cluster is set in ${FORCE_DROP_IN}`);
    expect(await fails(lab, ...UP)).toMatch(/have to wait:(\n.*etcd0[23]: add.*){2}/);
    await expectVoters(lab, ONE);

    await lab.on("etcd01", `rm ${FORCE_DROP_IN}`);
    const output = await fails(lab, ...UP);
    expect(output, "systemd has not reloaded yet").toContain("etcd.service sets --force-new-cluster");
    await lab.on("etcd01", sudoCommands(output)[0]!);
    expect(await up(lab)).toContain(MAY_BE_NEWER);
    await expectVoters(lab, THREE);
    expect(await firstProcess()).toBe(before);
  });

  test("up: stops before it moves aside the data of members that a forced member removes during the run", async () => {
    await lab.on("etcd01", `echo ${FORCE} >>/etc/etcd/etcd.env`);
    await restartAlone();
    await lab.on("etcd01", "systemctl stop etcd; sed -i /FORCE/d /etc/etcd/etcd.env");
    await Promise.all(["etcd02", "etcd03"].map((name) => lab.on(name, "systemctl start etcd")));
    await etcdctl(lab, "put", "majority", "yes");
    expect(await fails(lab, ...UP)).toMatch(
      /etcd01 has removed the other members.*may be newer\n.*#data-of-an-unknown/,
    );

    const copy = 'ssh "admin@$1" sudo cat /var/lib/etcd/data/member/snap/db >newest.db';
    await lab.on("etcd02", "systemctl stop etcd");
    expect((await lab.shell(copy, lab.address("etcd02"))).code).toBe(0);
    await lab.succeeds(...RESTORE, "--from", "newest.db");
    expect(await etcdctl(lab, "get", "majority"), "lost write").toBe("majority\nyes\n");
  });

  test("up: names the line with --force-new-cluster even if it refuses to run", async () => {
    await lab.on("etcd01", `echo ${FORCE} >>/etc/etcd/etcd.env`);
    await lab.on("etcd02", "mv /etc/etcd/cdktf-etcd.json /root/");
    expect(await refuses(lab, UP)).toMatch(/^warning: etcd01: .* delete ETCD_FORCE_NEW_CLUSTER from/m);
    await lab.on("etcd01", "sed -i /ETCD_FORCE_NEW_CLUSTER/d /etc/etcd/etcd.env");
    await lab.on("etcd02", "mv /root/cdktf-etcd.json /etc/etcd/");
    expect(await up(lab)).toContain("no changes");
  });

  test("up: swaps the names of two members", async () => {
    const { etcd01, etcd02, etcd03 } = await voters(lab);
    await lab.define({ members: [memberOn("etcd02", "etcd01"), memberOn("etcd01", "etcd02"), "etcd03"] });
    await underLoad(lab, () => up(lab));
    expect(await voters(lab)).toEqual({ etcd01: etcd02, etcd02: etcd01, etcd03 });
    await expectSetting(lab, "ETCD_NAME=etcd02", ONE);
  });

  test("up: replaces damaged data, even while systemd is starting the member again", async () => {
    // The wrapper keeps the second start from ending, as a large database would for a while.
    await lab.on(
      "etcd03",
      `systemctl stop etcd
       dd if=/dev/urandom of=/var/lib/etcd/data/member/snap/db bs=4096 count=4 conv=notrunc
       mkdir /run/systemd/system/etcd.service.d
       printf '[Service]\\nExecStart=\\nExecStart=/bin/sh -c "%s"\\n' "$1" >/run/systemd/system/etcd.service.d/slow.conf
       systemctl daemon-reload
       systemctl start etcd || true
       touch /var/lib/etcd/data/slow
       while [ -e /var/lib/etcd/data/slow ]; do sleep 0.1; done`,
      "rm /var/lib/etcd/data/slow 2>/dev/null && exec sleep infinity; exec /usr/local/bin/etcd",
    );
    expect(await up(lab)).toContain("etcd03: promoted");
  });

  test("up: refuses a copy of another member's data, and its advice lets the member join again", async () => {
    const archive = await lab.on(
      "etcd01",
      "tar -C /var/lib/etcd/data -cz member/wal 2>/dev/null | base64 -w0",
    );
    await lab.on(
      "etcd02",
      'systemctl stop etcd; cd /var/lib/etcd/data; rm -r member; echo "$@" | tr -d " " | base64 -d | tar -xz',
      ...archive.match(/.{1,100000}/g)!,
    );
    const output = await refuses(lab, UP);
    expect(output).toContain("have the same data");
    await lab.on("etcd02", /^\W*(mv .*)/m.exec(output)![1]!);
    expect(await up(lab)).toContain("promoted to a voting member");
    expect(await colour(), "lost write").toBe("colour\nblue\n");
  });

  test("up and restore: start no member on a new machine whose drop-in forces a new cluster", async () => {
    await lab.add("spare");
    await writeDropIn("spare", `Environment=${FORCE}`);
    await lab.define({ members: [...THREE, "spare"] });
    for (const args of [RESTORE, [...UP, "--dry-run"]]) {
      expect(await refuses(lab, args)).toContain(`spare: ${FORCE_DROP_IN} sets --force-new-cluster`);
    }
    await lab.on("spare", `rm ${FORCE_DROP_IN}`);
  });

  test("up: moves a member away from a machine whose disk has become read-only", async () => {
    await lab.on("etcd03", "for path in /etc /var/lib; do mount --bind -o ro $path $path; done");
    await lab.define({ members: ["etcd01", "etcd02", memberOn("etcd03", "spare")] });
    const output = await underLoad(lab, () => up(lab), ["etcd01", "etcd02", "spare"]);
    expect(output).toContain(`its keys remain on ${lab.address("etcd03")}`);
    await expectVoters(lab, THREE);
    expect(await up(lab)).toContain("no changes");
  });
});
