import { execFileSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { BackupProject, LONG_TIMEOUT } from "../support/backup-project";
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
  await project.take();
  await project.run("down");

  const { cli } = project;
  const database = join(cli.memberFolder("etcd-0").dataDir, "member/snap/db");
  const original = join(cli.folder, "original.db");
  const forged = join(cli.folder, "forged");
  const options = [
    "--skip-hash-check",
    "--mark-compacted",
    `--bump-revision=${bump}`,
    `--data-dir=${forged}`,
  ];
  copyFileSync(database, original);
  execFileSync(cli.etcd.etcdutl!, ["snapshot", "restore", original, ...options], { stdio: "pipe" });
  copyFileSync(join(forged, "member/snap/db"), database);
  return { project, repair: () => copyFileSync(original, database) };
}

test("restore: stores no undo under a name that would not be listed", { timeout: LONG_MS }, async () => {
  const { project } = await withForgedDatabase(1e15);

  const { output, undo } = await project.restore();

  expect(undo).toBe("");
  expect(output).toMatch(/warning: the database of etcd-0 .* too high/);
  expect(await project.keys()).toEqual(["/app/first"]);
});

test.for(["--yes", "--yes --without-undo"])(
  "restore %s: names a member with a forged revision, and succeeds once that database is gone",
  { timeout: LONG_MS },
  async (options) => {
    const { project, repair } = await withForgedDatabase(1e15 - 1000);
    const command = `restore ${options} ${LONG_TIMEOUT}`;

    const failure = await project.run(command, 4);
    repair();
    await project.run(command);

    expect(failure).toMatch(/etcd-0 is at revision \d{15}, which is higher than expected/);
    expect(await project.keys()).toEqual(["/app/first"]);
  },
);
