/** A small disk that etcd shares with its backups, a full root disk, and restarts that fail. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import { mountSmallDisk } from "../../support/lab/ssh/data-disk";
import {
  etcdctl,
  expectSetting,
  refuses,
  RESTORE,
  unitProperty,
  UP,
} from "../../support/lab/ssh/expectations";
import { SshLab } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS, WAIT } from "../../support/timeouts";

const RESTART = [...UP, "--allow-downtime"];
const DROP_IN = "/etc/systemd/system/etcd.service.d/lab.conf";

let lab: SshLab;

const on = (commands: string): Promise<string> => lab.on("etcd01", commands);
const unitState = (): Promise<string> => unitProperty(lab, "etcd01", "ActiveState");
const setDropIn = (line: string): Promise<string> =>
  on(
    `printf '[Service]\\n%s\\n' "${line}" | install -D -m 0644 /dev/stdin ${DROP_IN}; systemctl daemon-reload`,
  );

async function upWith(quotaBackendBytes: `${number}MiB`): Promise<string> {
  await lab.define({ settings: { quotaBackendBytes } });
  return lab.succeeds(...RESTART);
}

/** Runs an `up` that must fail. @returns its error output */
async function failsWith(quotaBackendBytes: `${number}MiB`): Promise<string> {
  await lab.define({ settings: { quotaBackendBytes } });
  const { code, output, stderr } = await lab.run(...RESTART);
  console.log(output);
  expect(code, output).toBe(4);
  return stderr;
}

describe("one machine", { timeout: 2 * STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create(["etcd01"]);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("small disk: up warns once for each quota, and only a whole restore may use the reserve", async () => {
    // ext4 keeps 16 MiB for itself.
    await mountSmallDisk(lab, "etcd01", "/mnt/small", 916);
    await on("mkdir /mnt/small/etcd /var/lib/etcd; mount --bind /mnt/small/etcd /var/lib/etcd");
    await lab.define({ backup: { folder: "/mnt/small/backups", maxDiskPercent: 1 } });

    expect(await upWith("300MiB")).toContain("make room for 1350 MiB");
    expect(await upWith("300MiB")).not.toContain("make room");
    // The database already takes up a part of the 900 MiB.
    expect(await upWith("200MiB")).toMatch(/make room for 8\d\d MiB/);
    expect(await upWith("100MiB")).not.toContain("make room");

    const folder = "/mnt/small/backups/prod";
    const old = `${folder}/before-upgrade_20250101T000000Z_r1_k1_v3.6.17_etcd01.db.gz`;
    await on(`mkdir -p ${folder}; fallocate --length 20M ${old}`);
    await etcdctl(lab, "put", "/shop/colour", "green");
    await lab.succeeds("backup", "take");
    await etcdctl(lab, "put", "/shop/colour", "red");

    await on(`fallocate --length 300M ${old}`);
    expect(await refuses(lab, ["backup", "take"], ["etcd01"])).toMatch(/old-data-\*[^]*before-\*/);
    const overwrite = ["restore", "--prefix", "/shop/", "--overwrite", "--yes"];
    expect(await refuses(lab, overwrite, ["etcd01"])).toMatch(/old-data-\*[^]*before-\*/);
    expect(await etcdctl(lab, "get", "/shop/colour")).toContain("red");
    expect(await lab.succeeds(...RESTORE)).not.toContain("cannot back up");

    await on(`rm -r /var/lib/etcd/old-data-* ${folder}/before-*`);
    await lab.succeeds("backup", "take");
  });

  test("full root disk: up refuses a restart, but starts a stopped member", async () => {
    await on(`cp -a /etc/etcd /run/saved; mount -t tmpfs -o mode=0755,size=4m,nr_inodes=200 tmpfs /etc/etcd
    cp -a /run/saved/. /etc/etcd; cat /dev/zero >/etc/etcd/filler || :`);
    const pid = await unitProperty(lab, "etcd01", "MainPID");

    const refusal = await failsWith("110MiB");
    expect(refusal).toContain("etcd01: not restarted, because the disk of /etc/etcd is full");
    expect(refusal).not.toMatch(/stopped|old-data/);
    expect(await unitProperty(lab, "etcd01", "MainPID")).toBe(pid);

    await on("systemctl stop etcd");
    expect(await upWith("100MiB")).toContain("etcd01: started");

    await on(`truncate --size=-${/free (\d+) MiB on it/.exec(refusal)![1]}M /etc/etcd/filler`);
    expect(await upWith("110MiB")).toContain("etcd01: restarting");
    await on("rm /etc/etcd/filler");
  });

  test("root disk without inodes: up refuses a restart", async () => {
    await on("mkdir /etc/etcd/filler; cd /etc/etcd/filler; touch $(seq 200) || :");
    const pid = await unitProperty(lab, "etcd01", "MainPID");

    const refusal = await failsWith("120MiB");
    expect(refusal).toContain("etcd01: not restarted, because the disk of /etc/etcd is out of inodes");
    expect(await unitProperty(lab, "etcd01", "MainPID")).toBe(pid);

    await on(`cd /etc/etcd/filler; rm $(seq ${/delete (\d+) files on it/.exec(refusal)![1]})`);
    expect(await upWith("120MiB")).toContain("etcd01: restarting");
    await on("rm -r /etc/etcd/filler");
  });

  test("up: says that a member stays stopped if a file cannot be written, or etcd does not start", async () => {
    await on("mkdir /etc/etcd/etcd.env.new");
    expect(await failsWith("130MiB")).toMatch(/Is a directory\n *etcd01 stays stopped\n/);
    expect(await unitState()).toBe("inactive");
    await on("rm -r /etc/etcd/etcd.env.new");
    await upWith("130MiB");

    await setDropIn("ExecStartPre=/bin/false");
    expect(await failsWith("140MiB")).toContain("etcd01: etcd did not start, so the member is stopped");
    await setDropIn("");
    await upWith("140MiB");
  });

  test("up: does not call a member stopped after a lost connection, because its restart goes on", async () => {
    await setDropIn("ExecStop=/bin/sh -c 'until [ -e /run/go-on ]; do sleep 0.2; done'");
    const failure = failsWith("150MiB");
    await expect.poll(unitState, WAIT).toBe("deactivating");

    // A process of sshd may end with its parent, before its own signal.
    await on("kill $(ss -Htnp state established sport 22 | grep -oP 'pid=\\K\\d+' | sort -u) || :");
    expect(await failure).toContain("the SSH connection was lost");
    expect(await failure).not.toContain("stopped");

    await on("touch /run/go-on");
    await expect.poll(unitState, WAIT).toBe("active");
    await expectSetting(lab, `ETCD_QUOTA_BACKEND_BYTES=${150 * 2 ** 20}`, ["etcd01"]);
  });

  test("up: does not suspect the disk while etcd takes more than a minute to start", async () => {
    await setDropIn("ExecStartPre=/bin/sleep 65");
    expect(await upWith("160MiB")).not.toContain("if its disk hangs");
  });
});
