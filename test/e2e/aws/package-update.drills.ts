/** Deploys with the last release of this package, and goes on with the working tree. The tests run in this order. */
import { execFile } from "node:child_process";
import { rm } from "node:fs/promises";
import { join, relative } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { cdktfJson, DEPLOY_OPTIONS } from "../../support/aws/aws-project";
import { APP, CDKTF, CLI, type CliResult } from "../../support/cli";
import { TYPICAL } from "../../support/definitions";
import { expectRestored, hourlyBackup } from "../../support/lab/backups";
import { DEPLOY_TIMEOUT, expectBooted, Lab } from "../../support/lab/lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { succeeds } from "../../support/succeeds";
import { temporaryFolder } from "../../support/temporary-folder";
import { STEP_MS } from "../../support/timeouts";
import { etcdctl, expectNoLoss, IN_LAB, instanceIds, setKey, startLoad } from "./support/shared-lab";

const WORKING_TREE = process.cwd();

async function run(program: string, args: readonly string[], cwd = WORKING_TREE): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd })).stdout;
}

/** The commit in `UPDATE_FROM`, or else the latest release tag before `HEAD`, or else `HEAD`. */
async function lastRelease(): Promise<string> {
  const beforeHead = ["--merged", "HEAD", "--no-contains", "HEAD"];
  const tags = await run("git", ["tag", "--list", "v*", ...beforeHead, "--sort=-version:refname"]);
  return process.env["UPDATE_FROM"] || tags.split("\n")[0] || "HEAD";
}

/** Writes a commit to a folder, with its own npm packages: a new CDKTF could change the addresses, too. */
async function checkOut(commit: string, folder: string): Promise<void> {
  await run("git", ["archive", "--output", join(folder, "release.tar"), commit]);
  await run("tar", ["--extract", "--file", "release.tar"], folder);
  await run("npm", ["ci", "--include=dev", "--prefer-offline", "--no-audit"], folder);
}

const inCheckout = (checkout: string, files: readonly string[]): string[] =>
  files.map((file) => join(checkout, relative(WORKING_TREE, file)));

/** Runs a program of a checkout in the lab's project. */
function runWith(
  checkout: string,
  lab: Lab,
  program: readonly string[],
  ...args: string[]
): Promise<CliResult> {
  const words = [process.execPath, ...inCheckout(checkout, program), ...args];
  return lab.syncDuring(lab.project.start(words, DEPLOY_TIMEOUT).result);
}

/** Runs `pki init` and `cdktf deploy` with the programs of a checkout. */
async function deployWith(checkout: string, lab: Lab): Promise<CliResult> {
  const { project } = lab;
  await project.write("cdktf.json", cdktfJson(project.folder, inCheckout(checkout, APP)));
  await succeeds(runWith(checkout, lab, CLI, "pki", "init"));
  return runWith(checkout, lab, [CDKTF], "deploy", ...DEPLOY_OPTIONS);
}

/** Identifies the running etcd of each machine. systemd assigns a new ID at each start. */
function invocationIds({ machines }: Lab): Promise<string[]> {
  const show = ["systemctl", "show", "--property=InvocationID,ActiveState", "etcd"];
  return Promise.all(machines.map((machine) => (machine.isOn ? machine.run(show) : Promise.resolve("off"))));
}

describe.each([undefined, true])("after an update of this package, with auth %s", IN_LAB, (auth) => {
  stopAfterFailure();

  let lab: Lab;
  let release: string;
  beforeAll(async () => {
    release = temporaryFolder("last-release");
    const commit = await lastRelease();
    console.log(`deploying with ${commit}`);
    await checkOut(commit, release);

    lab = await Lab.create({ base: { ...TYPICAL, auth } });
    await succeeds(deployWith(release, lab));
    // In some releases, only this applies `auth`.
    await succeeds(runWith(release, lab, CLI, "roll", "--yes"));
  }, STEP_MS);
  afterAll(async () => {
    await lab?.dispose();
    await rm(release, { recursive: true, force: true });
  }, STEP_MS);

  test("cdktf deploy: stops no member, and verify passes", async () => {
    const load = await startLoad(lab);
    const before = await invocationIds(lab);
    try {
      if ((await etcdctl(lab, "auth status")).includes("Status: false")) {
        // The changelog has this step.
        await setKey(lab, ["auth"], false);
      }
      expect(await succeeds(deployWith(WORKING_TREE, lab))).toContain("Apply complete");
    } finally {
      // A stopped member is the likely cause if the deploy has failed.
      expect(await invocationIds(lab), "the deploy has stopped a member").toEqual(before);
    }
    await expectBooted(lab);
    await expectNoLoss(lab, load);
  });

  test("restore: works with the members' old programs, and the undo has every acknowledged write", async () => {
    const load = await startLoad(lab);
    await etcdctl(lab, "put /app/a in-backup");
    const backup = await hourlyBackup(lab);
    await etcdctl(lab, "put /app/a after-backup");

    const output = await succeeds(lab.change("restore", "--from", backup));
    await expectRestored(lab, load, backup);
    expect(await etcdctl(lab, "get /app/a")).toContain("in-backup");

    const [, restoredRevision, undo = ""] =
      /revision is now (\d+)[^]*to undo.* --from (\S+)/.exec(output) ?? expect.fail(output);
    await succeeds(lab.change("restore", "--from", undo));
    expect(await etcdctl(lab, "get /app/a")).toContain("after-backup");
    const { lost } = await load.check();
    const beforeRestore = lost.filter(({ revision }) => revision < Number(restoredRevision));
    expect(beforeRestore, "lost write").toEqual([]);
  });

  test("roll: replaces all instances, and keeps the quorum and every write", async () => {
    const load = await startLoad(lab);
    const before = instanceIds(lab);
    await succeeds(lab.change("roll", "--all"));
    expect(instanceIds(lab).filter((id) => before.includes(id))).toEqual([]);
    expect((await lab.verify()).failures).toEqual([]);
    await expectNoLoss(lab, load);
  });
});
