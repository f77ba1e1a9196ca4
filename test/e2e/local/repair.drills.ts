/** `up` and `verify` in rare states of a local cluster. Each test continues where the previous one ended. */
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { CliProject, type CliResult } from "../../support/cli";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { SLOW_MS } from "../../support/timeouts";
import { expectKept, putKept } from "./support/kept-key";

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept();
  await up();
  await putKept(project);
}, SLOW_MS);
afterAll(() => project.dispose(), SLOW_MS);

const run = (...words: string[]): Promise<CliResult> => project.run(words);

const up = (): Promise<string> => project.succeeds("up");

describe("a local cluster", { timeout: SLOW_MS }, () => {
  stopAfterFailure();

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
    await expectKept(project, "etcd-2");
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
    await project.succeeds("down");
    await project.define({ local: { peerPort: project.firstPort + 3 } });
    const { code, stderr } = await run("up");
    expect(code, stderr).toBe(2);
    expect(stderr).toMatch(/peer port of the member at .* cannot be changed/);
    await project.define();
    await up();
    await expectKept(project, "etcd-0");
  });

  test("up: does not start a member on the ports of a different one", async () => {
    await project.signal("etcd-0", "SIGKILL");
    // It may have been the leader.
    await vi.waitFor(() => putKept(project), SLOW_MS);
    const clientPort = project.firstPort + 2;
    await project.define({ local: { clientPort } });
    expect((await run("up")).stderr).toContain(`etcd-0: port ${clientPort} is in use`);
    await project.define();
    await up();
    await expectKept(project, "etcd-0");
  });

  test("up: takes a backup and replaces all members if their files were deleted", async () => {
    // Without the folder of its log, etcd would exit within 30 s.
    expect((await project.shell("rm .cdktf-etcd/e2e/members/*/data/member/wal/*.wal")).code).toBe(0);
    expect((await run("up", "--dry-run")).stdout).toContain("etcd-1: replace, has lost its data");
    const stdout = await up();
    const [, backup = ""] = /^saved (\S+)/m.exec(stdout) ?? [];
    const { code, output } = await run("backup", "drill", backup);
    expect(code, output).toBe(0);
    for (const member of ["etcd-0", "etcd-1", "etcd-2"]) await expectKept(project, member);
  });

  test("up: warns that clients need new certificates if the CAs are missing, and removes no member meanwhile", async () => {
    rmSync(join(project.folder, "pki"), { recursive: true });
    await project.define({ members: 1 });
    const { output } = await run("up");
    expect(output).toContain("warning: cluster e2e gets new CAs");
    expect(output).toMatch(/put etcd-[12] back in the definition/);
    await project.define();
    await up();
    await expectKept(project, "etcd-0");
    // The colon excludes the count of warnings in the report, e.g. for a slow disk.
    expect(await up()).not.toContain("warning:");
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
    const commands = /Run `(cdktf-etcd etcdctl compact .*?)`, then `(cdktf-etcd defrag)`, then `(.*?)`/.exec(
      verified,
    );
    expect(commands, verified).toBeTruthy();
    for (const command of commands!.slice(1)) {
      const { code, output } = await run(...command.replace("cdktf-etcd ", "").split(" "));
      expect(code, output).toBe(0);
    }
    await project.succeeds("verify");
  });

  test("up: refuses other peer ports, and its advice changes them", async () => {
    await project.succeeds("etcdctl", "put", "/before", "yes");
    const [before, port] = [project.pids(), project.firstPort];
    const edit = { local: { clientPort: port + 1, peerPort: port } };
    await project.define(edit);
    const { code, stderr } = await run("up");
    expect(code, stderr).toBe(2);
    expect(stderr).toMatch(
      /cannot be changed\n +undo the edit\n.*backup take.*repeat the edit.*restore --from NAME/,
    );
    expect(project.pids()).toEqual(before);

    await project.define();
    const [, name = ""] = /saved (\S+)/.exec(await project.succeeds("backup", "take"))!;
    await project.define(edit);
    await project.succeeds("restore", "--from", name, "--yes");
    expect(project.running()["etcd-0"]?.peerUrl).toBe(`https://127.0.0.1:${port}`);
    expect(await project.succeeds("etcdctl", "get", "/before"), "lost write").toContain("yes");
  });
});

test("up: removes stopped members after the project was moved", { timeout: SLOW_MS }, async () => {
  const moved = await CliProject.create();
  for (const command of ["up", "down"]) expect((await moved.run([command])).code).toBe(0);
  const { envFile } = moved.memberFolder("etcd-1");
  writeFileSync(envFile, readFileSync(envFile, "utf8").replaceAll(moved.folder, "/old/project"));
  await moved.define({ members: 1 });

  const { code, output } = await moved.run(["up"]);

  expect(code, output).toBe(0);
  expect(output).toContain("etcd-1: removed from the member list");
});

test("up: does not warn about old CAs when it refuses to turn on TLS", { timeout: SLOW_MS }, async () => {
  const plain = await CliProject.create({ members: 1, tls: false });
  await plain.succeeds("up");
  await plain.define({ members: 1 });

  const { output } = await plain.run(["up"]);

  expect(output).toContain("created without TLS");
  expect(output).not.toContain("gets new CAs");
});
