/**
 * `up` and `verify` when members cannot start, or run with other settings. Each test continues where the previous one
 * ended.
 */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { CliProject, type CliResult } from "../../support/cli";
import { stopAfterFailure } from "../../support/stop-after-failure";

const STEP_MS = 240_000;

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept();
  await up();
  await put("/kept", "yes");
}, STEP_MS);
afterAll(() => project.dispose(), STEP_MS);

const run = (...words: string[]): Promise<CliResult> => project.run(words);

const up = (): Promise<CliResult> => succeeds("up");

async function succeeds(command: string): Promise<CliResult> {
  const result = await run(command);
  expect(result.code, result.output).toBe(0);
  return result;
}

async function put(key: string, value: string): Promise<void> {
  expect((await project.etcdctl(["put", key, value])).output).toContain("OK");
}

/** Reads the key from this member's own data. */
async function expectKept(member: string): Promise<void> {
  const endpoint = project.running()[member]!.clientUrl;
  const { stdout } = await project.etcdctl([
    ...["get", "/kept", "--print-value-only", "--consistency=s"],
    `--endpoints=${endpoint}`,
  ]);
  expect(stdout, "lost write").toBe("yes\n");
}

/** Kills a member and overwrites its write-ahead log. */
async function damage(member: string): Promise<void> {
  await project.signal(member, "SIGKILL");
  const log = join(project.memberFolder(member).dataDir, "member", "wal");
  for (const name of readdirSync(log)) writeFileSync(join(log, name), "x".repeat(4096));
}

