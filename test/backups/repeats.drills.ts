/** The refusal of repeated restores. */
import { rmSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { BackupProject, optionsAfter } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";
import { editRecord, killRestore, loseMembers, STOPPED, withChangedUsers } from "./support/access-project";

describe("restore: repeats", { timeout: LONG_MS }, () => {
  test("a kill during the last check loses no later write, and the refusal ends after 24 hours", async () => {
    const { project } = await withChangedUsers();
    await killRestore(project, "verifying");
    await project.etcdctl("put /app/b 1");

    const refusal = await project.run("restore --yes --start-over", 2);
    await project.run(`restore --dry-run ${optionsAfter("the latest backup", refusal)}`);
    // Earlier releases have recorded no time.
    editRecord(project, { time: undefined });
    expect(await project.run("restore --yes", 2)).toContain("less than 24 hours ago");
    expect(await project.keys(), "lost write").toEqual(["/app/a", "/app/b"]);

    editRecord(project, { time: new Date(Date.now() - 24 * 3_600_000).toISOString() });
    await project.restore();
  });

  test("the printed command continues, even if the file has the same keys as an incomplete undo", async () => {
    const project = await BackupProject.create({ members: 1 });
    await project.run("up");
    const file = project.pathOf(await project.take());
    await killRestore(project, "moved its data", `--from ${file}`);
    editRecord(project, { unsaved: [{ member: "etcd-0" }] });

    expect((await project.restore(`--from ${file}`)).output).toContain("continuing the restore");
  });

  test("a canceled restore does not hide the finished one, whose backup up names with --start-over", async () => {
    const { project, backup } = await withChangedUsers();
    const { output, undo } = await project.restore();
    await killRestore(project, STOPPED, undo);
    await project.run("up");
    expect(await project.run(`restore --yes --from ${backup}`, 2), output).toContain("already restored");

    const { stdout } = await project.cli.run(["backup", "list", "--output", "json"]);
    for (const { name } of JSON.parse(stdout) as { name: string }[]) {
      if (name !== backup) rmSync(project.pathOf(name));
    }
    await loseMembers(project, "etcd-0");
    const advice = optionsAfter("the latest backup", await project.run("up", 4));
    expect(advice).toBe(`--from ${backup} --start-over`);
    await project.restore(advice);
    expect(await project.keys()).toEqual(["/app/a"]);
  });
});
