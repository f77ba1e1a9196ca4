import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { BackupProject, LONG_TIMEOUT } from "../../support/backup-project";
import { endGroup, type CliResult } from "../../support/captured-program";
import { CLI, type ProjectOptions } from "../../support/cli";
import { LONG_MS, WAIT } from "../../support/timeouts";

const INTERRUPTED_CLI = [process.execPath, CLI[0], join(__dirname, "../../support/interrupted-cli.ts")];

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

function startUntil(
  { cli, temporaryFolder }: BackupProject,
  signal: string,
  moment: string,
  options: string,
) {
  const args = `restore --yes ${LONG_TIMEOUT} ${options}`.trim().split(" ");
  return cli.startProgram([...INTERRUPTED_CLI, signal, moment, ...args], {
    env: { TMPDIR: temporaryFolder },
    timeoutMs: LONG_MS,
  });
}

/** Kills a restore when its output matches `moment`. @returns that output */
export async function killRestore(project: BackupProject, moment: string, options = ""): Promise<string> {
  const { output } = await startUntil(project, "SIGKILL", moment, options).result;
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
