/** Checks rendered files with cloud-init, systemd, shells and Python. */
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { renderBackupFiles } from "../../lib/rendering/backup-files";
import { dataPaths, MACHINE } from "../../lib/rendering/machine-layout";
import { quoteValue } from "../../lib/rendering/quoting";
import { renderTemplate } from "../../lib/rendering/template";
import { renderMemberFiles, renderUserData } from "../../lib/rendering/member-files";
import { debianTool } from "../support/debian-tools";
import { aws, REGION, TLS } from "../support/definitions";
import { ruff } from "../support/ruff";
import { temporaryFolder } from "../support/temporary-folder";
import { SLOW_MS } from "../support/timeouts";
import { NASTY_VALUES } from "./support/nasty-values";

/** The first run on a machine downloads the packages. */
const FIRST_RUN = { timeout: SLOW_MS };

const cloudInit = {
  write_files: [{ path: "/opt/agent.conf", content: " indented", permissions: "0600" }],
  packages: ["htop"],
  runcmd: ["true"],
};
const cluster = aws({ tls: TLS, aws: { region: REGION, cloudInit } });
const files = [
  ...renderMemberFiles(cluster, cluster.members[0]!),
  { ...renderBackupFiles(cluster.etcd.backup!)[0]!, path: "etcd-backup-to-folder" },
];

