/** `etcdctl` with an etcd that was deployed elsewhere, in an empty folder. */
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { hostArchitecture } from "../../lib/binaries/etcd-source";
import { EXIT } from "../../lib/cli/exit-codes";
import { CLI, CliProject, type CliResult, type RunOptions } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder } from "../support/in-process";
import { RawCluster } from "../support/raw-cluster";

const ROOT = ["--user", "root:secret"];

let project: CliProject;
let etcd: RawCluster;
/** The programs are only in the cache. */
let env: NonNullable<RunOptions["env"]>;
beforeAll(async () => {
  project = await CliProject.createKept({ members: 1 });
  rmSync(join(project.folder, "cluster.yaml"));
  const binaries = await defaultEtcd();
  const cached = join(project.folder, "cache", "package", binaries.release, hostArchitecture()!);
  mkdirSync(dirname(cached), { recursive: true });
  symlinkSync(dirname(binaries.etcd), cached);
  // The machine that runs the tests may be busy.
  env = { PATH: "/usr/bin:/bin", ETCDCTL_DIAL_TIMEOUT: "60s", ETCDCTL_COMMAND_TIMEOUT: "60s" };
  etcd = await RawCluster.start({ binaries, size: 1, tls: {} });
  for (const words of [
    "user add root:secret",
    "user grant-role root root",
    "user add app:word",
    "role add app",
    "role grant-permission app readwrite /app/ --prefix=true",
    "user grant-role app app",
    "auth enable",
  ])
    await etcd.etcdctl(words.split(" "));
});
afterAll(async () => {
  await etcd?.stop();
  await project?.dispose();
});

const etcdctl = (...args: string[]): Promise<CliResult> =>
  project.run(["etcdctl", ...etcd.cliOptions, ...args], { env });

test("etcdctl: runs the cached program, and keeps binary values and exit codes", async () => {
  const options = [...etcd.cliOptions, "--user", "app"].join(" ");
  const line = `head -c 1000000 /dev/urandom | tee value | "$@" etcdctl ${options} put /app/a &&
    "$@" etcdctl ${options} get /app/a --print-value-only | head -c 1000000 | cmp - value`;
  const shell = {
    env: { ...env, ETCDCTL_PASSWORD: "word", PATH: `${dirname(process.execPath)}:/usr/bin:/bin` },
  };
  const { result } = project.startProgram(["/bin/sh", "-c", line, "sh", process.execPath, ...CLI], shell);
  expect(await result).toMatchObject({ code: 0, output: "OK\n" });
  expect(await etcdctl(...ROOT, "put")).toMatchObject({ code: 128 });
});

test.each([
  ["del", "", "--prefix"],
  ["del", "--prefix=true", ""],
  ["-w", "json", "del", "--from-key", "--prev-kv", ""],
  ["--command-timeout=5s", "del", "--prefix", "--", ""],
  ["del", "--dial-timeout", "5s", "", "--prefix"],
  ["--", "del", "", "--prefix"],
])("etcdctl: %j needs --all-keys", async (...args) => {
  inEmptyFolder();
  const { code, stderr } = await cli("etcdctl", "--endpoints", "http://127.0.0.1:1", ...args);
  expect(code).toBe(EXIT.usage);
  expect(stderr).toMatch(
    /^error: the key is empty: with \S+, this deletes all keys\n.* add --all-keys .*\n$/,
  );
});

test.each([
  ["endpoint health --cluster staging.yaml", "--cluster"],
  ["defrag --cluster staging", "--cluster"],
  ["defrag --cluster=staging.yaml", "--cluster"],
  ["del x -c a.yaml", "-c"],
  ["del x --endpoints=http://127.0.0.1:1", "--endpoints"],
  ["-w json --stack folder del x", "--stack"],
  ["get x --user app:word", "--user"],
])("etcdctl: rejects our option in `%s`", async (line, option) => {
  inEmptyFolder();
  const { code, stderr } = await cli("etcdctl", ...line.split(" "));
  expect(code).toBe(EXIT.usage);
  expect(stderr).toContain(`error: ${option} must precede etcdctl's arguments\n`);
});

