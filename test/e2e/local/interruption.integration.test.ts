import { existsSync, readdirSync, readlinkSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test, vi } from "vitest";
import { CliProject, STACK } from "../../support/cli";
import { SLOW_MS } from "../../support/timeouts";

const MEMBERS = ["etcd-0", "etcd-1", "etcd-2"];

test(
  "npm run local: ends cleanly after Ctrl-C, which npm repeats, and the next run completes the deploy",
  async () => {
    const project = await CliProject.create();
    for (const name of ["bin", "package.json"]) symlinkSync(resolve(name), join(project.folder, name));
    const up = project.startProgram([
      "npm",
      "--no-update-notifier",
      "run",
      "local",
      "--",
      "--cluster",
      "cluster.yaml",
    ]);
    const isStarting = (name: string): boolean => existsSync(project.memberFolder(name).recordFile);
    await vi.waitUntil(() => MEMBERS.some(isStarting) || up.child.exitCode !== null, {
      timeout: SLOW_MS,
      interval: 5,
    });
    expect(up.child.exitCode, up.output()).toBeNull();
    // Like a terminal, signals the whole process group.
    process.kill(-up.child.pid!, "SIGINT");
    const { code, stderr, output } = await up.result;
    expect(code, output).toBe(130);
    expect(stderr).toMatch(/interrupted[^]*\nto continue, run the same command again\n$/);
    expect(output).not.toMatch(STACK);
    const begun = project.pids();

    const next = await project.run(["up"]);
    expect(next.code, next.output).toBe(0);
    expect(next.stdout).toContain("cluster e2e on this machine is healthy");
    expect(Object.keys(project.pids())).toEqual(MEMBERS);
    // Members that were started before the interruption were kept or replaced.
    const kept = Object.values(project.pids());
    for (const pid of Object.values(begun))
      if (!kept.includes(pid)) expect(etcdsIn(project)).not.toContain(pid);
    expect(etcdsIn(project)).toHaveLength(3);

    const down = await project.run(["down"]);
    expect(down.code, down.output).toBe(0);
    expect(etcdsIn(project)).toEqual([]);
  },
  SLOW_MS,
);

test(
  "up: can run twice at the same time without damage",
  async () => {
    const project = await CliProject.create({ members: 1 });
    const both = await Promise.all([project.run(["up"]), project.run(["up"])]);
    const outputs = both.map(({ output }) => output).join("\n---\n");
    expect(
      both.map(({ code }) => code),
      outputs,
    ).toContain(0);
    for (const { code, output } of both) {
      expect([0, 4], outputs).toContain(code);
      expect(output).not.toMatch(STACK);
    }

    const after = await project.run(["up"]);
    expect(after.code, after.output).toBe(0);
    expect(after.stdout).toContain("cluster e2e on this machine is healthy");
    expect(etcdsIn(project)).toEqual([project.pid("etcd-0")]);
  },
  SLOW_MS,
);

/** PIDs of all processes whose working directory is a member's folder. */
function etcdsIn(project: CliProject): number[] {
  const folders = MEMBERS.map((name) => project.memberFolder(name).path);
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => folders.includes(workingFolderOf(pid)));
}

function workingFolderOf(pid: number): string {
  try {
    return readlinkSync(`/proc/${pid}/cwd`);
  } catch {
    return "";
  }
}
