import { copyFileSync } from "node:fs";
import { expect, test } from "vitest";
import { BackupProject } from "../support/backup-project";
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
