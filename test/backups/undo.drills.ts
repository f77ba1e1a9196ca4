/** What `restore` says before and after it replaces the data, and that its advice works. */
import { copyFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../lib/client";
import { BackupProject, LONG_TIMEOUT } from "../support/backup-project";
import { etcdBinaries, type TestEtcd } from "../support/etcd";
import { fill } from "../support/fill";
import { LONG_MS } from "../support/timeouts";

const LOCK_WARNING = "restart clients that use locks or elections";

/** Without a terminal, nobody confirms, so this is what the user reads before the question. */
async function beforeQuestion(project: BackupProject, options: string): Promise<string> {
  const output = await project.run(`restore ${LONG_TIMEOUT} ${options}`, 2);
  expect(output).toContain("--yes");
  return output;
}

test(
  "restore: names the changes of authentication and users, and the way in after a lockout",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 1, auth: "keep" });
    const etcdctl = async (...lines: string[]): Promise<void> => {
      for (const line of lines) await project.etcdctl(line);
    };
    await project.run("up");
    const open = await project.take();
    const plan = await beforeQuestion(project, `--from ${open}`);
    expect(plan.match(/.*(authentication|users|warning).*/g)).toEqual([
      expect.stringContaining(LOCK_WARNING),
    ]);
    // So many users need several pages in the database.
    const client = ClusterClient.open({ ...project.connection(), callTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    const names = Array.from({ length: 100 }, (_, index) => `${"application-".repeat(5)}${index}`);
    await Promise.all(
      names.map((name) =>
        client.all[0]!.call(({ auth }, call) => auth.userAdd({ name, options: { no_password: true } }, call)),
      ),
    );
    await etcdctl(
      "user add root:old",
      "user add früher:secret",
      "put /app/a 1",
      "auth enable --user root:old",
    );
    const old = await project.take(`--user root:old ${LONG_TIMEOUT}`);
    await etcdctl(
      "user add operator --no-password --user root:old",
      "user grant-role operator root --user root:old",
      "user delete früher",
      "put /app/b 1",
    );
    await project.cli.shell("echo new | $CLI etcdctl user passwd root --interactive=false");

    const keeping = await beforeQuestion(project, `--from ${old}`);
    expect(keeping).toMatch(
      /stay as they are; with --with-users:\n {2}users that would be deleted: operator\n/,
    );
    expect(keeping).not.toContain("locked out");
    expect(await beforeQuestion(project, `--from ${open} --with-users`)).not.toContain("turned off");
    await project.cli.define({ members: 1, auth: false });
    const toOpen = await beforeQuestion(project, `--from ${open} --with-users`);
    expect(toOpen).toContain("warning: authentication will be turned off");
    for (const name of [...names, "operator and root"]) expect(toOpen).toContain(name);
    expect(toOpen).not.toContain("locked out");
    await project.cli.define({ members: 1, auth: "keep" });
    const withPassword = await beforeQuestion(project, `--from ${old} --with-users --user root:new`);
    expect(withPassword).toContain("the present password of root may stop working");
    expect(withPassword).toContain("users that will have the password in the backup: root\n");
    const toOld = await beforeQuestion(project, `--from ${old} --with-users`);
    expect(toOld).toContain("users that will be deleted: operator\n");
    expect(toOld).toContain("users that will come back: 'früher'\n");
    expect(toOld).toContain("restart clients that log in with a password");
    expect(toOld).toContain(LOCK_WARNING);
    expect(toOld).toContain("you will be locked out: operator does not have the role root");
    expect(toOld).toContain("use --user root, with the password from the time of the backup");

    const { undo, output } = await project.restore(`--from ${old} --with-users`);
    expect(output).toContain("is not verified: operator");
    expect(await project.run(`restore --yes --from ${open}`, 4)).toContain(undo);
    await project.restore(undo);
    expect(await project.keys(), "lost write").toEqual(["/app/a", "/app/b"]);

    await project.restore(`--from ${old} --with-users`);
    expect(await project.keys("--user root:old")).toEqual(["/app/a"]);
    for (const [, line = ""] of toOld.matchAll(/^ {4}cdktf-etcd (.*)/gm)) await project.run(line);
    await project.take();
  },
);

