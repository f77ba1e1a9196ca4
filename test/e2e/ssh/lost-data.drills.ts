/** Machines on which data would be lost or has been lost: RAM disks, full disks, and a cluster that is gone. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { packageRoot } from "../../../lib/common/package-root";
import { labProblem } from "../../support/lab/image/requirements";
import { mountSmallDisk } from "../../support/lab/ssh/data-disk";
import {
  answerPrompt,
  etcdctl,
  problemRow,
  refuses,
  RESTORE,
  TIMEOUT,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { noSudo } from "../../support/lab/ssh/faults";
import { CLI, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const RAM_DISK = "mount -t tmpfs -o mode=0755,size=1g tmpfs /var/lib/etcd";
const IN_MEMORY = "the data of etcd02 is on a RAM disk";
const VERIFY = ["verify", "--call-timeout", "30s"];

let lab: SshLab;

const onAll = (commands: string) => Promise.all(THREE.map((name) => lab.on(name, commands)));
const colour = (): Promise<string> => etcdctl(lab, "get", "/colour", "--print-value-only");

/** Fills the data disk of etcd01. */
function leaveFree(bytes: number): Promise<string> {
  const free = "$(df -B1 --output=avail . | tail -n 1)";
  return lab.on(
    "etcd01",
    `cd /var/lib/etcd; rm -f filler; sync -f .; fallocate -l $((${free} - ${bytes})) filler`,
  );
}

/** Runs a `verify` that must fail. @returns its output */
async function unhealthy(...options: readonly string[]): Promise<string> {
  const { code, output } = await lab.run(...VERIFY, ...options);
  expect(code, output).toBe(1);
  return output;
}

/** Runs the `restore` command that some advice prints. */
async function followRestore(advice: string): Promise<void> {
  const [, name = ""] = /`cdktf-etcd\s+restore\s+--from\s+(\S+)`/.exec(advice) ?? [];
  await lab.succeeds(...RESTORE, "--from", name);
  expect(await colour(), "lost write").toBe("green\n");
}

