/** Full, missing and replaced disks. */
import { expect } from "vitest";
import type { Lab } from "../../../support/lab/lab";
import { QUOTA_MIB } from "../../../support/lab/lab-definition";
import { HANG_MS } from "../../../support/timeouts";
import type { Fault } from "./fault";

const OFF = /connection refused|no connection within/;

/** Writes large values until etcd rejects them. */
const FILL = `for i in $(seq 100); do
  head -c 900000 /dev/urandom | base64 -w0 | etcdctl put filler 2>&1 || exit 0
done`;

const REVISION = `etcdctl get filler --keys-only --write-out=fields | sed -n 's/^"Revision" : //p'`;

/**
 * Defragments repeatedly, because only the member that got the request waits for its compaction; others may not have
 * finished theirs.
 */
const DEFRAGMENT = `until
  etcdctl defrag
  size=$(etcdctl endpoint status --write-out=fields | sed -n 's/^"DBSize" : //p')
  [ "$size" -lt ${(QUOTA_MIB / 4) * 2 ** 20} ]
do sleep 1; done`;

/** Lists the files on the root disk below the mount point. */
const BELOW_THE_VOLUME = "mount --bind / /mnt; ls -A /mnt/var/lib/etcd";

export const quotaExceeded: Fault = {
  title: "the database reaches its quota (alarm NOSPACE); compacted, defragmented, disarmed",
  async run({ lab, causeFault, waitForReport, repair }) {
    const [first] = lab.machines;
    if (first === undefined) return;
    const freeSpace = lab.registerRepair(async () => {
      await first.run(["bash", "-lec", `etcdctl compaction --physical "$(${REVISION})"`]);
      for (const machine of lab.machines) await machine.run(["bash", "-lec", DEFRAGMENT]);
      await first.run(["bash", "-lc", "etcdctl alarm disarm"]);
    });
    const filled = await causeFault(() => first.run(["bash", "-lc", FILL]));
    expect(filled).toContain("database space exceeded");
    // Each member raises its own alarm.
    await waitForReport(
      lab.machines.map(({ name }) => name),
      /raised the alarm NOSPACE/,
    );
    await repair(freeSpace);
  },
};

export const replacedWithAnEmptyDisk: Fault = {
  title: "an instance is replaced and its data volume lost; it rejoins without help",
  async run({ lab, leader, causeFault, waitForReport, note }) {
    const name = await leader();
    const member = await memberId(lab, name);
    await causeFault(() => lab.replace(name, { disk: "empty" }));
    await waitForReport(name, OFF);
    await expectMember(lab, name, (id) => id !== "" && id !== member);
    note(`${name}: member ${member} was removed, and another one added with its name and peer URL`);
  },
};

export const volumeMissing: Fault = {
  title: "the data volume is missing at boot, then attached",
  async run({ lab, health, followers, causeFault, waitForReport, repair, note }) {
    const [name = ""] = await followers();
    const machine = lab.machine(name);
    await causeFault(async () => {
      await machine.cutPower();
      await machine.detach();
      await machine.powerOn();
    });
    await waitForReport(name, OFF);
    const message = /etcd-data-volume: waiting for volume \S+ to be attached/;
    await expect.poll(() => machine.console, { timeout: HANG_MS }).toMatch(message);
    const found = await machine.run([
      "sh",
      "-c",
      "mountpoint /var/lib/etcd; ls -A /var/lib/etcd; pgrep -x etcd; true",
    ]);
    expect(found.trim()).toBe("/var/lib/etcd is not a mountpoint");
    note(`${name}: ${message.exec(machine.console)?.[0] ?? ""}`);
    await repair(() => machine.attach(lab.volumeOf(name)));
    await health.healthy([lab.endpoint(name)]);
    expect(await machine.run(["unshare", "--mount", "/bin/sh", "-euc", BELOW_THE_VOLUME])).toBe("");
  },
};

/** Waits until the member list has a member with this name, this machine's peer URL and a matching ID. */
async function expectMember(lab: Lab, name: string, matches: (id: string) => boolean): Promise<void> {
  await expect
    .poll(async () => matches(await memberId(lab, name)), { timeout: HANG_MS, interval: 1000 })
    .toBe(true);
}

async function memberId(lab: Lab, name: string): Promise<string> {
  const other = lab.machines.find((machine) => machine.name !== name);
  const list = (await other?.exec(["bash", "-lc", "etcdctl member list --write-out=simple"]))?.stdout ?? "";
  // ID, status, name, peer URLs, client URLs, whether it is a learner
  const rows = list.split("\n").map((line) => line.split(", "));
  const peerUrl = `https://${lab.machine(name).address}:2380`;
  return rows.find(([, , , peerUrls]) => peerUrls === peerUrl)?.[0] ?? "";
}