let folder: string;
beforeAll(async () => {
  folder = temporaryFolder("rendered");
  for (const { path, content } of files) await writeFile(join(folder, basename(path)), content);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

const pathsOf = (isWanted: (file: (typeof files)[number]) => boolean) =>
  files.filter(isWanted).map(({ path }) => join(folder, basename(path)));

async function run(tool: Parameters<typeof debianTool>[0], args: readonly string[]) {
  const { command, env } = await debianTool(tool);
  const [program, ...prefix] = command;
  return runProgram(program, [...prefix, ...args], { env });
}

test("user data: is valid for cloud-init", FIRST_RUN, async () => {
  const file = join(folder, "user-data.yaml");
  await writeFile(file, renderUserData(cluster, cluster.members[0]!));
  const { failure, stdout, stderr } = await run("cloud-init", ["schema", "--config-file", file]);
  expect(failure, `${stdout}${stderr}`).toBeUndefined();
});

test("scripts: have no shellcheck warnings", FIRST_RUN, async () => {
  const scripts = pathsOf(({ path, content }) => content.startsWith("#!/bin/sh\n") || path.endsWith(".sh"));
  expect(scripts).toHaveLength(7);
  const { failure, stdout } = await run("shellcheck", ["--shell=sh", "--norc", ...scripts]);
  expect(failure, stdout).toBeUndefined();
  for (const script of scripts) expect(await readFile(script, "utf8")).not.toContain("shellcheck");
});

test(
  "etcd-backup-copy: has no shellcheck warnings, and a valid unit with a tight sandbox",
  FIRST_RUN,
  async () => {
    const store = { ...cluster.etcd.backup!, copyCommand: "true" };
    const [script, unit] = ["etcd-backup-copy", "etcd-backup-copy.service"].map((name) => join(folder, name));
    for (const { path, content } of renderBackupFiles(store).slice(-2))
      await writeFile(join(folder, basename(path)), content);
    const checked = await run("shellcheck", ["--norc", script!]);
    expect(checked.failure, checked.stdout).toBeUndefined();
    const exposure = await run("systemd-analyze", ["security", "--offline=true", "--threshold=25", unit!]);
    expect(exposure.failure, exposure.stdout).toBeUndefined();
    expect(exposure.stderr).not.toContain("etcd-backup-copy");
  },
);

test("scripts of the ssh target: have no unexplained shellcheck warnings", FIRST_RUN, async () => {
  const { mountPoint } = MACHINE;
  const values = {
    ...dataPaths(mountPoint),
    packageFolder: mountPoint,
    holdSeconds: 1,
    lockedExitCode: 75,
    openConfigError: "'open folder'",
    tag: "tag",
  };
  const [functions, checkData] = [join(folder, "ssh-functions"), join(folder, "etcd-check-data")];
  await writeFile(
    functions,
    renderTemplate("scripts/ssh-machine.bash", values) + renderTemplate("scripts/ssh-backups.bash", values),
  );
  await writeFile(checkData, renderTemplate("scripts/etcd-check-data.sh", values));

  const checked = await run("shellcheck", ["--norc", checkData]);
  expect(checked.failure, checked.stdout).toBeUndefined();

  const { stdout } = await run("shellcheck", ["--norc", "--shell=bash", "--format=json", functions]);
  const lines = (await readFile(functions, "utf8")).split("\n");
  const findings = JSON.parse(stdout) as { code: number; line: number }[];
  expect(findings.map(({ code, line }) => `SC${code} ${lines[line - 1]?.trim()}`)).toEqual([
    // The trap needs the present value of $!.
    'SC2064 trap "kill -- -$! 2>/dev/null; wait" EXIT',
    // cp reads the pipe through /dev/fd/0.
    'SC2216 cat | cp -T --remove-destination /dev/fd/0 "$part"',
  ]);
});

test("examples/team: has no shellcheck warnings", FIRST_RUN, async () => {
  const scripts = ["pki.sh", "maintain.sh"].map((name) => join(__dirname, "../../examples/team", name));
  const { failure, stdout } = await run("shellcheck", ["--norc", ...scripts]);
  expect(failure, stdout).toBeUndefined();
});

const pythonPrograms = () => pathsOf(({ content }) => content.startsWith("#!/usr/bin/python3\n"));

test.for(["check", "format --diff"])("programs: pass ruff %s", FIRST_RUN, async (command) => {
  const options = ["--no-cache", "--config", join(__dirname, "../../.config/ruff.toml")];
  const args = [...command.split(" "), ...options, ...pythonPrograms()];
  const { failure, stdout } = await runProgram(await ruff(), args);
  expect(failure, stdout).toBeUndefined();
});

test("programs: are valid for Python 3.9", async () => {
  const programs = pythonPrograms();
  expect(programs).toHaveLength(4);
  const check =
    "import ast, sys\nfor name in sys.argv[1:]: ast.parse(open(name).read(), feature_version=(3, 9))";
  const { failure, stderr } = await runProgram("python3", ["-c", check, ...programs]);
  expect(failure, stderr).toBeUndefined();
});

test("units: are valid for systemd, and etcd and its backups have tight sandboxes", FIRST_RUN, async () => {
  const units = pathsOf(({ path }) => path.startsWith("/etc/systemd/system/"));
  expect(units).toHaveLength(10);
  const { stdout, stderr } = await run("systemd-analyze", ["verify", ...units]);
  const missing = `${stdout}\n${stderr}`
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => /Command (\S+) is not executable: No such file/.exec(line)?.[1] ?? line);
  // Programs that only exist on members' machines.
  expect(missing.toSorted()).toEqual([
    "/usr/local/bin/etcd",
    "/usr/local/sbin/etcd-additions",
    "/usr/local/sbin/etcd-backup",
    "/usr/local/sbin/etcd-data-volume",
    "/usr/local/sbin/etcd-join",
    "/usr/local/sbin/etcd-restore",
    "/usr/local/sbin/etcd-setup",
    "/usr/local/sbin/etcd-sync",
  ]);
  // 1.1 with systemd 252 and 257. What is left is the network, AF_UNIX for sd_notify, and no chroot. Ordinary services:
  // above 9.
  const security = ["security", "--offline=true", "--threshold=12", join(folder, "etcd.service")];
  const exposure = await run("systemd-analyze", security);
  expect(exposure.failure, exposure.stdout).toBeUndefined();
  // It runs as root.
  const backup = ["security", "--offline=true", "--threshold=25", join(folder, "etcd-backup.service")];
  const ofBackup = await run("systemd-analyze", backup);
  expect(ofBackup.failure, ofBackup.stdout).toBeUndefined();
});

// os-release goes through the same parser as EnvironmentFile= (src/basic/env-file.c), and %B gives one of its values.
test("env file: systemd reads all values unchanged", FIRST_RUN, async () => {
  // systemd-tmpfiles is from the same package.
  const { env } = await debianTool("systemd-analyze");
  for (const [index, value] of NASTY_VALUES.entries()) {
    const root = join(folder, `root-${index}`);
    await mkdir(join(root, "etc"), { recursive: true });
    await writeFile(
      join(root, "etc/os-release"),
      `ID=debian\nBUILD_ID=${quoteValue(value)}\nVERSION_ID=13\n`,
    );
    await writeFile(join(root, "write.conf"), "f /value 0644 - - - [%B|%w]\n");
    const args = [`--root=${root}`, "--create", join(root, "write.conf")];
    const { failure, stderr } = await runProgram("systemd-tmpfiles", args, { env });
    expect(failure, stderr).toBeUndefined();
    expect(await readFile(join(root, "value"), "utf8")).toBe(`[${value}|13]`);
  }
});
