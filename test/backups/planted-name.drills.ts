import { execFileSync } from "node:child_process";
import { copyFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readEnvFile } from "../../lib/rendering/parse-env-file";
import { BackupProject, LONG_TIMEOUT, optionsAfter } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";

const PLANTED = "20200101T000000Z_r999999999999999_k1_v3.6.17_etcd-2.db.gz";

test("restore: a planted name hides neither later backups nor the undo", { timeout: LONG_MS }, async () => {
  const project = await BackupProject.create({ members: 1 });
  await project.run("up");
  await project.etcdctl("put /app/first 1");
  copyFileSync(project.pathOf(await project.take()), project.pathOf(PLANTED));

  const { output } = await project.restore();
  await project.etcdctl("put /app/later 1");
  const later = await project.take();
  const list = await project.run("backup");
  expect(list).toContain(later);
  expect(list).toContain(PLANTED);
  expect(output).toMatch(new RegExp(`warning: .*${PLANTED}`));

  const { undo } = await project.restore(`--from ${project.pathOf(PLANTED)} --start-over`);
  expect(await project.keys()).toEqual(["/app/first"]);
  await project.restore(undo);
  expect(await project.keys()).toEqual(["/app/first", "/app/later"]);
});

/** A stopped cluster with a backup, whose member has raised the revision in its database. */
async function withForgedDatabase(bump: number) {
  const project = await BackupProject.create({ members: 1 });
  await project.run("up");
  await project.etcdctl("put /app/first 1");
  const backup = await project.take();
  await project.run("down");

  const { cli } = project;
  const { dataDir, envFile } = cli.memberFolder("etcd-0");
  const env = readEnvFile(envFile)!;
  const original = join(cli.folder, "original");
  const database = join(original, "member/snap/db");
  const options = [
    "--skip-hash-check",
    "--mark-compacted",
    `--bump-revision=${bump}`,
    `--data-dir=${dataDir}`,
    "--name=etcd-0",
    `--initial-advertise-peer-urls=${env.get("ETCD_INITIAL_ADVERTISE_PEER_URLS")}`,
    `--initial-cluster=${env.get("ETCD_INITIAL_CLUSTER")}`,
    `--initial-cluster-token=${env.get("ETCD_INITIAL_CLUSTER_TOKEN")}`,
  ];
  renameSync(dataDir, original);
  execFileSync(cli.etcd.etcdutl!, ["snapshot", "restore", database, ...options], { stdio: "pipe" });
  return { project, backup };
}

test("restore: stores no undo under a name that would not be listed", { timeout: LONG_MS }, async () => {
  const { project } = await withForgedDatabase(1e15);

  const { output, undo } = await project.restore();

  expect(undo).toBe("");
  expect(output).toMatch(/warning: the database of etcd-0 .* too high/);
  expect(await project.keys()).toEqual(["/app/first"]);
});

test.for(["--yes", "--yes --without-undo"])(
  "restore %s: names a member with a forged revision, and succeeds once its data is moved aside",
  { timeout: LONG_MS },
  async (options) => {
    const { project } = await withForgedDatabase(1e15 - 1000);
    const { dataDir } = project.cli.memberFolder("etcd-0");

    const failure = await project.run(`restore ${options} ${LONG_TIMEOUT}`, 4);
    renameSync(dataDir, `${dataDir}-forged`);
    await project.restore(optionsAfter("to continue", failure));

    expect(failure).toMatch(/etcd-0 is at revision \d{15}, which is higher than expected/);
    expect(failure).toMatch(/move its data directory aside.*to continue, run/s);
    expect(await project.keys()).toEqual(["/app/first"]);
  },
);

test("restore: advises a new cluster if the members are too far ahead", { timeout: LONG_MS }, async () => {
  const { project, backup } = await withForgedDatabase(1e15 - 1000);
  await project.run("up");

  const failure = await project.run(`restore --yes --from ${backup} ${LONG_TIMEOUT}`, 4);
  const other = await BackupProject.create({ members: 1 });
  await other.restore(`--from ${project.pathOf(backup)}`);

  expect(failure).toContain("restore it to a new cluster");
  expect(await project.keys()).toEqual(["/app/first"]);
  expect(await other.keys()).toEqual(["/app/first"]);
});
