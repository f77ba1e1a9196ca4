/** The rows of the table for restores. They count the acknowledged writes, and compare the users. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { parseBackupName } from "../../../lib/backups/backup";
import { TRAITS } from "../../../lib/cluster/traits";
import { STATE_FOLDER } from "../../../lib/common/private-folder";
import { CLI } from "../../support/cli";
import { printedRestore, TOO_SOON } from "../../support/drivers/restore-advice";
import { WriteLoad } from "../../support/load/write-load";
import type { Testbed } from "../../support/testbed";
import type { Scenario } from "./scenario";

const FROM = { members: ["a", "b", "c"], auth: true } as const;
const LOCAL_AND_SSH = { local: "integration", ssh: ["three members", 2] } as const;
const ALL_TARGETS = { ...LOCAL_AND_SSH, aws: "drills" } as const;

/** The output at which a restore is killed, on every target. */
const MOMENTS = {
  preparing: /: prepared the \w+ data/,
  stopping: /: (process \d+ )?stopped/,
  "preparing again": /preparing the data again[^]*: prepared the \w+ data/,
  switching: /: (moved its data|started)/,
  done: /restored cluster/,
  verifying: /verifying the cluster/,
};
type Phase = keyof typeof MOMENTS;

const INTERRUPTED_CLI = [process.execPath, CLI[0], join(__dirname, "../../support/interrupted-cli.ts")];
const PLAIN = ["restore", "--yes"];

const BEFORE_BACKUP = `
  etcdctl role add shop
  etcdctl role grant-permission shop readwrite --prefix /shop/
  for user in shop:old leaver:old; do etcdctl user add $user; etcdctl user grant-role \${user%:*} shop; done
  etcdctl put /shop/colour green`;
const AFTER_BACKUP = `
  etcdctl user delete leaver
  etcdctl user add newcomer --no-password
  etcdctl role grant-permission shop read --prefix /shop/
  echo new | etcdctl user passwd shop --interactive=false
  etcdctl put /shop/colour red`;
const SHOW_USERS = `
  etcdctl auth status
  for user in $(etcdctl user list); do etcdctl user get $user; done
  for role in $(etcdctl role list); do etcdctl role get $role; done`;
const DELETE_USERS = "etcdctl user delete shop; etcdctl user delete newcomer; etcdctl role delete shop";

/** A cluster under load, whose keys and users have changed since its latest backup. */
interface Changed {
  readonly bed: Testbed;
  readonly load: WriteLoad;
  readonly backup: string;
  /** The output of {@link SHOW_USERS}. */
  readonly users: string;
}

async function changeAfterBackup(bed: Testbed): Promise<Changed> {
  // The testbed's own client expects all its writes, so they must be in the backup.
  await bed.stopWriting();
  const { tls, wrap } = bed.driver;
  const load = new WriteLoad({ endpoints: bed.driver.endpoints(FROM.members), tls, wrap });
  onTestFinished(() => load.stop());
  await load.acknowledgedAfter(0, 3);

  await bed.shell(BEFORE_BACKUP);
  const { output } = await bed.succeeds(["backup", "take", "--call-timeout", "60s"]);
  const [, backup = ""] = /saved (\S+)/.exec(output) ?? expect.fail(output);
  await bed.shell(AFTER_BACKUP);
  await load.acknowledgedAfter(Date.now(), 3);
  return { bed, load, backup, users: await bed.shell(SHOW_USERS) };
}

const firstCommand = ({ bed, backup }: Changed): string[] =>
  `restore --from ${backup} --timeout ${bed.driver.timeout} --call-timeout 60s`.split(" ");

/** Runs a restore until it reaches a phase, and kills it. @returns the output */
async function killAt({ bed }: Changed, phase: Phase, args: readonly string[]): Promise<string> {
  const words = [...INTERRUPTED_CLI, "SIGKILL", MOMENTS[phase].source, ...args, "--yes"];
  const { output } = await bed.driver.start(words).result;
  console.log(`$ cdktf-etcd ${args.join(" ")}\n${output}`);
  expect(output).toContain("sending SIGKILL");
  return output;
}

const continuation = (output: string): string[] => printedRestore(output, "if this is interrupted");

/** Deletes what only this computer knows. A local cluster has its data in that folder. */
async function changeComputer({ bed: { driver } }: Changed): Promise<void> {
  if (TRAITS[driver.target].isOnThisMachine) return;
  await rm(join(driver.folder, STATE_FOLDER), { recursive: true, force: true });
}

/** Stops all members cleanly, so that only their databases have the present users. */
async function stopMembers({ bed }: Changed): Promise<void> {
  // On AWS, `down` would destroy the machines.
  if (bed.driver.target !== "aws") await bed.succeeds(["down", "--yes"]);
  else await Promise.all(FROM.members.map((member) => bed.driver.damage(member, ":")));
}

/** Checks the users, their roles and a password, and the value that this user reads. */
async function expectUsersAnd(colour: string, { bed, users }: Changed): Promise<void> {
  expect(await bed.etcdctl("--user shop:new get /shop/colour --print-value-only")).toBe(`${colour}\n`);
  expect(await bed.shell(SHOW_USERS)).toBe(users);
}

