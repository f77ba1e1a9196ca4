/** The users after the restore of a running cluster. */
import { readFileSync } from "node:fs";
import { randomBytes } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { describe, expect, onTestFinished, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { ClusterClient } from "../../lib/client";
import { databaseIn } from "../../lib/targets/local/process/member-folder";
import { BackupProject, LONG_TIMEOUT, optionsAfter } from "../support/backup-project";
import { userCommands } from "../support/manual-users";
import { succeeds } from "../support/succeeds";
import { HANG_MS, LONG_MS } from "../support/timeouts";
import {
  expectRestoredWith,
  isEnabled,
  killRestore,
  usersOf,
  withChangedUsers,
} from "./support/access-project";

describe("restore: users", { timeout: LONG_MS }, () => {
  test("keeps passwords and permissions without TLS, and its advice has the login", async () => {
    const project = await BackupProject.create({ members: 5, tls: false });
    await project.run("up");
    for (const line of ["user add root:old", "put /app/a 1", "auth enable"]) await project.etcdctl(line);
    for (const words of userCommands("shop", { readWrite: ["/app/"], password: "secret" })) {
      await project.etcdctl(`${words.join(" ")} --user root:old`);
    }
    await project.take(`--user root:old ${LONG_TIMEOUT}`);
    await project.etcdctl("role grant-permission shop read /app/ --prefix --user root:old");
    await project.cli.shell("echo new | $CLI etcdctl --user root:old user passwd root --interactive=false");

    const killed = await killRestore(project, "moved its data", "--user root:new");
    expect(killed).toContain("users that would have the password in the backup: root\n");
    const resume = optionsAfter("continue with", killed);
    expect(resume).toMatch(/ --user root --call-timeout/);
    const env = { ETCDCTL_PASSWORD: "new" };
    const output = await project.run(`restore --yes ${resume}`, 0, env);
    await project.run(`restore --dry-run ${optionsAfter("to undo this", output)} ${LONG_TIMEOUT}`, 0, env);

    expect(await project.etcdctl("role get shop --user root:new")).toMatch(/\/app\/.*\nKV Write:\n$/);
  });

  test("turns authentication on in a full database, without advice about open watches", async () => {
    const full = { members: 1, etcd: { settings: { quotaBackendBytes: "2MiB" } } };
    const project = await BackupProject.create({ ...full, auth: false });
    await project.run("up");
    await project.cli.shell("while head -c 500000 /dev/zero | base64 | $CLI etcdctl put large; do :; done");
    await project.take();

    await project.cli.define({ ...full, auth: true });
    const output = await project.run(`restore --yes ${LONG_TIMEOUT}`, EXIT.unhealthy);
    expect(output).toContain("raised the alarm NOSPACE");
    expect(output).not.toContain("roll --all");
    expect(await isEnabled(project)).toBe(true);
  });

  test("continues without TLS, even if the backup's administrators have only certificates", async () => {
    const { project: source, backup } = await withChangedUsers();
    const project = await BackupProject.create({ members: 1, tls: false });
    await project.run("up");
    for (const line of ["user add root:secret", "auth enable"]) await project.etcdctl(line);

    const killed = await killRestore(
      project,
      "moved its data",
      `--from ${source.pathOf(backup)} --user root:secret`,
    );
    await project.run(`restore --yes ${optionsAfter("continue with", killed)}`, 0, {
      ETCDCTL_PASSWORD: "secret",
    });
    expect(await project.etcdctl("get /app/ --prefix --keys-only --user root:secret")).toContain("/app/a");
  });

  test("a file brings its users to a new cluster, but not to one whose users were deleted", async () => {
    const { project: source, backup } = await withChangedUsers();
    const project = await BackupProject.create({ members: 1 });
    await project.run("up");
    await project.restore(`--from ${source.pathOf(backup)}`);
    expect(await usersOf(project)).toEqual(["old"]);

    await project.etcdctl("user delete old");
    const { output } = await project.restore(`--from ${source.pathOf(backup)} --start-over`);
    expect(await usersOf(project)).toEqual([]);

    const imported = project.pathOf(optionsAfter("continue with", output).split(" ")[1]!);
    expect(gunzipSync(readFileSync(imported))).toEqual(gunzipSync(readFileSync(source.pathOf(backup))));
  });

  test("stops no member if they reject the certificate of --cert", async () => {
    const { project } = await withChangedUsers();
    const other = await BackupProject.create({ members: 1 });
    await other.run("pki init");
    const { cert, key } = other.connection().tls;
    await project.cli.write("other.crt", cert.toString());
    await project.cli.write("other.key", key.toString());
    const pids = project.cli.pids();

    const failure = await project.run(`restore --yes --cert other.crt --key other.key ${LONG_TIMEOUT}`, 4);
    expect(failure).toContain("certificate");
    expect(project.cli.pids()).toEqual(pids);
    expect(await project.keys()).toEqual([]);
  });

  test("the printed undo opens a cluster again that got its authentication from a file", async () => {
    const { project: source, backup } = await withChangedUsers();
    const project = await BackupProject.create({ members: 1, auth: "keep" });
    await project.run("up");
    const { output } = await project.restore(`--from ${source.pathOf(backup)}`);
    expect(await isEnabled(project)).toBe(true);

    await project.cli.define({ members: 1, auth: false });
    await project.restore(optionsAfter("to undo this, set auth: false, then run", output));
    expect(await isEnabled(project)).toBe(false);
    expect(await project.etcdctl("user list")).toBe("");
  });

  test("a move after a rehearsal brings the users of the final backup", async () => {
    const { project: source, backup: rehearsal } = await withChangedUsers();
    const project = await BackupProject.create({ members: 1, auth: true });
    await project.run("up");
    const guide = readFileSync("docs/changes.md", "utf8");
    const [options] =
      /(?<=restore )--from FILE[^`\n]*/.exec(guide) ?? expect.fail("the guide has no such step");
    await project.restore(options.replace("FILE", source.pathOf(rehearsal)));
    await expectRestoredWith(project, ["old"]);

    await source.etcdctl("put /app/a 2");
    await project.restore(options.replace("FILE", source.pathOf(await source.take())));
    await expectRestoredWith(project, ["new"]);
  });

  test("an open cluster keeps its users, and stays open unless the definition has auth: true", async () => {
    const { project, backup } = await withChangedUsers({ members: 1, auth: "keep" });
    const { output } = await project.restore();
    expect(output).toContain("stay as they are");
    expect(output).toContain("restart clients that use locks or elections");
    await expectRestoredWith(project, ["new"]);
    expect(await isEnabled(project)).toBe(false);

    await project.cli.define({ members: 1, auth: true });
    const enabling = await project.restore(`--from ${backup} --start-over`);
    expect(enabling.output).toContain("users that will have the role root: operator and root\n");
    await expectRestoredWith(project, ["new"]);
    expect(await isEnabled(project)).toBe(true);
  });

  test("with auth: true, the operator can use a backup that has only root", async () => {
    const source = await BackupProject.create({ members: 1 });
    await source.run("up");
    for (const line of ["put /app/a 1", "user delete operator"]) await source.etcdctl(line);
    await source.run("down");
    const file = databaseIn(source.cli.memberFolder("etcd-0").dataDir);
    const project = await BackupProject.create({ members: 1, auth: true });
    await project.run("up");

    const { output } = await project.restore(`--from ${file}`);
    expect(output).toContain("is healthy");
    expect(output).not.toContain("locked out");
    await expectRestoredWith(project, []);
    expect(await project.run("up --dry-run")).toContain("no changes");
  });

  test("a TMPDIR without room for the present database is named, and both remedies work", async () => {
    const { project, backup } = await withChangedUsers();
    const client = ClusterClient.open({ ...project.connection(), callTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    for (let count = 0; count < 20; count += 1) {
      await client.all[0]!.call(({ kv }, call) =>
        kv.put({ key: randomBytes(8), value: randomBytes(1e6) }, call),
      );
    }
    const restoreIn = (megabytes: number, options: string) =>
      project.cli.shell(
        `unshare --mount sh -c 'mount -t tmpfs -o size=${megabytes}000000 tmpfs "$TMPDIR" && exec "$@"' - $CLI restore --from ${backup} ${LONG_TIMEOUT} ${options}`,
        { env: { TMPDIR: project.temporaryFolder }, timeoutMs: HANG_MS },
      );

    const pids = project.cli.pids();
    expect((await restoreIn(160, "--yes")).output).toContain("add --without-undo");
    const { code, output } = await restoreIn(160, "--yes --without-undo");
    expect(code, output).toBe(4);
    expect(output).toMatch(/cannot read the present users: no room.*\n.*set TMPDIR.*\n.*add --with-users/);
    expect(project.cli.pids()).toEqual(pids);

    await succeeds(restoreIn(160, "--dry-run --without-undo --with-users"));
    await succeeds(restoreIn(180, "--yes --without-undo"));
    await expectRestoredWith(project, ["new"]);
  });
});

test(
  "restore: does not turn TLS off while the administrators have only certificates, and its advice works",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 1 });
    await project.run("up");
    await project.etcdctl("put /app/a 1");
    const withAuth = await project.take();

    await project.cli.define({ members: 1, tls: false, auth: false });
    expect(await project.run(`restore --yes --from ${withAuth} ${LONG_TIMEOUT}`, 2)).toMatch(
      /no administrator could log in.*\n.*first set auth: false, run `cdktf-etcd up`, and take a new backup/,
    );

    await project.cli.define({ members: 1, auth: false });
    await project.run("up --yes");
    const withoutAuth = await project.take();
    await project.cli.define({ members: 1, tls: false, auth: false });
    await project.restore(`--from ${withoutAuth}`);
    expect(await project.run("etcdctl get /app/ --prefix --keys-only"), "lost write").toContain("/app/a");
  },
);
