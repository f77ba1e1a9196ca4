/** `up` and `roll` after a member's old data has returned. Each test continues where the previous one ended. */
import { cpSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { CliProject } from "../../support/cli";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { SLOW_MS } from "../../support/timeouts";
import { expectKept, putKept } from "./support/kept-key";

const MEMBER = "etcd-2";

let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept();
  await project.succeeds("up");
  await putKept(project);
}, SLOW_MS);
afterAll(() => project.dispose(), SLOW_MS);

const dataDir = (): string => project.memberFolder(MEMBER).dataDir;
const oldDisk = (): string => join(project.folder, "old-disk");

/** Kills the member, and waits until the others have a leader. */
async function kill(): Promise<void> {
  await project.signal(MEMBER, "SIGKILL");
  await vi.waitFor(() => putKept(project), SLOW_MS);
}

async function keepDisk(): Promise<void> {
  await kill();
  rmSync(oldDisk(), { recursive: true, force: true });
  cpSync(dataDir(), oldDisk(), { recursive: true });
}

function returnDisk(): void {
  rmSync(dataDir(), { recursive: true });
  cpSync(oldDisk(), dataDir(), { recursive: true });
}

/** Returns the start of the first log file, which has the IDs of the member and the cluster. */
function logHeaderIn(folder: string): Buffer {
  const log = join(folder, "member", "wal");
  return readFileSync(
    join(
      log,
      readdirSync(log).find((name) => name.endsWith(".wal"))!,
    ),
  ).subarray(0, 64);
}

/** Checks that a command names the member and keeps its data, and returns the shell command that it advises. */
async function expectNamed(...words: string[]): Promise<string> {
  const { code, output, stderr } = await project.run(words);
  expect(code, output).toBe(4);
  expect(stderr).toMatch(/etcd-2 has the data of member [0-9a-f]+, which is not in the member list/);
  expect(logHeaderIn(dataDir())).toEqual(logHeaderIn(oldDisk()));
  return /`([^`]*mv [^`]*)`/.exec(stderr)![1]!;
}

async function expectLeftAlone(): Promise<string> {
  const before = project.pids();
  await expectNamed("up", "--dry-run");
  await expectNamed("roll", MEMBER);
  const advice = await expectNamed("up");
  expect(project.pids()).toEqual(before);
  return advice;
}

async function follow(advice: string): Promise<void> {
  const before = readdirSync(dirname(dataDir()));
  const { code, output } = await project.shell(advice);
  expect(code, output).toBe(0);
  const moved = readdirSync(dirname(dataDir())).find((name) => !before.includes(name))!;

  await project.succeeds("up");

  await expectKept(project, MEMBER);
  expect(logHeaderIn(join(dirname(dataDir()), moved))).toEqual(logHeaderIn(oldDisk()));
}

async function upAfterAllStopped(): Promise<string> {
  await project.succeeds("down");
  returnDisk();
  const advice = await expectNamed("up");
  for (const member of ["etcd-0", "etcd-1"]) await expectKept(project, member);
  return advice;
}

describe("a local cluster", { timeout: SLOW_MS }, () => {
  stopAfterFailure();

  test("up, roll: name a member that has a removed member's data, and their advice repairs it", async () => {
    await keepDisk();
    rmSync(dataDir(), { recursive: true });
    await project.succeeds("up");
    await kill();
    returnDisk();

    await follow(await expectLeftAlone());
  });

  test("up: starts the others if all are stopped, and then names that member", async () => {
    await follow(await upAfterAllStopped());
  });

  test("up, roll: name a member that has data from before a restore, and their advice repairs it", async () => {
    const [, backup = ""] = /saved (\S+)/.exec(await project.succeeds("backup", "take"))!;
    await keepDisk();
    await project.succeeds("restore", "--from", backup, "--yes");
    await kill();
    returnDisk();

    await follow(await expectLeftAlone());
  });

  test("up, roll: leave that member running if it was started with the others", async () => {
    await upAfterAllStopped();
    expect(project.pids()).toHaveProperty([MEMBER]);

    await follow(await expectLeftAlone());
  });
});
