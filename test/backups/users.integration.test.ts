/** The main path of a restore with authentication. users.drills.ts has the other cases. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { LONG_TIMEOUT, optionsAfter } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";
import { killRestore, usersOf, withChangedUsers } from "./support/access-project";

test(
  "restore: brings back keys but not users, even after a kill, and only once",
  { timeout: LONG_MS },
  async () => {
    const { project, backup } = await withChangedUsers();
    const stored = readFileSync(project.pathOf(backup));

    const killed = await killRestore(project, "process \\d+ stopped");
    expect(killed).toMatch(/stay as they are.*\n.*would be deleted: new\n.*would come back: old\n/);
    const unfinished = await project.run("restore --yes", 2);
    expect(optionsAfter("to finish it", unfinished)).toBe(`--from ${backup}`);
    await project.restore(optionsAfter("continue with", killed));
    expect(await project.keys()).toEqual(["/app/a"]);
    expect(await usersOf(project)).toEqual(["new"]);
    expect(readFileSync(project.pathOf(backup))).toEqual(stored);

    await project.etcdctl("put /app/b 1");
    const repeated = await project.run(`restore --yes ${LONG_TIMEOUT}`, 2);
    await project.cli.signal("etcd-0", "SIGKILL");
    expect(await project.run(`restore --yes --from ${backup}`, 2)).toMatch(
      /already restored\n.*`cdktf-etcd up`/,
    );
    await project.run("up");
    expect(await project.keys(), "lost write").toEqual(["/app/a", "/app/b"]);

    await project.restore(`${optionsAfter("the same backup", repeated)} --with-users`);
    expect(await project.keys()).toEqual(["/app/a"]);
    expect(await usersOf(project)).toEqual(["old"]);
  },
);
