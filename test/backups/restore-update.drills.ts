/** Restores that an earlier commit of this package began, and that the working tree finishes. */
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { optionsAfter } from "../support/backup-project";
import { temporaryFolder } from "../support/temporary-folder";
import { LONG_MS } from "../support/timeouts";
import {
  expectRestoredWith,
  killRestore,
  recordFile,
  STOPPED,
  SWITCHED,
  usersOf,
  withChangedUsers,
} from "./support/access-project";

const MOMENTS = { stopping: STOPPED, switching: SWITCHED, done: "restored cluster" };

/** Returns a folder that has the commit during the tests of a suite. It uses the packages of the working tree. */
function useCheckout(commit: string): () => string {
  let folder: string;
  beforeAll(() => {
    folder = temporaryFolder("commit");
    execFileSync("git", ["archive", "--output", join(folder, "commit.tar"), commit]);
    execFileSync("tar", ["--extract", "--file", "commit.tar"], { cwd: folder });
    symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));
  return () => folder;
}

/** Returns a cluster on which the checkout has run a restore until a phase. */
async function withKilledRestore(checkout: string, phase: keyof typeof MOMENTS, options = "") {
  const { project, backup } = await withChangedUsers();
  const output = await killRestore(project, MOMENTS[phase], options, checkout);
  expect(JSON.parse(readFileSync(recordFile(project), "utf8"))).toMatchObject({ phase });
  return { project, backup, output };
}

describe("restore: a record that names the users' origin", { timeout: LONG_MS }, () => {
  const checkout = useCheckout("a22a25ff");

  test.for([
    { phase: "stopping", options: "", users: ["new"] },
    { phase: "stopping", options: "--with-users", users: ["old"] },
    { phase: "switching", options: "", users: ["new"] },
    { phase: "switching", options: "--with-users", users: ["old"] },
  ] as const)("is finished, and can be undone: %j", async ({ phase, options, users }) => {
    const { project, output: killed } = await withKilledRestore(checkout(), phase, options);

    const { output, undo } = await project.restore(optionsAfter("continue with", killed));
    expect(output.includes("continuing the restore"), output).toBe(phase === "switching");
    await expectRestoredWith(project, users);

    await project.restore(undo);
    expect(await usersOf(project)).toEqual(["new"]);
    expect(await project.keys()).toEqual([]);
  });

  test("gives a different restore the users from before it", async () => {
    const { project, backup } = await withKilledRestore(checkout(), "switching", "--with-users");
    await project.restore(`--from ${backup} --start-over`);
    await expectRestoredWith(project, ["new"]);
  });
});

describe("restore: a record from when the backup's users always came", { timeout: LONG_MS }, () => {
  const checkout = useCheckout("89278de1");

  test("is finished, and its undo brings back the users", async () => {
    const { project } = await withKilledRestore(checkout(), "switching");
    const refusal = await project.run("up", 4);

    const { undo } = await project.restore(optionsAfter("to finish it", refusal));
    await expectRestoredWith(project, ["old"]);
    await project.restore(undo);
    expect(await usersOf(project)).toEqual(["new"]);
  });

  test("prevents a repeat if it is done", async () => {
    const { project, backup } = await withKilledRestore(checkout(), "done");
    await project.run("up");
    expect(await project.run(`restore --yes --from ${backup}`, 2)).toContain("already restored");
  });
});
