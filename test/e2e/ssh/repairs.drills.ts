/** Mistakes and broken machines on the ssh target. Each group has its own machines, so that `-t` can select one. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectSetting,
  expectVoters,
  problemRow,
  refuses,
  RESTORE,
  underLoad,
  up,
  UP,
  voters,
} from "../../support/lab/ssh/expectations";
import { USER } from "../../support/lab/ssh/machine-setup";
import { SshLab, THREE, type LabMember } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const ONE = ["etcd01"];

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
    const [, undo = ""] = /to undo this, run: cdktf-etcd restore (.*)/.exec(await lab.succeeds(...RESTORE))!;
    await lab.succeeds(...RESTORE, ...undo.split(" "));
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

  test("up: moves a member away from a machine whose disk has become read-only", async () => {
    await lab.add("spare");
    await lab.on("etcd03", "for path in /etc /var/lib; do mount --bind -o ro $path $path; done");
    await lab.define({ members: ["etcd01", "etcd02", memberOn("etcd03", "spare")] });
    const output = await underLoad(lab, () => up(lab), ["etcd01", "etcd02", "spare"]);
    expect(output).toContain(`its keys remain on ${lab.address("etcd03")}`);
    await expectVoters(lab, THREE);
    expect(await up(lab)).toContain("no changes");
  });
});