describe("a local cluster", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  test("up: lets a member without data join the cluster again", async () => {
    const { "etcd-1": _, ...others } = project.pids();
    await project.signal("etcd-1", "SIGKILL");
    rmSync(project.memberFolder("etcd-1").dataDir, { recursive: true });
    const { stdout } = await up();
    expect(stdout).toContain("etcd-1: replace, has lost its data\n");
    expect(project.pids()).toMatchObject(others);
    await expectKept("etcd-1");
    expect((await up()).stdout).toContain("no changes\n");
  });

  test("up: replaces a member with damaged data, and keeps the old data", async () => {
    await damage("etcd-2");
    const { stdout } = await up();
    expect(stdout).toMatch(/member "etcd-2": etcd exited (with code 2|after its start)\n/);
    const [, old = ""] = /etcd-2: moved its data to (\S+)/.exec(stdout) ?? [];
    expect(readdirSync(join(project.folder, old, "member"))).toContain("wal");
    await expectKept("etcd-2");
  });

  test("up: does not start a member with a copy of another member's data", async () => {
    await project.signal("etcd-2", "SIGKILL");
    const [original, copy] = ["etcd-1", "etcd-2"].map((name) => project.memberFolder(name).dataDir) as [
      string,
      string,
    ];
    rmSync(copy, { recursive: true });
    cpSync(original, copy, { recursive: true });
    const { code, stderr } = await run("up");
    expect(code).toBe(4);
    expect(stderr).toContain("etcd-1 and etcd-2 have the same data: one is a copy of the other");
    const [, command = ""] = /^\s*(mv \S+ \S+)$/m.exec(stderr) ?? [];
    expect((await project.shell(command)).code).toBe(0);
    await up();
    await expectKept("etcd-2");
  });

  test("up: stops at the first member that cannot start with a changed setting", async () => {
    await project.define({ etcd: { settings: { authToken: "jwt,pub-key=/missing.pub,sign-method=RS256" } } });
    const { code, stderr } = await run("up");
    expect(code).toBe(4);
    expect(stderr).toContain("open /missing.pub: no such file or directory\n");
    expect(Object.keys(project.pids())).toHaveLength(2);
    await put("/during", "yes");
    await project.define();
    await up();
  });

  test("roll: restarts a frozen member", async () => {
    const before = project.pids();
    await project.signal("etcd-1", "SIGSTOP");
    const { code, output } = await run("roll", "etcd-1");
    expect(code, output).toBe(0);
    expect(output).toContain("etcd-1: restart, as requested");
    expect(project.pids()).toMatchObject({ "etcd-0": before["etcd-0"], "etcd-2": before["etcd-2"] });
    expect((await run("roll", "etcd-7")).stderr).toContain("no such member: etcd-7");
  });

  test("up: rejects other peer ports while the members are stopped", async () => {
    await succeeds("down");
    await project.define({ local: { peerPort: project.firstPort + 3 } });
    const { code, stderr } = await run("up");
    expect(code, stderr).toBe(2);
    expect(stderr).toContain("peer ports can only be changed while the cluster is running");
    await project.define();
    await up();
    await expectKept("etcd-0");
  });

  test("up: does not start a member on the ports of a different one", async () => {
    await project.signal("etcd-0", "SIGKILL");
    // It may have been the leader.
    await vi.waitFor(() => put("/kept", "yes"), STEP_MS);
    const { clientUrl, peerUrl } = project.running()["etcd-1"]!;
    const [clientPort, peerPort] = [clientUrl, peerUrl].map((url) => Number(new URL(url).port));
    await project.define({ local: { clientPort, peerPort } });
    expect((await run("up")).stderr).toContain("a different member still has its new ports");
    await project.define();
    await up();
    await expectKept("etcd-0");
  });

  test("up: takes a backup and replaces all members if their files were deleted", async () => {
    rmSync(project.stateDir, { recursive: true });
    expect((await run("up", "--dry-run")).stdout).toContain("etcd-1: replace, has lost its data");
    const { stdout } = await up();
    const [, backup = ""] = /^saved (\S+)/m.exec(stdout) ?? [];
    const { code, output } = await run("backup", "drill", backup);
    expect(code, output).toBe(0);
    for (const member of ["etcd-0", "etcd-1", "etcd-2"]) await expectKept(member);
  });

  test("verify: names the settings that were changed after the deploy", async () => {
    await project.define({ etcd: { settings: { snapshotCount: 5000, logLevel: "warn" } } });
    const changes = async (): Promise<string> => (await run("verify", "--checks", "definition")).stdout;
    const before = (await changes()).replaceAll(/\s+/g, " ");
    expect(before).toContain("etcd.settings.snapshotCount changed from unset to 5000");
    expect(before).toContain("etcd.settings.logLevel changed from info to warn");
    await up();
    expect(await changes()).not.toContain("changed");
  });

  test("up: warns that clients need new certificates if the CAs are missing, and removes no member meanwhile", async () => {
    rmSync(join(project.folder, "pki"), { recursive: true });
    await project.define({ members: 1 });
    const { output } = await run("up");
    expect(output).toContain("warning: cluster e2e gets new CAs");
    expect(output).toMatch(/put etcd-[12] back in the definition/);
    await project.define();
    await up();
    await expectKept("etcd-0");
    // The colon excludes the count of warnings in the report, e.g. for a slow disk.
    expect((await up()).output).not.toContain("warning:");
  });

  test("verify: prints commands that free the space of a full database", async () => {
    await project.define({ etcd: { settings: { quotaBackendBytes: "16MiB" } } });
    await up();
    await project.write("value", "x".repeat(1_400_000));
    const filled = await project.shell("while $CLI etcdctl put /large <value; do :; done");
    expect(filled.stderr).toContain("database space exceeded");
    await project.define({ etcd: { settings: { quotaBackendBytes: "8MiB" } } });
    expect((await run("up")).stderr).toContain("the database of etcd-0 is larger");
    const verified = (await run("verify")).stdout.replaceAll(/\s+/g, " ");
    const commands = /Run `(etcdctl compact .*?)`, then `(cdktf-etcd defrag)`, then `(.*?)`/.exec(verified);
    expect(commands, verified).toBeTruthy();
    for (const command of commands!.slice(1)) {
      const { code, output } = await run(...command.replace("cdktf-etcd ", "").split(" "));
      expect(code, output).toBe(0);
    }
    await succeeds("verify");
  });

  test("up: does not start an empty cluster if a quorum has lost its data", async () => {
    const before = project.pids();
    for (const member of ["etcd-0", "etcd-1"]) {
      await project.signal(member, "SIGKILL");
      rmSync(project.memberFolder(member).dataDir, { recursive: true });
    }
    const { code, stderr } = await run("up");
    expect(code).toBe(4);
    expect(stderr).toContain("the data of etcd-0 and etcd-1 is missing or not reachable");
    expect(stderr).toContain(".cdktf-etcd/e2e/members/etcd-0/data");
    expect(project.pids()).toEqual({ "etcd-2": before["etcd-2"] });
  });
});

test("up: removes stopped members after the project was moved", { timeout: STEP_MS }, async () => {
  const moved = await CliProject.create();
  for (const command of ["up", "down"]) expect((await moved.run([command])).code).toBe(0);
  const { envFile } = moved.memberFolder("etcd-1");
  writeFileSync(envFile, readFileSync(envFile, "utf8").replaceAll(moved.folder, "/old/project"));
  await moved.define({ members: 1 });

  const { code, output } = await moved.run(["up"]);

  expect(code, output).toBe(0);
  expect(output).toContain("etcd-1: removed from the member list");
});
