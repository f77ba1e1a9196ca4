/**
 * `up` and `verify` when members cannot start, or run with other settings. Each test continues where the previous one
 * ended.
 */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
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

/** Kills a member and overwrites its write-ahead log. */
async function damage(member: string): Promise<void> {
  await project.signal(member, "SIGKILL");
  damageLog(member);
}

function damageLog(member: string, letter = "x"): void {
  const log = join(project.memberFolder(member).dataDir, "member", "wal");
  for (const name of readdirSync(log)) writeFileSync(join(log, name), letter.repeat(4096));
}

describe("a local cluster", { timeout: SLOW_MS }, () => {
  stopAfterFailure();

  test("up: replaces a member with damaged data, and keeps the old data", async () => {
    await damage("etcd-2");
    const stdout = await up();
    expect(stdout).toMatch(/member "etcd-2": etcd exited with code 2\n/);
    const [, old = ""] = /etcd-2: moved its data to (\S+)/.exec(stdout) ?? [];
    expect(readdirSync(join(project.folder, old, "member"))).toContain("wal");
    await expectKept(project, "etcd-2");
  });

  test("up: stops at the first member that cannot start with a changed setting", async () => {
    await project.define({ etcd: { settings: { authToken: "jwt,pub-key=/missing.pub,sign-method=RS256" } } });
    const { code, stderr } = await run("up");
    expect(code).toBe(4);
    expect(stderr).toContain("open /missing.pub: no such file or directory\n");
    expect(Object.keys(project.pids())).toHaveLength(2);
    const stopped = ["etcd-0", "etcd-1", "etcd-2"].find((name) => !(name in project.pids()));
    expect(stderr).toContain(`${stopped} stays stopped\n`);
    expect((await project.etcdctl(["put", "/during", "yes"])).output).toContain("OK");
    await project.define();
    await up();
  });

  test("up: names the members with data when it advises a restore, and does not offer to delete it", async () => {
    await project.succeeds("down");
    // Equal logs would count as copies of each other.
    damageLog("etcd-1", "x");
    damageLog("etcd-2", "y");
    const { code, stderr } = await run("up");
    expect(code, stderr).toBe(4);
    expect(stderr).toContain("if the cause is not damaged data, fix it");
    expect(stderr).toMatch(/etcd-0, etcd-1 and etcd-2 may still have data[^]*restore --from/);
    expect(stderr).not.toContain("--delete-data");
  });

  test("up: offers no restore if the members of a new cluster do not start, even the second time", async () => {
    await project.succeeds("down", "--delete-data", "--delete-backups");
    await project.define({ etcd: { settings: { authToken: "jwt,pub-key=/missing.pub,sign-method=RS256" } } });
    for (const attempt of ["first", "second"]) {
      const { code, stderr } = await run("up");
      expect(code, stderr).toBe(4);
      expect(stderr, attempt).toContain("correct this setting in the definition");
      expect(stderr, attempt).not.toMatch(/restore|--delete-data/);
    }
  });
});
