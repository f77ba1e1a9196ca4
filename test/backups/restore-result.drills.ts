/** What `restore()` returns, and the record that it stores. */
import { rmSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { RestoreResult } from "../../lib/operations";
import type { BackupProject } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";
import {
  editRecord,
  expectRestoredWith,
  killRestore,
  recordFile,
  startRestoreProgram,
  SWITCHED,
  usersOf,
  withChangedUsers,
} from "./support/access-project";

async function resultOf(project: BackupProject, options: object): Promise<RestoreResult> {
  const { code, stdout, output } = await startRestoreProgram(project, { ...options, callTimeout: "60s" })
    .result;
  expect(code, output).toBe(0);
  return JSON.parse(stdout) as RestoreResult;
}

describe("restore()", { timeout: LONG_MS }, () => {
  test("returns the backup, the revision and the options of its undo", async () => {
    const { project, backup } = await withChangedUsers();
    const result = await resultOf(project, { from: backup, withUsers: true });
    expect(Object.keys(result).toSorted()).toEqual([
      "backup",
      "nextSteps",
      "revision",
      "undo",
      "verification",
    ]);
    expect(result).toMatchObject({
      backup: { kind: "regular" },
      nextSteps: [],
      verification: { isHealthy: true },
    });
    const [, revision] = /"ModRevision" : (\d+)/.exec(await project.etcdctl("get /app/a -w fields"))!;
    expect(result.backup.revision).toBe(Number(revision));
    expect(result.revision).toBeGreaterThan(Number(revision));
    await expectRestoredWith(project, ["old"]);

    const undone = await resultOf(project, { ...result.undo, withoutUndo: true });
    expect(undone.undo).toBeUndefined();
    expect(await usersOf(project)).toEqual(["new"]);
    expect(await project.keys()).toEqual([]);
  });

  test("refuses the options of restorePrefix(), and changes nothing", async () => {
    const { project } = await withChangedUsers();
    const pids = project.cli.pids();
    for (const options of [{ prefix: "/app/" }, { prefix: "" }, { overwrite: true }, { dryRun: true }]) {
      const { code, output } = await startRestoreProgram(project, options).result;
      expect(code, output).toBe(1);
      expect(output).toMatch(/UsageError: .*has no option \w+\n(call restorePrefix|run .*--dry-run)/);
    }
    expect(project.cli.pids()).toEqual(pids);
  });
});

test("restore and up: name an invalid record, and its remedy works", { timeout: LONG_MS }, async () => {
  const { project, backup } = await withChangedUsers();
  await killRestore(project, SWITCHED);
  editRecord(project, { token: "../evil" });

  for (const command of ["up", "restore --yes"]) {
    const failure = await project.run(command, 4);
    expect(failure).toMatch(
      /restore\.json is not the record of a restore: token .*\n.*delete it; .*run it again/,
    );
    expect(failure).not.toContain("evil");
  }
  rmSync(recordFile(project));
  await project.restore(`--from ${backup}`);
  await expectRestoredWith(project, ["new"]);
});
