/** The users after a restore whose plan cannot read them from a quorum. */
import { readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { databaseIn } from "../../lib/targets/local/process/member-folder";
import { BackupProject, LONG_TIMEOUT, optionsAfter } from "../support/backup-project";
import { LONG_MS } from "../support/timeouts";
import {
  expectRestoredWith,
  isEnabled,
  killRestore,
  loseMembers,
  stopMembers,
  SWITCHED,
  usersOf,
  withChangedUsers,
} from "./support/access-project";

/** Three members, of which only etcd-0 has its data. It has missed that `newest` was added before the backup. */
async function withOutdatedMember() {
  const { project } = await withChangedUsers({ members: 3 });
  await project.etcdctl(`get /app/a --endpoints ${project.cli.endpoints(1).join()}`);
  await stopMembers(project, "etcd-0");
  for (const line of ["put /app/a 2", "user add newest --no-password"]) {
    await project.etcdctl(`${line} --endpoints ${project.cli.endpoints(3).slice(1).join()}`);
  }
  return { project, backup: await project.take() };
}

const databaseOf = ({ cli }: BackupProject, member: string): string =>
  databaseIn(cli.memberFolder(member).dataDir);

describe("restore: stopped members", { timeout: LONG_MS }, () => {
  test.for([
    { members: 1, options: "" },
    { members: 1, options: "--without-undo" },
    { members: 5, options: "" },
    { members: 1, options: "", tls: false },
  ] as const)("the users stay after down: %j", async ({ options, ...definition }) => {
    const { project } = await withChangedUsers(definition);
    await project.run("down");

    const { output, undo } = await project.restore(options);
    expect(output).toMatch(/stay if the members' databases have their own[^]*preparing the data again/);
    expect(undo).not.toContain("--with-users");
    await expectRestoredWith(project, ["new"]);
    expect(await isEnabled(project)).toBe(!("tls" in definition));
  });

  test("a password stays after down without TLS", async () => {
    const project = await BackupProject.create({ members: 1, tls: false });
    await project.run("up");
    for (const line of ["put /app/a 1", "user add root:old", "auth enable"]) await project.etcdctl(line);
    await project.take(`--user root:old ${LONG_TIMEOUT}`);
    await project.cli.shell("echo new | $CLI etcdctl --user root:old user passwd root --interactive=false");
    await project.run("down");

    await project.restore("--user root:new");
    expect(await project.keys("--user root:new")).toEqual(["/app/a"]);
  });

  test("--with-users brings the users of the backup, and its undo the earlier ones", async () => {
    const { project } = await withChangedUsers();
    await project.run("down");

    const { undo } = await project.restore("--with-users");
    await expectRestoredWith(project, ["old"]);
    await project.restore(undo);
    expect(await usersOf(project)).toEqual(["new"]);
  });

  test("a cluster that has never had users of its own gets those of a file", async () => {
    const { project: source, backup } = await withChangedUsers();
    const project = await BackupProject.create({ members: 1 });
    await project.run("up");
    await project.run("down");

    await project.restore(`--from ${source.pathOf(backup)}`);
    await expectRestoredWith(project, ["old"]);
  });

  test("the users stay if the members are frozen", async () => {
    const { project } = await withChangedUsers({ members: 3 });
    for (const name of Object.keys(project.cli.pids())) await project.cli.signal(name, "SIGSTOP");

    expect((await project.restore("--call-timeout 5s")).output).toContain("cannot read the present state");
    await expectRestoredWith(project, ["new"]);
  });

  test("the users stay if pki/ is lost", async () => {
    const { project } = await withChangedUsers();
    rmSync(join(project.cli.folder, "pki"), { recursive: true });
    await project.run("pki init");

    await project.restore();
    await expectRestoredWith(project, ["new"]);
  });

  test("the users stay if the login times out", async () => {
    const etcd = { settings: { bcryptCost: 15 } };
    const project = await BackupProject.create({ members: 1, tls: false, etcd });
    await project.run("up");
    await project.take();
    for (const line of ["user add root:secret", "auth enable"]) {
      await project.etcdctl(`${line} --command-timeout 60s`);
    }

    // The last check cannot log in either.
    const output = await killRestore(project, SWITCHED, "--user root:secret --call-timeout 1s");
    expect(output).toMatch(/cannot read the present[^]*stay as they are/);
    await project.restore("--user root:secret");
    expect(await project.etcdctl("auth status --user root:secret --command-timeout 60s")).toContain(
      "Status: true",
    );
  });

  test.for([
    ["users out of order", "new\n\x03new", "zew\n\x03new"],
    ["a user that is cut off", "new\n\x03new", "new\n\x7fnew"],
    ["no bucket of users", "authUsers", "authUserz"],
  ] as const)("a database with %s is skipped, even if it is the newest", async ([, intact, damaged]) => {
    const { project } = await withChangedUsers({ members: 3 });
    await project.etcdctl(`get /app/a --endpoints ${project.cli.endpoints(3)[2]}`);
    await stopMembers(project, "etcd-2");
    await project.etcdctl("put /app/b 1");
    await project.run("down");
    for (const file of ["etcd-0", "etcd-1"].map((name) => databaseOf(project, name))) {
      writeFileSync(file, readFileSync(file, "latin1").replaceAll(intact, damaged), "latin1");
    }

    expect((await project.restore()).output).toMatch(/warning: the database of etcd-[01] is damaged/);
    await expectRestoredWith(project, ["new"]);
  });

  test("an intact database that cannot be copied fails the run, and the printed command keeps its users", async () => {
    const { project } = await withChangedUsers();
    await project.run("down");
    const file = databaseOf(project, "etcd-0");
    renameSync(file, `${file}.real`);
    symlinkSync("db.real", file);

    const failure = await project.run("restore --yes", 4);
    expect(failure).toMatch(/cannot read the present users: cannot copy[^]*add --with-users/);
    renameSync(`${file}.real`, file);
    await project.restore(optionsAfter("to continue", failure));
    await expectRestoredWith(project, ["new"]);
  });
});

describe("restore: without a quorum", { timeout: LONG_MS }, () => {
  test("the newest database counts, even if it differs only in its users", async () => {
    const { project } = await withChangedUsers({ members: 3 });
    const [first, ...others] = project.cli.endpoints(3);
    await project.etcdctl(`get /app/a --endpoints ${first}`);
    await stopMembers(project, "etcd-0");
    await project.etcdctl(`user delete new --endpoints ${others.join()}`);
    await project.run("down");

    await project.restore();
    await expectRestoredWith(project, []);
  });

  test("the users of the last member stay if the backup is older", async () => {
    const { project } = await withChangedUsers({ members: 3 });
    await project.etcdctl(`get /app/a --endpoints ${project.cli.endpoints(1).join()}`);
    await loseMembers(project, "etcd-1", "etcd-2");

    await project.restore("--call-timeout 5s");
    await expectRestoredWith(project, ["new"]);
  });

  test("the cluster's own backup brings its users if they are newer than those of a minority", async () => {
    const { project, backup } = await withOutdatedMember();
    await loseMembers(project, "etcd-1", "etcd-2");

    const { undo } = await project.restore(`--from ${backup}`);
    expect(undo).toContain("--with-users");
    await expectRestoredWith(project, ["new", "newest"]);
  });

  test("a file does not bring its users, because it may be from a different cluster", async () => {
    const { project, backup } = await withOutdatedMember();
    await loseMembers(project, "etcd-1", "etcd-2");
    const file = join(project.cli.folder, "copy.db.gz");
    renameSync(project.pathOf(backup), file);

    await project.restore(`--from ${file}`);
    await expectRestoredWith(project, ["new"]);
  });

  test("the backup brings its users if no database is left", async () => {
    const { project } = await withChangedUsers();
    await loseMembers(project, "etcd-0");

    await project.restore();
    await expectRestoredWith(project, ["old"]);
    expect(await isEnabled(project)).toBe(true);
  });
});
