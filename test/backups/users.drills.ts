/** The users and the authentication after a restore, and the refusal of repeated restores. */
import { chmodSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { BackupProject, LONG_TIMEOUT, optionsAfter } from "../support/backup-project";
import { LONG_MS, WAIT } from "../support/timeouts";
import { holdRestore, killRestore, usersOf, withChangedUsers } from "./support/access-project";

const STOPPED = "process \\d+ stopped";
const isEnabled = async (project: BackupProject): Promise<boolean> =>
  (await project.etcdctl("auth status")).includes("Status: true");

function editRecord({ cli }: BackupProject, changes: object): void {
  const file = join(cli.stateDir, "restore.json");
  writeFileSync(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, "utf8")) as object), ...changes }));
}

/** A running cluster with authentication, and a backup from before that. */
async function withOpenBackup(auth?: true | "keep") {
  const project = await BackupProject.create({ members: 1, auth: false });
  await project.run("up");
  await project.etcdctl("put /app/a 1");
  const backup = await project.take();
  await project.cli.define({ members: 1, auth: true });
  await project.run("up --yes");
  await project.cli.define({ members: 1, auth });
  return { project, backup };
}

describe("restore: users", { timeout: LONG_MS }, () => {
  test("keeps passwords and permissions without TLS, and its advice has the login", async () => {
    const project = await BackupProject.create({ members: 5, tls: false });
    await project.run("up");
    for (const line of ["user add root:old", "put /app/a 1", "auth enable"]) await project.etcdctl(line);
    await project.cli.write("password", "secret");
    await project.run("grant shop --prefix /app/ --read --write --password-file password --user root:old");
    await project.take(`--user root:old ${LONG_TIMEOUT}`);
    await project.run("grant shop --prefix /app/ --write --revoke --user root:old");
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

  test("an undo brings back the users only if the restore has replaced them", async () => {
    const { project, backup } = await withChangedUsers();
    const keeping = await project.restore();
    await project.etcdctl("user add newer --no-password");
    await project.restore(keeping.undo);
    expect(await usersOf(project)).toEqual(["new", "newer"]);

    const replacing = await project.restore(`--from ${backup} --with-users`);
    expect(await usersOf(project)).toEqual(["old"]);
    const undo = replacing.undo.replace(" --with-users", "");
    await killRestore(project, "continue with", undo);
    await project.restore(undo);
    expect(await usersOf(project)).toEqual(["new", "newer"]);
  });

  test.for([
    ["the plan", "stay as they are", "no member was stopped; to retry"],
    ["the last check", "continue with", "members may be stopped; to continue"],
  ] as const)("a revocation after %s is not lost", async ([, moment, advice]) => {
    const { project } = await withChangedUsers({ members: 3 });
    const { code, output } = await holdRestore(project, { moment }, () => project.etcdctl("user delete new"));
    expect(code, output).toBe(4);

    await project.restore(optionsAfter(advice, output));
    expect(await usersOf(project)).toEqual([]);
    expect(await project.keys()).toEqual(["/app/a"]);
  });

  test("fails if the members do not respond, and both remedies work", async () => {
    const { project, backup } = await withChangedUsers({ members: 3 });
    const signalAll = (signal: NodeJS.Signals) =>
      Promise.all(Object.keys(project.cli.pids()).map((name) => project.cli.signal(name, signal)));
    await signalAll("SIGSTOP");
    expect(await project.run("restore --yes --call-timeout 1s", 4)).toMatch(
      /cannot read the present users.*\n.*--call-timeout.*\n.*add --with-users/,
    );
    await project.run("restore --dry-run --with-users --call-timeout 1s");

    await signalAll("SIGCONT");
    await project.restore(`--from ${backup}`);
    expect(await usersOf(project)).toEqual(["new"]);
  });

  test("a login that times out is not taken for a lost quorum", async () => {
    const etcd = { settings: { bcryptCost: 15 } };
    const project = await BackupProject.create({ members: 1, tls: false, etcd });
    await project.run("up");
    await project.take();
    for (const line of ["user add root:secret", "auth enable"]) {
      await project.etcdctl(`${line} --command-timeout 60s`);
    }

    const failure = await project.run("restore --yes --user root:secret --call-timeout 1s", 4);
    expect(failure).toContain("cannot read the present users");
  });

  test("a later backup has newer users than a restore that nothing has canceled", async () => {
    const { project } = await withChangedUsers();
    await killRestore(project, STOPPED);
    await project.run("up");
    editRecord(project, { isCanceled: undefined });
    await project.etcdctl("user delete new");
    const later = await project.take();
    await project.cli.signal("etcd-0", "SIGKILL");
    rmSync(project.cli.memberFolder("etcd-0").dataDir, { recursive: true });

    await project.restore(`--from ${later}`);
    expect(await usersOf(project)).toEqual([]);
  });

  test("a kill with --without-undo needs up, after which the users stay", async () => {
    const { project } = await withChangedUsers();
    const resume = optionsAfter("continue with", await killRestore(project, STOPPED, "--without-undo"));
    expect(await project.run(`restore --yes ${resume}`, 4)).toMatch(/no backup has them\n.*`cdktf-etcd up`/);
    await project.run("up");
    await project.restore(resume);
    expect(await usersOf(project)).toEqual(["new"]);
  });

  test("after up has canceled a restore, maintain works, and the record supplies no users", async () => {
    const { project, backup } = await withChangedUsers();
    await killRestore(project, STOPPED);
    await project.run("up");
    await project.run("maintain");
    expect(await project.run("restore --yes", 2)).not.toContain("not finished");

    await project.etcdctl("user delete new");
    await project.run("down");
    const { output } = await project.restore(`--from ${backup}`);
    expect(output).toContain("warning: without a quorum, the users of the backup replace");
    expect(await usersOf(project)).toEqual(["old"]);
  });
});

describe("restore: a backup without authentication", { timeout: LONG_MS }, () => {
  test.for([true, undefined, "keep"] as const)(
    "auth %s: members that start alone have it on",
    async (auth) => {
      const { project } = await withOpenBackup(auth);
      await project.run("pki issue --client stranger");
      const resume = optionsAfter("continue with", await killRestore(project, STOPPED));
      await killRestore(project, "started as process", resume);

      await expect
        .poll(
          async () => (await project.cli.run("etcdctl --client stranger get /app/a".split(" "))).output,
          WAIT,
        )
        .toContain("permission denied");
      await project.restore(resume);
      expect(await isEnabled(project)).toBe(true);
      expect(await project.keys()).toEqual(["/app/a"]);
    },
  );

  test("members that serve while another one hangs have it on", async () => {
    const { project } = await withOpenBackup();
    const { cli } = project;
    const hangs = `[ "$ETCD_NAME" = etcd-2 ] && [ -e ${cli.folder}/hang ] && exec sleep 600`;
    for (const program of ["etcd", "etcdutl"] as const) {
      await cli.write(program, `#!/bin/sh\n${hangs}\nexec ${cli.etcd[program]} "$@"\n`);
      chmodSync(join(cli.folder, program), 0o755);
    }
    await cli.write("hang", "");
    await cli.define({ members: 3, local: { etcdPath: join(cli.folder, "etcd") } });

    expect(await project.run("restore --yes --timeout 5s", 4)).toContain("the restore is not finished");
    expect(await project.etcdctl(`auth status --endpoints ${cli.endpoints(1)[0]}`)).toContain("Status: true");
    rmSync(join(cli.folder, "hang"));
    await project.restore();
  });

  test("stopped members keep it on, unless the definition has auth: false", async () => {
    const { project, backup } = await withOpenBackup("keep");
    await project.run("down");
    const failure = await project.run("restore --yes", 4);
    expect(failure).toContain("the stopped members have authentication");
    await project.restore(optionsAfter("to continue", failure));
    expect(await isEnabled(project)).toBe(true);

    await project.cli.define({ members: 1, auth: false });
    await project.restore(`--from ${backup} --start-over`);
    expect(await isEnabled(project)).toBe(false);
  });

  test("without certificates from pki, its users need auth: false", async () => {
    const project = await BackupProject.create({ members: 1, tls: false });
    await project.run("up");
    const backup = await project.take();
    for (const line of ["user add root:secret", "auth enable"]) await project.etcdctl(line);
    await project.restore("--user root:secret");
    expect(await project.etcdctl("auth status --user root:secret")).toContain("Status: true");

    const options = `--from ${backup} --start-over --with-users --user root:secret`;
    expect(await project.run(`restore --yes ${options}`, 2)).toContain("set auth: false");
    await project.cli.define({ members: 1, tls: false, auth: false });
    await project.restore(options);
    expect(await isEnabled(project)).toBe(false);
  });
});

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
    await project.cli.signal("etcd-0", "SIGKILL");
    rmSync(project.cli.memberFolder("etcd-0").dataDir, { recursive: true });
    const advice = optionsAfter("the latest backup", await project.run("up", 4));
    expect(advice).toBe(`--from ${backup} --start-over`);
    await project.restore(advice);
    expect(await project.keys()).toEqual(["/app/a"]);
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