test(
  "restore: the undo works without TLS after a lockout and a return to an older release",
  { timeout: LONG_MS },
  async () => {
    const [v35, v36] = (await etcdBinaries()) as [TestEtcd, TestEtcd];
    const project = await BackupProject.create({ members: 1, tls: false });
    const use = ({ etcd, release }: TestEtcd, more = {}) =>
      project.cli.define({ members: 1, tls: false, etcd: { release }, local: { etcdPath: etcd }, ...more });
    await use(v35);
    await project.run("up");
    for (const line of ["user add root:forgotten", "auth enable --user root:forgotten"])
      await project.etcdctl(line);
    const old = await project.take(`--user root:forgotten ${LONG_TIMEOUT}`);
    await project.etcdctl("auth disable --user root:forgotten");
    await use(v36);
    await project.run("up");
    await project.etcdctl("put /app/a 1");

    await use(v35);
    const { output } = await project.restore(`--from ${old} --with-users`);
    expect(output).toContain("warning: authentication will be turned on\n");
    expect(output).toContain("commands will need a user");
    expect(output).not.toContain("may lack");
    const [, release, undo] = /to undo this, set etcd.release to (\S+) .*, then run: .* restore (.*)/.exec(
      output,
    )!;
    expect(release).toBe(v36.release);
    await use(v36);
    const pids = project.cli.pids();
    expect(await project.run(`restore --yes ${undo}`, 2)).toContain("set auth: false");
    expect(project.cli.pids()).toEqual(pids);
    await use(v36, { auth: false });
    await project.restore(undo);
    expect(await project.keys(), "lost write").toEqual(["/app/a"]);
  },
);

test(
  "restore: defragments a backup above the quota, ignores one from the future, and warns after a kill",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 1 });
    const { cli } = project;
    await project.run("up");
    const forged = (await project.take()).replace(/^\d{4}/, "2099");
    copyFileSync(project.pathOf(await project.take()), project.pathOf(forged));
    const client = ClusterClient.open({ ...project.connection(), callTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    await fill(client.all[0]!, 3000, 2000);
    const full = await project.take();
    await project.etcdctl("del /filler/ --prefix");
    const [, revision] = /"Revision" : (\d+)/.exec(await project.etcdctl("put /app/a 1 -w fields"))!;
    await project.etcdctl(`compact ${revision} --physical`);
    const compacted = await project.take();

    await cli.signal("etcd-0", "SIGKILL");
    await cli.define({ members: 1, etcd: { settings: { quotaBackendBytes: "4MiB" } } });
    const [, quota] = /set etcd.settings.quotaBackendBytes to (\w+)/.exec(
      await project.run(`restore --yes --from ${full}`, 2),
    )!;
    const { output } = await project.restore();
    expect(output).toContain(`ignoring 1 backup dated in the future, such as ${forged}`);
    expect(output).toContain(`checked ${compacted}`);
    const [, oldData = ""] = /the undo may lack the last writes.*: (.*)/.exec(output) ?? [];
    expect(existsSync(join(cli.folder, oldData, "member", "wal"))).toBe(true);
    // Not the size of the file, which etcd grows beyond the quota after one write.
    const [, dbSize] = /"DBSize" : (\d+)/.exec(await project.etcdctl("endpoint status -w fields"))!;
    expect(Number(dbSize)).toBeLessThan(2 ** 21);
    await project.etcdctl("put /app/b 1");
    expect(await project.keys(), "lost write").toEqual(["/app/a", "/app/b"]);
    expect(await project.run("verify --checks snapshot-age")).toContain("in the future");
    expect(await beforeQuestion(project, `--from ${forged}`)).toContain(`checked ${forged}`);

    await project.run("down");
    await cli.define({ members: 1, etcd: { settings: { quotaBackendBytes: quota } } });
    expect((await project.restore(`--from ${full}`)).output).not.toContain("may lack");
  },
);

test(
  "restore, down and up: no member waits for a new leader, or for the hashes of members that also start",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ etcd: { settings: { initialCorruptCheck: true } } });
    const folders = ["etcd-0", "etcd-1", "etcd-2"].map((name) => project.cli.memberFolder(name));
    const logs = (): string => folders.map(({ logFile }) => readFileSync(logFile, "utf8")).join("");
    const checks = (): number => logs().split("starting initial corruption check").length - 1;
    await project.run("up");
    await project.take();
    await project.restore();
    await project.run("down");
    expect(logs()).not.toMatch(/leadership transfer (starting|timed out)/);
    expect(await project.run("up")).toContain("healthy");
    expect(checks()).toBe(0);
    expect(await project.run("up --dry-run")).toContain("no changes");

    await project.cli.signal("etcd-1", "SIGKILL");
    await project.run("up");
    expect(checks()).toBe(1);
    await project.cli.signal("etcd-1", "SIGSTOP");
    expect(await project.run("down")).not.toContain("killed");
  },
);
