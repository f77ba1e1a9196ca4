/** Faults, first boots, corruption and backups. Each test also runs alone. The copy of backups needs the AWS CLI. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { parseCluster } from "../../../lib/cluster/define";
import { planPki } from "../../../lib/pki/plan";
import { MACHINE } from "../../../lib/rendering/machine-layout";
import { ACCOUNT_ID } from "../../support/aws/emulator";
import { corruptOnMachine } from "../../support/corruption";
import { printedRestore, restoreLatest } from "../../support/drivers/restore-advice";
import { LARGE_SNAPSHOT_BYTES } from "../../support/fill";
import { backupNames, expectRestored, hourlyBackup } from "../../support/lab/backups";
import { expectBooted, Lab } from "../../support/lab/lab";
import { REGION } from "../../support/lab/lab-definition";
import { daysFromNow, reissueFor } from "../../support/pki-project";
import { succeeds } from "../../support/succeeds";
import { STEP_MS } from "../../support/timeouts";
import { quotaExceeded, volumeMissing } from "./faults/disks";
import { bucketUnreachable, foreignCertificates, wrongTarball } from "./faults/first-boot";
import { cablePulled, leaderCutOff } from "./faults/network";
import { allOff, rebooted, twoOfThreeLost } from "./faults/power";
import { etcdKilled, leaderFrozen } from "./faults/processes";
import {
  etcdctl,
  IN_LAB,
  shareLab,
  shell,
  startLoad,
  testFaults,
  useDeployPolicy,
  WAIT,
} from "./support/shared-lab";

const FAULTS = [
  etcdKilled,
  leaderFrozen,
  leaderCutOff,
  cablePulled,
  rebooted,
  twoOfThreeLost,
  allOff,
  volumeMissing,
  bucketUnreachable,
  wrongTarball,
  foreignCertificates,
];

describe("faults on AWS", IN_LAB, () => {
  let lab: Lab;
  shareLab(() => lab);
  beforeAll(async () => {
    lab = await Lab.create();
    await useDeployPolicy(lab);
    // With the real waits, the machines boot long before their volumes are attached.
    await lab.project.terraform.withRealWaits(() => succeeds(lab.deploy()));
    await expectBooted(lab);
  }, STEP_MS);

  testFaults(() => lab, FAULTS);

  test("etcd-backup: stores nothing if the member is cut off or S3 is down, and etcd keeps serving", async () => {
    const load = await startLoad(lab);
    await shell(lab, "etcd-0", "systemctl is-active etcd-backup.timer");
    await lab.services.setS3Connectivity("closed");
    await vi.waitFor(
      () => expect(shell(lab, "etcd-0", "etcd-backup")).rejects.toThrow("cannot upload"),
      WAIT,
    );
    expect(await shell(lab, "etcd-0", "ls /var/cache /var/lib/etcd")).not.toContain("etcd-backup");
    await load.acknowledgedAfter(Date.now());
    await lab.undoFaults();
    await lab.cutOff("etcd-2");
    await expect(shell(lab, "etcd-2", "etcd-backup")).rejects.toThrow(
      "cannot confirm that its data is current",
    );
    await lab.undoFaults();
    expect(await backupNames(lab)).toEqual([]);
  });

  test("corruption: backups avoid the member, and up replaces it", async () => {
    await etcdctl(lab, "put a original");
    // A commit can copy the page before it is changed.
    await vi.waitFor(async () => {
      await shell(lab, "etcd-0", corruptOnMachine(MACHINE.dataDir, "original", "modified"));
      expect(await etcdctl(lab, "get a --consistency=s")).toContain("modified");
    }, WAIT);
    expect(await hourlyBackup(lab)).not.toContain("etcd-0");
    expect((await lab.project.run(["verify"])).output).toMatch(/Run\s+`cdktf-etcd\s+up`/);
    await succeeds(lab.change("up"));
    expect(await etcdctl(lab, "get a --consistency=s"), "lost write").toContain("original");
    await shell(lab, "etcd-0", `ls ${MACHINE.dataDir}.removed-*/member/snap/db`);
  });

  test("restore: brings back a deleted prefix; the undo has every acknowledged write", async () => {
    const load = await startLoad(lab);
    await hourlyBackup(lab);
    await etcdctl(lab, "put /app/a precious");
    // It is not the first of the day or the latest, so it exists only as an earlier version of its object.
    const backup = await hourlyBackup(lab);
    await etcdctl(lab, "del --prefix /app/");
    await hourlyBackup(lab);
    await succeeds(lab.project.run(["backup", "drill"]));
    const output = await succeeds(lab.change("restore", "--from", backup));
    await expectRestored(lab, load, backup);
    expect(await etcdctl(lab, "get /app/a")).toContain("precious");
    await shell(lab, "etcd-1", `ls ${MACHINE.dataDir}.before-*/member/snap/db`);

    const [, restoredRevision] = /revision is now (\d+)/.exec(output) ?? expect.fail(output);
    await succeeds(lab.change(...printedRestore(output, "to undo this")));
    expect(await etcdctl(lab, "get /app/a")).toBe("");
    const { lost } = await load.check();
    expect(lost.filter(({ revision }) => revision < Number(restoredRevision))).toEqual([]);
  });

  test("docs/backups.md: a role copies only backups to a different bucket, from which they are restored", async () => {
    const { project } = lab;
    const { emulator } = project;
    const page = await readFile(join(__dirname, "../../../docs/backups.md"), "utf8");
    const [, section = ""] = page
      .replaceAll("111122223333", ACCOUNT_ID)
      .split("## Copy backups to another AWS");
    const [copy = "", PolicyDocument] = section.match(/(?<=```(?:sh|json)\n)[^`]+/g) ?? [];
    const CreateBucketConfiguration = { LocationConstraint: REGION };
    await emulator.response("s3", "create_bucket", { Bucket: "my-etcd-copies", CreateBucketConfiguration });
    await emulator.response("iam", "create_role", { RoleName: "copy", AssumeRolePolicyDocument: "{}" });
    await emulator.response("iam", "put_role_policy", {
      RoleName: "copy",
      PolicyName: "copy",
      PolicyDocument,
    });
    const credentials = await emulator.roleCredentials("copy");
    await etcdctl(lab, "put /app/colour green");
    await hourlyBackup(lab);

    await succeeds(project.shell(copy, emulator.env(credentials)));
    const { buckets } = await project.readBack();
    const objectsOf = (bucket: string) => buckets.find(({ name }) => name === bucket)?.objects ?? [];
    const backups = objectsOf(`etcd-demo-${ACCOUNT_ID}-${REGION}`).filter(({ key }) =>
      key.startsWith("backups/"),
    );
    expect(objectsOf("my-etcd-copies")).toMatchObject(
      backups.map(({ key }) => ({ key: key.replace("backups/", "demo/"), encryption: "AES256" })),
    );
    for (const [operation, Bucket, Key] of [
      ["get_object", `etcd-demo-${ACCOUNT_ID}-${REGION}`, "members/etcd-0/server.key"],
      ["delete_object", "my-etcd-copies", "demo/hourly.db.gz"],
    ] as const) {
      const answer = await emulator.call({
        service: "s3",
        operation,
        parameters: { Bucket, Key },
        credentials,
      });
      expect(answer, operation).toMatchObject({ ok: false, code: "AccessDenied" });
    }

    await etcdctl(lab, "del /app/colour");
    const recovery = await readFile(join(__dirname, "../../../docs/recovery.md"), "utf8");
    const [restore = ""] = /^.*s3:\/\/my-etcd-copies[^`]+/m.exec(recovery) ?? [];
    // The cluster is already deployed.
    const [download = "", , command = ""] = restore.split("\n");
    // The deploy policy does not cover the other account's bucket.
    await succeeds(project.shell(download, emulator.env()));
    const { code, output } = await lab.change(...command.split(" ").slice(1));
    expect(code, output).toBe(0);
    expect(await etcdctl(lab, "get /app/colour"), "lost write").toContain("green");
  });

  test("restore: changes nothing if the backup is truncated, or a member's disk is full", async () => {
    const load = await startLoad(lab);
    await hourlyBackup(lab);
    await succeeds(lab.project.run(["backup", "get", "--to", "whole.db.gz"]));
    const start = (await readFile(join(lab.project.folder, "whole.db.gz")))
      .subarray(0, 500)
      .toString("base64");
    const file = "/run/$(date -u +%Y%m%dT%H%M%SZ)_r9_k9_v3.6.17_etcd-0.db.gz";
    await shell(
      lab,
      "etcd-0",
      `sleep 1; F=${file}; echo ${start} | base64 -d >$F; etcd-bucket put $F backups/hourly.db.gz`,
    );
    const restore = () => restoreLatest((args) => lab.change(...args));
    expect((await restore()).output).toMatch(/error: .*damaged/);
    expect(JSON.stringify((await lab.verify()).failures)).toContain("damaged");
    await shell(
      lab,
      "etcd-0",
      `F=${file}; head -c ${LARGE_SNAPSHOT_BYTES} /dev/urandom | gzip -1 >$F; etcd-bucket put $F backups/hourly.db.gz`,
    );
    expect(JSON.stringify((await lab.verify()).report)).toContain("checked only for truncation");

    await hourlyBackup(lab);
    await shell(
      lab,
      "etcd-1",
      "cd /var/lib/etcd; fallocate -l $(($(stat -fc '%a * %S' .) - 200000000)) filler",
    );
    await lab.define({ members: 5 });
    const { output } = await restore();
    await lab.define({ members: 3 });
    expect(output).toMatch(/data of etcd-0, etcd-1 and etcd-2\nto change the members to .*etcd-4, run/);
    expect(output).toMatch(/etcd-1: .* of free space[^]*no member was stopped/);
    expect(output, "even the backup has no room").not.toContain("--without-undo");
    expect(await shell(lab, "etcd-0", "ls /var/lib/etcd")).not.toContain("prepared");
    await shell(lab, "etcd-1", "rm /var/lib/etcd/filler");
    expect((await load.check()).problems).toEqual([]);
  });

  test("maintain: tests the latest backup, renews nothing, and names the commands that do", async () => {
    const { folder } = lab.project;
    const pki = planPki(parseCluster(await readFile(join(folder, "cluster.yaml"), "utf8")));
    await reissueFor({ notBefore: daysFromNow(-345), notAfter: daysFromNow(20) }, pki.leaves, pki, folder);
    await hourlyBackup(lab);
    const { code, output } = await lab.project.run(["maintain"]);
    console.log(output);
    expect(code, output).toBe(1);
    expect(output).toMatch(/are due, and are not renewed on AWS[^]*backup drill +ok[^]*verification +ok/);
    const [, renew = "", deploy = ""] = /run `cdktf-etcd (.*?)`, then `cdktf-etcd (.*?)`/.exec(output) ?? [];
    await succeeds(lab.project.run(renew.split(" ")));
    await succeeds(lab.change(...deploy.split(" ")));
    await succeeds(lab.project.run(["maintain"]));
  });

  // This is last, because members that rejoin afterwards would replay the whole log, and get a full database.
  testFaults(() => lab, [quotaExceeded]);
});
