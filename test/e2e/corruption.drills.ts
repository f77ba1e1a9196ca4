/** Corrupt data and hostile backup folders on booted machines. */
import { expect, onTestFinished, test } from "vitest";
import { MACHINE } from "../../lib/rendering/machine-layout";
import { corruptOnMachine } from "../support/corruption";
import { labProblem } from "../support/lab/image/requirements";
import { etcdctl, hourlyBackup, refuses, up } from "../support/lab/ssh/expectations";
import { SshLab } from "../support/lab/ssh/ssh-lab";
import { STEP_MS } from "../support/timeouts";

const OPTIONS = { timeout: 2 * STEP_MS, skip: labProblem() !== undefined };
const CORRUPT = corruptOnMachine(MACHINE.dataDir, "original", "modified");
const RUN_UP = /Run\s+`cdktf-etcd\s+up[\s`]/;

test("over SSH: backups avoid a corrupt member, and up replaces it", OPTIONS, async () => {
  const lab = await SshLab.create();
  onTestFinished(() => lab.dispose(), STEP_MS);
  await up(lab);
  await etcdctl(lab, "put", "a", "original");
  await lab.on("etcd01", CORRUPT);
  await hourlyBackup(lab);
  await lab.succeeds("backup", "take");
  expect((await lab.succeeds("backup")).match(/_etcd0\d\.db/g)?.join()).toMatch(
    /^_etcd0[23]\.db,_etcd0[23]\.db$/,
  );
  expect(await refuses(lab, ["verify"])).toMatch(RUN_UP);
  expect(await up(lab)).toContain("etcd01: promoted to a voting member");
  // After a restart, etcd's initial corruption check stops the member.
  await lab.on("etcd02", `${CORRUPT}; systemctl stop etcd`);
  expect(await up(lab)).toContain("etcd02: promoted to a voting member");
  expect(await etcdctl(lab, "get", "a"), "lost write").toBe("a\noriginal\n");
});

test("backup folders: work in the sandbox, and links in them are not followed", OPTIONS, async () => {
  const lab = await SshLab.create(["etcd01"]);
  onTestFinished(() => lab.dispose(), STEP_MS);
  const on = (commands: string): Promise<string> => lab.on("etcd01", commands);
  await on("mkdir -p /mnt/share; mount -t tmpfs -o mode=1777,size=2g tmpfs /mnt/share");
  for (const folder of ["/home/admin/my backups", "/mnt/share"]) {
    await lab.define({ backup: { folder } });
    expect(await up(lab)).toContain("users other than root can write to /");
    await hourlyBackup(lab, ["etcd01"]);
    expect(await on(`stat -c %a '${folder}'/prod/*`)).toBe("600");
  }
  await on("ln -s /etc/shadow /mnt/share/prod/20260101T000000Z_r1_k1_v3.6.17_link.db.gz");
  await lab.succeeds("backup", "take");
  expect(await lab.succeeds("backup")).not.toContain("link");
  expect(await lab.succeeds("backup", "drill")).toContain("drill passed");
  await on("mv /mnt/share/prod /root/other; ln -s /root/other /mnt/share/prod");
  expect(await refuses(lab, ["backup", "take"], ["etcd01"])).toContain("is a link");
  await expect(on("systemctl start etcd-backup")).rejects.toThrow();
});
