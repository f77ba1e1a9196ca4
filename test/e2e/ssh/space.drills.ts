/** A small disk that etcd shares with its backups. */
import { expect, onTestFinished, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import { refuses, RESTORE, UP } from "../../support/lab/ssh/expectations";
import { SshLab } from "../../support/lab/ssh/ssh-lab";
import { STEP_MS } from "../../support/timeouts";

const OPTIONS = { timeout: 2 * STEP_MS, skip: labProblem() !== undefined };

test(
  "small disk: up warns once for each quota, and only a restore may use the reserve",
  OPTIONS,
  async () => {
    const lab = await SshLab.create(["etcd01"]);
    onTestFinished(() => lab.dispose(), STEP_MS);
    const on = (commands: string): Promise<string> => lab.on("etcd01", commands);
    const upWith = async (quotaBackendBytes: `${number}MiB`): Promise<string> => {
      await lab.define({ settings: { quotaBackendBytes } });
      return lab.succeeds(...UP, "--allow-downtime");
    };
    await on(`mkdir -p /mnt/small /var/lib/etcd; mount -t tmpfs -o mode=0755,size=900m tmpfs /mnt/small
    mkdir /mnt/small/etcd; mount --bind /mnt/small/etcd /var/lib/etcd`);
    await lab.define({ backup: { folder: "/mnt/small/backups", maxDiskPercent: 1 } });

    expect(await upWith("300MiB")).toContain("make room for 1350 MiB");
    expect(await upWith("300MiB")).not.toContain("make room");
    // The database already takes up a part of the 900 MiB.
    expect(await upWith("200MiB")).toMatch(/make room for 8\d\d MiB/);
    expect(await upWith("100MiB")).not.toContain("make room");

    const folder = "/mnt/small/backups/prod";
    const old = `${folder}/before-upgrade_20250101T000000Z_r1_k1_v3.6.17_etcd01.db.gz`;
    await on(`mkdir -p ${folder}; fallocate --length 20M ${old}`);
    await lab.succeeds("backup", "take");

    await on(`fallocate --length 300M ${old}`);
    expect(await refuses(lab, ["backup", "take"], ["etcd01"])).toMatch(/old-data-\*[^]*before-\*/);
    expect(await lab.succeeds(...RESTORE)).not.toContain("cannot back up");

    await on(`rm -r /var/lib/etcd/old-data-* ${folder}/before-*`);
    await lab.succeeds("backup", "take");
  },
);
