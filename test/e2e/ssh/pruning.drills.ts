/** What the hourly job deletes, in its systemd unit. The tests share one machine, and each starts with no backups. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import { etcdctl, hourlyBackup, RESTORE, unitProperty, up } from "../../support/lab/ssh/expectations";
import { SshLab } from "../../support/lab/ssh/ssh-lab";
import { STEP_MS, WAIT } from "../../support/timeouts";

const FOLDER = "/var/backups/etcd/prod";
const COPIES = "/var/lib/etcd-backup-copy";

let lab: SshLab;

const on = (commands: string): Promise<string> => lab.on("etcd01", `cd ${FOLDER}\n${commands}`);
const backups = async (): Promise<string[]> => (await on("ls")).split("\n");
const runJob = (): Promise<void> => hourlyBackup(lab, ["etcd01"]);
const take = async (): Promise<string> => /saved (\S+)/.exec(await lab.succeeds("backup", "take"))![1]!;

/** Adds an intact backup for each time, which is in the words of `date -d`. @returns their names */
async function addBackups(times: readonly string[], kilobytes = 1): Promise<string[]> {
  const names = await on(`for time in '${times.join("' '")}'; do
    name=$(date -u -d "$time" +%Y%m%dT%H%M%SZ_r1_k1_v3.6.17_etcd01.db.gz)
    head -c ${kilobytes}K /dev/urandom | gzip -1 >$name; echo $name
  done`);
  return names.split("\n");
}

/** Returns the times from `first` days ago to `last` days ago. */
const daysAgo = (first: number, last: number): string[] =>
  Array.from({ length: first - last + 1 }, (_, index) => `00:00 ${first - index} days ago`);
/** Returns 24 times on one day. */
const hoursOf = (day: string): string[] => Array.from({ length: 24 }, (_, hour) => `${hour}:05 ${day}`);

/** Shifts the time of the job alone, because the machines of the lab share one clock. */
async function shiftClock(days: number): Promise<void> {
  await on(`cat >/usr/local/bin/date <<'END'
#!/bin/bash
rest=() when=now
while [ $# -gt 0 ]; do if [ "$1" = -d ]; then when=$2; shift; else rest+=("$1"); fi; shift; done
exec /bin/date -d "@$(($(/bin/date -u -d "$when" +%s) + ${days} * 86400))" "\${rest[@]}"
END
    chmod +x /usr/local/bin/date`);
}

