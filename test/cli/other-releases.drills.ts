/** Commands for existing clusters, with etcd releases that the other tests do not use. */
import { expect, inject, onTestFinished, test } from "vitest";
import { backupMachine } from "../support/backup-machine";
import { etcdBinaries, etcdOfRelease, olderEtcd, RELEASES, type TestEtcd } from "../support/etcd";
import { cli, type InProcessResult } from "../support/in-process";
import { userCommands } from "../support/manual-users";
import { RawCluster } from "../support/raw-cluster";
import { temporaryFolder } from "../support/temporary-folder";

test.each<[string, () => Promise<TestEtcd | undefined>]>([
  ["3.4", olderEtcd],
  ["3.5", async () => (await etcdBinaries())[0]],
  ["3.6", async () => (await etcdBinaries())[1]],
  ["3.7", async () => (await etcdBinaries())[2]],
])("verify, status, services and grant work with etcd %s", async (minorVersion, find) => {
  const binaries = (await find())!;
  const cluster = await RawCluster.start({ binaries, size: 1, tls: {} });
  onTestFinished(() => cluster.stop());
  const run = (command: string, ...options: string[]): Promise<InProcessResult> =>
    cli(...command.split(" "), ...cluster.cliOptions, ...options);

  const verified = await run("verify");
  expect(verified.code, verified.stdout).toBe(0);
  if (minorVersion === "3.4") expect(verified.stdout).toContain("etcd 3.4 is no longer supported");
  expect((await run("status")).stdout).toContain(`${minorVersion}.`);

  await cluster.etcdctl(["put", "/micro/login/a", '{"endpoint":"http://a"}']);
  expect((await run("services list login")).stdout).toContain("http://a");
  for (const words of userCommands("my-app", { read: ["/a/"] })) await cluster.etcdctl(words);
  expect((await run("grant my-app")).stdout).toContain("my-app  my-app  read    /a/*\n");
});

test.each(RELEASES)("etcd-backup: stores a backup that etcd %s can restore", async (release) => {
  const binaries = await etcdOfRelease(release);
  const cluster = await RawCluster.start({ binaries, size: 1 });
  onTestFinished(() => cluster.stop());
  const folder = temporaryFolder("backups", inject("runFolder"));
  const machine = await backupMachine(binaries, cluster, cluster.members[0]!, folder);
  onTestFinished(() => machine.remove());
  await cluster.etcdctl(["put", "a", "1", "--command-timeout=60s"]);
  const restore = `gzip -dc ${folder}/* >db && ${binaries.etcdutl} snapshot restore db --data-dir=new`;
  const { stdout } = await machine.run(`exec 2>&1; cd /run; etcd-backup && ${restore} && echo ok`);
  expect(stdout).toMatch(new RegExp(`stored \\S+_r2_k\\d+_v${release}_[^]*\\nok$`));
});