test.each(["endpoint status --cluster", "endpoint status --cluster -w json", "endpoint --cluster status"])(
  "etcdctl: passes on etcdctl's own flag in `%s`",
  async (line) => {
    expect(await etcdctl(...ROOT, ...line.split(" "))).toMatchObject({ code: 0 });
  },
);

test.each(["-d", "-dexample.invalid", "--discovery-srv-name"])("etcdctl: rejects %s", async (flag) => {
  inEmptyFolder();
  expect((await cli("etcdctl", flag, "x", "del", "", "--prefix")).stderr).toContain(
    `${flag} is not supported`,
  );
});

test("etcdctl --all-keys del: deletes all keys", async () => {
  expect(
    (await project.run(["etcdctl", ...etcd.cliOptions, ...ROOT, "put", "--", "-w", "-1"], { env })).output,
  ).toBe("OK\n");
  const deleted = await etcdctl(...ROOT, "--all-keys", "del", "", "--prefix");
  expect(deleted).toMatchObject({ code: 0, stdout: expect.stringMatching(/^[1-9]\d*\n$/) as string });
  expect((await etcdctl(...ROOT, "get", "", "--prefix")).output).toBe("");
});

test("etcdctl: names the user without permission, and the command that lists the permissions", async () => {
  const user = ["--user", "app:word"];
  const denied = await etcdctl(...user, "get", "/other");
  expect(denied.code).toBe(1);
  const [, command = ""] =
    /etcdserver: permission denied\npermission denied for user app\n {2}.*; to list .*: cdktf-etcd (.*)\n$/.exec(
      denied.stderr,
    ) ?? [];
  const list = await project.run(command.split(" "), { env: { ...env, ETCDCTL_PASSWORD: "word" } });
  expect(list.stdout).toContain("[/app/, /app0) (prefix /app/)");
  // Other programs can report a missing permission, too.
  const unreadable = await etcdctl(...ROOT, "snapshot", "save", "/sys/x");
  expect(unreadable.stderr).toContain("permission denied");
  expect(unreadable.stderr).not.toContain("for user");
});

test("etcdctl endpoint health: gives no advice about the denied key that etcdctl reads", async () => {
  const { code, stderr } = await etcdctl("--user", "app:word", "endpoint", "health");
  expect(code, stderr).toBe(0);
  expect(stderr).toContain("etcdserver: permission denied");
  expect(stderr).not.toContain("for user");
});

// etcdctl accepts the beginning of a subcommand, such as `compact`.
test.each(["compact 1", "endpoint hashkv"])("etcdctl %s: says that it needs the role root", async (line) => {
  const { stderr } = await etcdctl("--user", "app:word", ...line.split(" "));
  expect(stderr).toMatch(
    /for user app: this command needs the role root\n +run it as a user with that role\n$/,
  );
  expect(await etcdctl(...ROOT, ...line.split(" "))).toMatchObject({ code: 0 });
});

test("etcdctl: accepts -w=json", async () => {
  expect(JSON.parse((await etcdctl(...ROOT, "member", "list", "-w=json")).stdout)).toHaveProperty("members");
});

test("etcdctl snapshot save: fails if the endpoint does not respond, instead of waiting forever", async () => {
  const save = ["etcdctl", "--endpoints", "http://127.0.0.1:1", "snapshot", "save", "never.db"];
  const { code, stderr } = await project.run(save, { env });
  expect(code).toBe(EXIT.external);
  expect(stderr).toContain("error: no member responds: http://127.0.0.1:1: connection refused");
});

test("etcdctl snapshot status: prints the command for etcdutl", async () => {
  expect(await etcdctl(...ROOT, "snapshot", "save", "backup.db")).toMatchObject({ code: 0 });
  const status = ["snapshot", "status", "backup.db", "-w", "json"];
  const old = await project.run(["etcdctl", ...status], { env });
  expect(old).toMatchObject({ code: EXIT.usage });
  const { stdout } = await project.shell(/run `(.*)`/.exec(old.stderr)![1]!);
  expect(stdout).toContain('"totalKey"');
});