describe("etcd-backup.service", { timeout: STEP_MS, skip: labProblem() !== undefined }, () => {
  beforeAll(async () => {
    lab = await SshLab.create(["etcd01"]);
    await lab.define({ backup: { maxDiskPercent: 1, copyCommand: 'cp "$1" "$STATE_DIRECTORY"' } });
    await up(lab);
    // Only the tests start the job. The folder's disk has room for 10 MiB of backups.
    await lab.on(
      "etcd01",
      `cd /etc/systemd/system; mkdir -p etcd-backup.timer.d etcd-backup.service.d ${FOLDER}
      printf '[Timer]\\nOnCalendar=\\nOnActiveSec=1d\\n' >etcd-backup.timer.d/lab.conf
      printf '[Unit]\\nStartLimitIntervalSec=0\\n' >etcd-backup.service.d/lab.conf
      systemctl daemon-reload; systemctl restart etcd-backup.timer
      mount -t tmpfs -o mode=0700,size=1000m tmpfs ${FOLDER}`,
    );
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);
  beforeEach(async () => {
    await on("rm -f /usr/local/bin/date; find . -mindepth 1 -delete");
  }, STEP_MS);

  test("keeps the last good backup, and deletes a later one that is damaged", async () => {
    const [good, damaged] = await addBackups(["2 hours ago", "1 hour ago"], 6000);
    await on(`truncate --size=-100 ${damaged}`);
    await runJob();
    expect(await backups()).toEqual([good, expect.not.stringContaining(damaged!)]);
  });

  test("fails, and deletes nothing, if only the last good backup could make room", async () => {
    const [good] = await addBackups(["2 hours ago"], 11_000);
    const [damaged] = await addBackups(["1 hour ago"]);
    await on(`truncate --size=-100 ${damaged}`);
    await expect(runJob()).rejects.toThrow("raise etcd.backup.maxDiskPercent");
    expect(await backups()).toEqual([good, damaged]);
  });

  test.each([0, 60, -10, -60])("keeps 30 days of backups if its clock is off by %i days", async (days) => {
    const [expired, ...kept] = await addBackups([...daysAgo(32, 2), ...hoursOf("yesterday")]);
    await shiftClock(days);
    await runJob();
    expect(await backups()).toEqual(expect.arrayContaining(kept));
    expect((await backups()).includes(expired!)).toBe(days < 0);

    await shiftClock(0);
    await runJob();
    // The run before this one may have added a day.
    expect(await backups()).toEqual(expect.arrayContaining(kept.slice(days === 0 ? 1 : 0, 31)));
    expect(await backups()).not.toContain(expired);
  });

  test("deletes no backup to make room for those that are dated in the future", async () => {
    const kept = await addBackups(daysAgo(6, 2), 1024);
    await addBackups(["60 days", "61 days"], 4096);
    await runJob();
    expect(await backups()).toEqual(expect.arrayContaining(kept));
  });

  test("backup take: is the latest backup for all commands", async () => {
    await runJob();
    await etcdctl(lab, "put", "colour", "green");
    const name = await take();
    await etcdctl(lab, "put", "colour", "red");

    expect((await backups()).at(-1)).toBe(name);
    await expect.poll(() => on(`ls ${COPIES}`), WAIT).toContain(name);
    expect(await lab.succeeds("backup", "get")).toContain(name);
    expect(await lab.succeeds("verify", "--checks", "snapshot-age", "--output", "json")).toContain(name);
    expect(await lab.succeeds(...RESTORE)).toContain(`checked ${name}`);
    expect(await etcdctl(lab, "get", "colour", "--print-value-only")).toBe("green\n");
  });

  /** Takes a backup, and renames its files as if that had been at noon, four days ago. */
  async function takeEarlier(): Promise<string> {
    const [time = "", rest = ""] = (await take()).split(/(?<=Z)_/);
    const earlier = await on("date -u -d '4 days ago' +%Y%m%dT123000Z");
    await on(
      `for file in $(ls -A | grep ${time}); do mv $file $(echo $file | sed s/${time}/${earlier}/); done`,
    );
    return `${earlier}_${rest}`;
  }

  test("backup take: stays as long as the daily backups", async () => {
    const manual = await takeEarlier();
    const [daily] = await addBackups(hoursOf("4 days ago"));
    const recent = await addBackups(hoursOf("yesterday"));
    await runJob();
    expect((await backups()).slice(0, 3)).toEqual([daily, manual, recent[0]]);

    await addBackups(Array.from({ length: 40 }, (_, day) => `${day + 1} days`));
    await shiftClock(41);
    await runJob();
    expect(await on("ls -A")).not.toContain(manual);
  });

  test("backup take: makes room after the hourly backups, in the order of the daily ones", async () => {
    const manual = await takeEarlier();
    const [older] = await addBackups(daysAgo(5, 4), 1024);
    const [newer, hourly] = await addBackups(hoursOf("yesterday").slice(0, 5), 1024);
    /** Fills the folder until it is this far above its share, and returns what the job then deletes. */
    const deletedFor = async (kilobytes: number): Promise<string[]> => {
      const filler = "before-restore_20250101T000000Z_r1_k1_v3.6.17_etcd01.db.gz";
      await on(
        `rm -f ${filler}; truncate --size=$((${(10_240 + kilobytes) * 1024} - $(cat * | wc -c))) ${filler}`,
      );
      const before = await backups();
      await runJob();
      const after = await backups();
      return before.filter((name) => !after.includes(name));
    };

    expect(await deletedFor(1536)).toEqual([older, hourly]);
    const deleted = await deletedFor(2560);
    expect(deleted).toContain(manual);
    expect(deleted).toContain(newer);
  });

  test("up: replaces the job of an earlier release without a restart", async () => {
    await on("echo 'exit 1' >/usr/local/sbin/etcd-backup");
    const pid = await unitProperty(lab, "etcd01", "MainPID");
    await up(lab);
    await runJob();
    expect(await unitProperty(lab, "etcd01", "MainPID")).toBe(pid);
  });

  test("down --delete-backups: leaves no file of a backup", async () => {
    await take();
    await lab.succeeds("down", "--yes", "--delete-backups");
    expect(await on("ls -A")).toBe("");
  });
});