/**
 * Checks that a finished restore is not repeated, that only the writes between it and the backup are missing, and that
 * its undo has these.
 *
 * @param output that of the run that has finished the restore
 */
async function expectRestoredOnce(changed: Changed, output: string): Promise<void> {
  const { bed, load, backup } = changed;
  const restoredRevision = Number((/revision is now (\d+)/.exec(output) ?? expect.fail(output))[1]);
  const backupRevision = parseBackupName(backup)!.revision;
  await load.acknowledgedAfter(Date.now(), 10);

  const refusal = await bed.fails(PLAIN);
  expect(refusal).toContain(TOO_SOON);
  expect(await bed.fails([...firstCommand(changed), "--yes"])).toContain("is already restored");

  const { acknowledged } = load;
  const earlier = acknowledged.filter(({ revision }) => revision < restoredRevision);
  const discarded = earlier.filter(({ revision }) => revision > backupRevision);
  expect(discarded).not.toEqual([]);
  expect((await load.check(acknowledged)).lost, "lost write").toEqual(discarded);
  await expectUsersAnd("green", changed);

  await bed.succeeds([...printedRestore(refusal, "to undo the last restore"), "--yes"]);
  expect((await load.check(earlier)).problems, "lost write").toEqual([]);
  await expectUsersAnd("red", changed);
  console.log(`${acknowledged.length} acknowledged writes, ${discarded.length} of them only in the undo`);
}

/** Returns a row that leaves the cluster as it was defined, for the next one. */
const row = (title: string, on: Scenario["on"], run: (changed: Changed) => Promise<void>): Scenario => ({
  title,
  on,
  from: FROM,
  async run(bed) {
    await run(await changeAfterBackup(bed));
    await bed.shell(DELETE_USERS);
    await bed.expectAsDefined();
  },
});

export const RESTORES: readonly Scenario[] = [
  row("restore: stopped members keep their users, in one run", ALL_TARGETS, async (changed) => {
    await stopMembers(changed);
    const { output } = await changed.bed.succeeds([...firstCommand(changed), "--yes"]);
    expect(output).toMatch(MOMENTS["preparing again"]);
    await expectRestoredOnce(changed, output);
  }),
  row(
    "killed restore: up cancels it during the second preparation, and the printed command finishes it",
    ALL_TARGETS,
    async (changed) => {
      const { bed, load } = changed;
      await stopMembers(changed);
      await killAt(changed, "preparing again", firstCommand(changed));
      await bed.succeeds(bed.up);
      await load.acknowledgedAfter(Date.now(), 10);
      expect((await load.check()).problems, "lost write").toEqual([]);
      await expectUsersAnd("red", changed);

      await stopMembers(changed);
      const printed = continuation(await killAt(changed, "preparing again", firstCommand(changed)));
      await changeComputer(changed);
      await expectRestoredOnce(changed, (await bed.succeeds([...printed, "--yes"])).output);
    },
  ),
  row(
    "killed restore: keeps the users and every write if each run gets one phase further, on a different computer",
    ALL_TARGETS,
    async (changed) => {
      // Until a member stops, the first command is the one that continues.
      await killAt(changed, "preparing", firstCommand(changed));
      const printed = continuation(await killAt(changed, "stopping", firstCommand(changed)));

      await changeComputer(changed);
      const refusal = await changed.bed.fails(PLAIN);
      expect(refusal).toContain(TOO_SOON);
      expect(printedRestore(refusal, "to finish it")).toEqual(["restore", "--from", changed.backup]);
      await killAt(changed, "switching", printed);

      await changeComputer(changed);
      const output = await killAt(changed, "done", printed);
      expect(output).toContain("continuing the restore");
      await expectRestoredOnce(changed, output);
    },
  ),
  row(
    "killed restore: up cancels it while the members stop, and maintain works",
    ALL_TARGETS,
    async (changed) => {
      const { bed, load } = changed;
      await killAt(changed, "stopping", firstCommand(changed));
      await bed.succeeds(bed.up);
      await bed.succeeds(["maintain"]);

      const refusal = await bed.fails(PLAIN);
      expect(refusal).toContain(TOO_SOON);
      expect(refusal).not.toContain("is not finished");
      await load.acknowledgedAfter(Date.now(), 10);
      expect((await load.check()).problems, "lost write").toEqual([]);
      await expectUsersAnd("red", changed);
    },
  ),
  row(
    "killed restore: a plain restore continues it while the data is switched",
    LOCAL_AND_SSH,
    async (changed) => {
      await killAt(changed, "switching", firstCommand(changed));
      const { output } = await changed.bed.succeeds(PLAIN);
      expect(output).toContain("continuing the restore");
      await expectRestoredOnce(changed, output);
    },
  ),
  row(
    "killed restore: is not repeated after a kill during the last check",
    LOCAL_AND_SSH,
    async (changed) => {
      await expectRestoredOnce(changed, await killAt(changed, "verifying", firstCommand(changed)));
    },
  ),
];
