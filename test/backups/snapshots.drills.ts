import { copyFileSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../lib/client";
import { BackupProject, LONG_TIMEOUT } from "../support/backup-project";
import { etcdBinaries, olderEtcd, type TestEtcd } from "../support/etcd";
import { patientEtcdctl } from "../support/patient-etcdctl";
import { RawCluster } from "../support/raw-cluster";
import { LONG_MS, WAIT } from "../support/timeouts";

test(
  "restore: accepts snapshots of etcd 3.4 to 3.7 and copied databases, or names the reason",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 1 });
    const { cli } = project;
    const [v35, v36, v37] = (await etcdBinaries()) as [TestEtcd, TestEtcd, TestEtcd];
    const v34 = await olderEtcd();
    for (const binaries of [v34, v35, v36, v37]) {
      const cluster = await RawCluster.start({ binaries, size: 1 });
      const etcdctl = (...args: string[]) => patientEtcdctl(args, (all) => cluster.etcdctl(all));
      try {
        for (const line of [
          `put /app/${binaries.release} 1`,
          "put /app/deleted 1",
          "del /app/deleted",
          "compact 4 --physical",
        ])
          await etcdctl(...line.split(" "));
        // etcd may write its version to the database a few seconds after its first start.
        if (binaries === v37)
          await expect
            .poll(() => etcdctl("endpoint", "status", "-w", "fields"), WAIT)
            .toContain('"StorageVersion" : "3.7');
        await etcdctl("snapshot", "save", join(cli.folder, binaries.release));
      } finally {
        await cluster.stop();
      }
    }
    // These snapshots have no authentication.
    const use = ({ etcd, release }: TestEtcd) =>
      cli.define({ members: 1, auth: "keep", etcd: { release }, local: { etcdPath: etcd } });
    for (const [from, into] of [
      [v34, v37],
      [v37, v37],
      [v35, v36],
    ] as const) {
      await use(into);
      // Files with the same revision and number of keys count as the same backup.
      await project.restore(`--from ${from.release} --start-over`);
      expect(await project.keys(), "lost write").toEqual([`/app/${from.release}`]);
    }

    await project.run("down");
    const database = readFileSync(join(cli.memberFolder("etcd-0").dataDir, "member", "snap", "db"));
    const snapshot = readFileSync(join(cli.folder, v36.release));
    const rejected = [
      [Buffer.from("PK\x03\x04"), "is in the zip format"],
      [Buffer.alloc(0), "not an etcd v3 snapshot"],
      [snapshot.subarray(0, 8192), "unexpected end of file"],
      [Buffer.from(snapshot).fill(1, 9000, 9010), "wrong checksum"],
    ] as const;
    for (const [content, reason] of rejected) {
      await cli.write("file", content);
      expect(await project.run("restore --yes --from file", 4)).toContain(reason);
    }
    // These files have the same revision and key count as the one that was restored last.
    expect(await project.run(`restore --yes --from ${v37.release} --start-over`, 4)).toContain(
      "is from etcd 3.7, which is newer",
    );
    // The damaged file could be the latest one.
    expect(await project.run(`restore --yes --from ${v36.release} file`, 4)).toContain("wrong checksum");
    await cli.write("file", gzipSync(database));
    await cli.write("copy", database);
    expect(await project.run(`restore --dry-run --from copy file ${v36.release}`)).toMatch(
      /^checked file: [^]*dry run passed/m,
    );
    await project.restore("--from file");
    expect(await project.keys(), "lost write").toEqual([`/app/${v35.release}`]);
    await use(v35);
    expect(await project.run(`restore --yes --from ${v37.release} --start-over`, 4)).toContain(
      "is from etcd 3.7, which is newer",
    );
  },
);

test(
  "restore: disarms the alarms of the backup, even without etcdutl and with a long TMPDIR",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 1 });
    const { cli } = project;
    const [v35] = (await etcdBinaries()) as [TestEtcd];
    for (const program of ["etcd", "etcdctl"] as const) copyFileSync(v35[program], join(cli.folder, program));
    await cli.define({
      members: 1,
      etcd: { release: v35.release },
      local: { etcdPath: join(cli.folder, "etcd") },
    });
    await project.run("up");
    const client = ClusterClient.open({ ...project.connection(), callTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    for (const alarm of ["Nospace", "Corrupt"] as const)
      await client.all[0]!.call(({ maintenance }, call) =>
        maintenance.alarm({ action: "Activate", memberID: "18446744073709551557", alarm }, call),
      );
    const backup = await project.take(`--without-quorum ${LONG_TIMEOUT}`);

    const env = { TMPDIR: join(cli.folder, "long".repeat(25)), ETCDCTL_API: "2" };
    const restore = `restore --yes --from ${backup} ${LONG_TIMEOUT}`;
    expect(await project.run(restore, 4, env)).toContain("set TMPDIR");
    mkdirSync(env.TMPDIR);
    expect(await project.run(restore, 0, env)).toMatch(
      /taken during the alarm CORRUPT.*stopped.*disarmed the alarm CORRUPT/s,
    );
    await project.etcdctl("put /app/a 1");
    expect(await project.run("backup tkae", 2)).toContain("unknown command 'tkae'");
  },
);
