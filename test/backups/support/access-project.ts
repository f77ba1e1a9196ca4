import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { BackupProject, LONG_TIMEOUT } from "../../support/backup-project";
import { endGroup, type CliResult, type RunningCli } from "../../support/captured-program";
import { CLI, type ProjectOptions } from "../../support/cli";
import { LONG_MS, WAIT } from "../../support/timeouts";

const WORKING_TREE = join(__dirname, "../../..");
const INTERRUPTED_CLI = ["bin/run.js", "test/support/interrupted-cli.ts"];

/** The output after which a restore has stopped a member. */
export const STOPPED = "process \\d+ stopped";
/** The output after which a member has the restored data. */
export const SWITCHED = "started as process";

/** A running cluster with the key /app/a, the user `old`, and a backup. Then `new` has replaced that user. */
export async function withChangedUsers(options: ProjectOptions = { members: 1 }) {
  const project = await BackupProject.create(options);
  await project.run("up");
  await project.etcdctl("put /app/a 1");
  await project.etcdctl("user add old --no-password");
  const backup = await project.take();
  for (const line of ["del /app/a", "user delete old", "user add new --no-password"])
    await project.etcdctl(line);
  return { project, backup };
}

/** The users that cdktf-etcd has not created. */
export async function usersOf(project: BackupProject): Promise<string[]> {
  const names = (await project.etcdctl("user list")).trim().split("\n");
  return names.filter((name) => name !== "root" && name !== "operator");
}

export const isEnabled = async (project: BackupProject): Promise<boolean> =>
  (await project.etcdctl("auth status")).includes("Status: true");

/** Checks that the key of {@link withChangedUsers} is back, and that the cluster has exactly these users. */
export async function expectRestoredWith(project: BackupProject, users: readonly string[]): Promise<void> {
  expect(await usersOf(project)).toEqual(users);
  expect(await project.keys()).toEqual(["/app/a"]);
}

/** Stops members cleanly, so that their databases have all that they have applied. */
export async function stopMembers({ cli }: BackupProject, ...names: readonly string[]): Promise<void> {
  for (const name of names) {
    await cli.signal(name, "SIGTERM");
    await expect.poll(() => cli.pids(), WAIT).not.toHaveProperty(name);
  }
}

/** Kills members, and deletes their data. */
export async function loseMembers({ cli }: BackupProject, ...names: readonly string[]): Promise<void> {
  for (const name of names) {
    await cli.signal(name, "SIGKILL");
    rmSync(cli.memberFolder(name).dataDir, { recursive: true });
  }
}

export const recordFile = ({ cli }: BackupProject): string => join(cli.stateDir, "restore.json");

export function editRecord(project: BackupProject, changes: object): void {
  const file = recordFile(project);
  writeFileSync(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, "utf8")) as object), ...changes }));
}

/** Calls `restore()` in restore-program.ts. */
export function startRestoreProgram(
  { cli, temporaryFolder }: BackupProject,
  options: object,
  answerMs = 0,
): RunningCli {
  const program = [process.execPath, CLI[0], join(__dirname, "restore-program.ts")];
  return cli.startProgram([...program, JSON.stringify(options), String(answerMs)], {
    env: { TMPDIR: temporaryFolder },
    timeoutMs: LONG_MS,
  });
}

function startUntil(
  { cli, temporaryFolder }: BackupProject,
  signal: string,
  moment: string,
  options: string,
  checkout = WORKING_TREE,
) {
  const program = [process.execPath, ...INTERRUPTED_CLI.map((file) => join(checkout, file))];
  const args = `restore --yes ${LONG_TIMEOUT} ${options}`.trim().split(" ");
  return cli.startProgram([...program, signal, moment, ...args], {
    env: { TMPDIR: temporaryFolder },
    timeoutMs: LONG_MS,
  });
}

/**
 * Kills a restore when its output matches `moment`.
 *
 * @param checkout the folder of the commit that runs it. @default - the working tree
 * @returns that output
 */
export async function killRestore(
  project: BackupProject,
  moment: string,
  options = "",
  checkout?: string,
): Promise<string> {
  const { output } = await startUntil(project, "SIGKILL", moment, options, checkout).result;
  expect(output).toContain("sending SIGKILL");
  return output;
}

/** Suspends a restore during `action` when its output matches `moment`. */
export async function holdRestore(
  project: BackupProject,
  { moment, options = "" }: { moment: string; options?: string },
  action: () => Promise<unknown>,
): Promise<CliResult> {
  const running = startUntil(project, "SIGSTOP", moment, options);
  onTestFinished(() => endGroup(running.child, "SIGKILL"));
  await expect.poll(() => running.output(), WAIT).toContain("sending SIGSTOP");
  await action();
  endGroup(running.child, "SIGCONT");
  return running.result;
}