describe("three machines", { timeout: 3 * STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
    await mountSmallDisk(lab, "etcd01", "/var/lib/etcd", 1024);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("up: refuses a RAM disk on a new machine, and asks nothing once it has a disk", async () => {
    await lab.on("etcd02", `mkdir /var/lib/etcd /srv/disk; ${RAM_DISK}`);
    expect(await refuses(lab, UP)).toMatch(problemRow("etcd02", "is on a RAM disk.*mount a disk there"));

    await lab.on("etcd02", "mount --bind /srv/disk /var/lib/etcd");
    expect(await lab.succeeds("up", "--timeout", TIMEOUT)).not.toMatch(/EMPTY|RAM disk/);
    await etcdctl(lab, "put", "/colour", "green");
    await lab.succeeds("backup", "take");
  });

  test("verify: fails for a RAM disk, while up repairs its member and only warns", async () => {
    await lab.on("etcd02", `systemctl stop etcd; umount /var/lib/etcd; umount /var/lib/etcd; ${RAM_DISK}`);
    expect(await up(lab)).toMatch(new RegExp(`lost its data[^]*${IN_MEMORY}[^]*is healthy`));
    expect(await unhealthy()).toContain(IN_MEMORY);
  });

  test("verify: fails for a RAM disk even if it cannot read the backups", async () => {
    const folder = "/var/backups/etcd/prod";
    // Each machine has a different, intact copy of the latest backup.
    const name = await lab.on("etcd01", "date -u +%Y%m%dT%H%M%SZ_r999_k1_v3.7.3_etcd01.db.gz");
    await onAll(`head -c 100 /dev/urandom | gzip >${folder}/${name}`);
    expect(await unhealthy()).toMatch(new RegExp(`(?=[^]*cannot read the backups)[^]*${IN_MEMORY}`));
    expect(await unhealthy("--skip", "snapshot-age")).toContain(IN_MEMORY);
    await onAll(`rm ${folder}/${name}`);
  });

  test("verify: warns about a machine that it cannot inspect, until its advice is followed", async () => {
    await noSudo.cause(lab, "etcd02");
    const output = await lab.succeeds(...VERIFY);
    expect(output).toMatch(/! data disk\s+could not be checked: etcd02: cannot use sudo/);

    const [, ids = ""] = /use\s+--skip\s+(data-disk[\w,-]+)/.exec(output) ?? [];
    expect(await lab.succeeds(...VERIFY, "--skip", ids)).not.toContain("could not be checked");
    await noSudo.undo(lab, "etcd02");
  });

  test("verify: fails for a nearly full disk, until there is as much room as it advises", async () => {
    await leaveFree(100e6);
    const output = await unhealthy();
    expect(output).toMatch(/the disk of etcd01 has only (9\d|100) MB free/);

    await leaveFree((Number(/Make room for (\d+) MB/.exec(output)![1]) + 2) * 1e6);
    expect(await unhealthy()).not.toContain("the disk of etcd01");
    await leaveFree(200e6);
  });

  test.each([
    ["roll", "etcd03"],
    ["pki", "rotate-ca"],
  ])("%s %s: only warns about both disks", async (...command) => {
    const output = await lab.succeeds(...command, ...UP.slice(1));
    expect(output).toContain(IN_MEMORY);
    expect(output).toContain("the disk of etcd01 has only");
  });

  test("restore: only warns about a RAM disk", async () => {
    // A restore needs more room than that.
    await lab.on("etcd01", "rm /var/lib/etcd/filler");
    expect(await lab.succeeds(...RESTORE)).toContain(IN_MEMORY);
  });

  test("verify: links a guide that moves the data off a RAM disk", async () => {
    expect(await unhealthy()).toContain("docs/ssh.md#move-to-a-faster-disk");
    const page = readFileSync(join(packageRoot(), "docs", "ssh.md"), "utf8");
    const [, check = "", move = ""] =
      /## Move to a faster disk.*?`cdktf-etcd (verify[^`]*)`.*?```sh\n(.*?)```/s.exec(page)!;

    await lab.succeeds(...check.split(" "), "--wait", TIMEOUT);
    await lab.on("etcd02", "mkdir /srv/ssd");
    await lab.on("etcd02", move.replace(/disk=\S+ options=/, "disk=/srv/ssd options=bind,"));
    expect(await up(lab)).not.toMatch(/RAM disk|lost its data/);
    await lab.succeeds(...VERIFY, "--wait", TIMEOUT);
  });

  test("verify: prints the restore command if all members have lost their data", async () => {
    await lab.succeeds("backup", "take");
    await onAll("systemctl stop etcd; rm -rf /var/lib/etcd/data/member /var/lib/etcd/old-data-*");
    await followRestore(await unhealthy());
  });

  test("up and verify: print the restore command for uninstalled machines, on any computer", async () => {
    await lab.succeeds("down", "--yes", "--delete-data");
    await lab.shell("rm -r .cdktf-etcd; mv pki pki.kept");
    const output = await refuses(lab, UP);
    expect(output).toContain("no member has data, but this cluster has backups");
    expect((await lab.shell("[ ! -e pki ]; mv pki.kept pki")).code, "new CAs").toBe(0);

    expect(await unhealthy()).toContain("no member has data, but this cluster has backups");
    await followRestore(output);
  });

  test("up: asks before it creates an empty cluster for an existing pki/, after the printed step", async () => {
    await lab.succeeds("down", "--yes", "--delete-data");
    const [, folder = ""] =
      /rename the folder (\S+) on the members' machines/.exec(await refuses(lab, UP)) ?? [];
    await onAll(`mv ${folder} ${folder}.old`);

    const withoutTerminal = await refuses(lab, ["up"]);
    expect(withoutTerminal).toMatch(/create an EMPTY cluster[^]*restore --from FILE[^]*--yes/);
    await answerPrompt(lab, [...CLI, "up", "--timeout", TIMEOUT], /\[y\/N\]/, "y");
    expect(await colour()).toBe("");
    expect(await lab.succeeds("up")).toContain("no changes");
  });

  test("restore --from FILE: brings back the data of a renamed folder", async () => {
    const fetch = `ssh admin@${lab.address("etcd01")} 'sudo sh -c "cat \\$(ls /var/backups/etcd/prod.old/2*.db.gz | tail -n 1)"' >old.db.gz`;
    expect((await lab.shell(fetch)).code).toBe(0);
    await lab.succeeds(...RESTORE, "--from", "old.db.gz");
    expect(await colour()).toBe("green\n");
  });
});
