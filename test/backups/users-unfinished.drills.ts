/** The users after an undo, and after a restore that was killed or canceled. */
import { describe, expect, test } from "vitest";
import { LONG_TIMEOUT, optionsAfter } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";
import {
  editRecord,
  expectRestoredWith,
  killRestore,
  loseMembers,
  STOPPED,
  SWITCHED,
  usersOf,
  withChangedUsers,
} from "./support/access-project";

describe("restore: an undo", { timeout: LONG_MS }, () => {
  test("has --with-users only if the restore has replaced the users, and never implies it", async () => {
    const { project, backup } = await withChangedUsers();
    const keeping = await project.restore();
    expect(keeping.undo).not.toContain("--with-users");
    await project.etcdctl("user add newer --no-password");
    await project.restore(keeping.undo);
    expect(await usersOf(project)).toEqual(["new", "newer"]);

    const replacing = await project.restore(`--from ${backup} --with-users`);
    expect(replacing.undo).toContain("--with-users");
    await expectRestoredWith(project, ["old"]);
    await project.restore(replacing.undo.replace(" --with-users", ""));
    expect(await usersOf(project)).toEqual(["old"]);
    expect(await project.keys()).toEqual([]);

    const killed = await killRestore(project, STOPPED, `${replacing.undo} --start-over`);
    await project.restore(optionsAfter("continue with", killed));
    expect(await usersOf(project)).toEqual(["new", "newer"]);
  });
});

describe("restore: after an unfinished one", { timeout: LONG_MS }, () => {
  test("a later backup has newer users than a restore that nothing has canceled", async () => {
    const { project } = await withChangedUsers();
    await killRestore(project, STOPPED);
    await project.run("up");
    editRecord(project, { isCanceled: undefined });
    await project.etcdctl("user delete new");
    const later = await project.take();
    await loseMembers(project, "etcd-0");

    await project.restore(`--from ${later}`);
    expect(await usersOf(project)).toEqual([]);
  });

  test("the users stay after a kill with --without-undo", async () => {
    const { project } = await withChangedUsers();
    const resume = optionsAfter("continue with", await killRestore(project, STOPPED, "--without-undo"));
    await project.restore(resume);
    await expectRestoredWith(project, ["new"]);
  });

  test.for([STOPPED, SWITCHED])(
    "the users that --with-users has written do not count: killed at %j",
    async (moment) => {
      const { project, backup } = await withChangedUsers();
      await killRestore(project, moment, "--with-users");

      await project.restore(`--from ${backup} --start-over`);
      await expectRestoredWith(project, ["new"]);
    },
  );

  test("a different restore needs --with-users if no undo has the replaced users", async () => {
    const { project, backup } = await withChangedUsers();
    const killed = await killRestore(project, SWITCHED, "--with-users --without-undo");
    expect(await project.run(`restore --yes --from ${backup} --start-over ${LONG_TIMEOUT}`, 4)).toMatch(
      /cannot read the users from before the unfinished restore.*\n.*add --with-users/,
    );
    await project.run(`restore --dry-run --from ${backup} --start-over --with-users ${LONG_TIMEOUT}`);

    await project.restore(optionsAfter("continue with", killed));
    await expectRestoredWith(project, ["old"]);
  });

  test("after up has canceled a restore, maintain works, and the record supplies no users", async () => {
    const { project, backup } = await withChangedUsers();
    await killRestore(project, STOPPED);
    await project.run("up");
    await project.run("maintain");
    expect(await project.run("restore --yes", 2)).not.toContain("not finished");

    await project.etcdctl("user delete new");
    await project.run("down");
    await project.restore(`--from ${backup}`);
    await expectRestoredWith(project, []);
  });

  test("nothing is saved or offered for a restore that up has canceled", async () => {
    const { project, backup } = await withChangedUsers();
    await project.run("down");
    // With this option, the record names the stopped databases as unsaved.
    await killRestore(project, "preparing the data again", "--without-undo");
    await project.run("up");

    const { output } = await project.restore(`--from ${backup}`);
    expect(output).not.toMatch(
      /previous restore|unfinished restore|old data directories|saved the final state/,
    );
    await expectRestoredWith(project, ["new"]);
  });
});
