/** `etcdctl` and `etcdutl` with an etcd that was deployed elsewhere, in an empty folder. */
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { hostArchitecture } from "../../lib/binaries/etcd-source";
import { EXIT } from "../../lib/cli/exit-codes";
import { CLI, CliProject, type CliResult, type RunOptions } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";
import { cli, inEmptyFolder } from "./in-process";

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
  project.run(["etcdctl", ...args, ...etcd.cliOptions], { env });

test("etcdctl: runs the cached program, and keeps binary values and exit codes", async () => {
  const options = [...etcd.cliOptions, "--user", "app"].join(" ");
  const line = `head -c 1000000 /dev/urandom | tee value | "$@" etcdctl put ${options} /app/a &&
    "$@" etcdctl ${options} get /app/a --print-value-only | head -c 1000000 | cmp - value`;
  const shell = {
    env: { ...env, ETCDCTL_PASSWORD: "word", PATH: `${dirname(process.execPath)}:/usr/bin:/bin` },
  };
  const { result } = project.startProgram(["/bin/sh", "-c", line, "sh", process.execPath, ...CLI], shell);
  expect(await result).toMatchObject({ code: 0, output: "OK\n" });
  expect(await etcdctl("put", ...ROOT)).toMatchObject({ code: 128 });
});

test.each([
  ["del", "", "--prefix"],
  ["del", "--prefix=true", ""],
  ["-w", "json", "del", "--from-key", "--prev-kv", ""],
  ["--command-timeout=5s", "del", "--prefix", "--", ""],
  ["--", "del", "", "--prefix"],
])("etcdctl: %j needs --all-keys", async (...args) => {
  inEmptyFolder();
  const { code, stderr } = await cli("etcdctl", "--endpoints", "http://127.0.0.1:1", ...args);
  expect(code).toBe(EXIT.usage);
  expect(stderr).toMatch(/^error: the key is empty: with \S+, this deletes all keys\n.* add --all-keys\n$/);
});

test("etcdctl: rejects a definition after the subcommand, because etcdctl would use the default cluster", async () => {
  inEmptyFolder();
  expect(await cli("etcdctl", "endpoint", "health", "--cluster", "staging.yaml")).toMatchObject({
    code: EXIT.usage,
    stderr: `error: --cluster staging.yaml must precede the subcommand
  run \`cdktf-etcd etcdctl --cluster staging.yaml endpoint health\`
`,
  });
});

test("etcdctl del --all-keys: deletes all keys", async () => {
  expect(
    (await project.run(["etcdctl", "put", ...etcd.cliOptions, ...ROOT, "--", "-w", "-1"], { env })).output,
  ).toBe("OK\n");
  const deleted = await etcdctl("del", "", "--prefix", "--all-keys", ...ROOT);
  expect(deleted).toMatchObject({ code: 0, stdout: expect.stringMatching(/^[1-9]\d*\n$/) as string });
  expect((await etcdctl("get", "", "--prefix", ...ROOT)).output).toBe("");
});

test("etcdctl: names the user without permission, and the command that lists the permissions", async () => {
  const user = ["--user", "app:word"];
  const denied = await etcdctl("get", "/other", ...user);
  expect(denied.code).toBe(1);
  const [, command = ""] =
    /etcdserver: permission denied\npermission denied for user app\n {2}.*; to list .*: cdktf-etcd (.*)\n$/.exec(
      denied.stderr,
    ) ?? [];
  const list = await project.run(command.split(" "), { env: { ...env, ETCDCTL_PASSWORD: "word" } });
  expect(list.stdout).toContain("[/app/, /app0) (prefix /app/)");
  // Other programs can report a missing permission, too.
  const unreadable = await etcdctl("snapshot", "save", "/sys/x", ...ROOT);
  expect(unreadable.stderr).toContain("permission denied");
  expect(unreadable.stderr).not.toContain("for user");
});

test("etcdctl: accepts -w=json", async () => {
  expect(JSON.parse((await etcdctl("member", "list", "-w=json", ...ROOT)).stdout)).toHaveProperty("members");
});

test("etcdctl snapshot save: fails if the endpoint does not respond, instead of waiting forever", async () => {
  const save = ["etcdctl", "snapshot", "save", "never.db", "--endpoints", "http://127.0.0.1:1"];
  const { code, stderr } = await project.run(save, { env });
  expect(code).toBe(EXIT.external);
  expect(stderr).toContain("error: no member responds: http://127.0.0.1:1: connection refused");
});

test("etcdutl: shows a snapshot", async () => {
  expect(await etcdctl("snapshot", "save", "backup.db", ...ROOT)).toMatchObject({ code: 0 });
  const status = ["snapshot", "status", "backup.db"];
  expect((await project.run(["etcdutl", ...status, "-w", "json"], { env })).stdout).toContain('"totalKey"');
  const old = await project.run(["etcdctl", ...status], { env });
  expect(old).toMatchObject({ code: EXIT.usage });
  expect(old.stderr).toContain("run `cdktf-etcd etcdutl snapshot status FILE`");
});
