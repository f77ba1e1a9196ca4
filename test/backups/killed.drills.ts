/** What a command leaves on this computer after SIGKILL. */
import { chmodSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { startTimeOf } from "../../lib/common/process-identity";
import { LONG_TIMEOUT } from "../support/backup-project";
import { endGroup } from "../support/captured-program";
import { CliProject, type RunningCli } from "../support/cli";
import { temporaryFolder } from "../support/temporary-folder";
import { SOON, WAIT } from "../support/timeouts";

let cli: CliProject;
const path = (file: string): string => join(cli.folder, file);

beforeAll(async () => {
  cli = await CliProject.createKept();
  // The real programs, but the command never finds the metrics of its temporary etcd, and etcdutl can kill the command.
  const faults = {
    etcd: `case "$*" in *name=drill*) echo $$ >'${path("pid")}'; set -- "$@" --listen-metrics-urls=unix://moved:1;; esac`,
    etcdutl: `case "$*" in *status*) rm '${path("kill")}' && kill -KILL $PPID;; esac`,
  };
  for (const program of ["etcd", "etcdutl"] as const) {
    await cli.write(program, `#!/bin/sh\n${faults[program]}\nexec '${cli.etcd[program]}' "$@"\n`);
    chmodSync(path(program), 0o755);
  }

  await cli.define({ members: 1, local: { etcdPath: path("etcd") } });
  await cli.succeeds("up");
  await cli.succeeds("etcdctl", "put", "/app/a", "1");
  await cli.succeeds("backup", "take", ...LONG_TIMEOUT.split(" "));
});
afterAll(() => cli.dispose());

function start(line: string, TMPDIR: string): RunningCli {
  const running = cli.start(line.split(" "), { env: { TMPDIR } });
  onTestFinished(() => endGroup(running.child, "SIGKILL"));
  return running;
}

const newFolder = (): string => temporaryFolder("tmp", cli.folder);
const copiesIn = (folder: string): string[] => readdirSync(folder).filter((name) => name.includes("backup-"));

/** Starts a command, and waits until its temporary etcd listens. */
async function untilEtcdRuns(line: string, folder: string): Promise<{ running: RunningCli; pid: number }> {
  const before = copiesIn(folder);
  const running = start(line, folder);
  const isListening = (name: string): boolean =>
    !before.includes(name) && existsSync(join(folder, name, "moved:1"));
  await vi.waitFor(() => expect(copiesIn(folder).some(isListening), running.output()).toBe(true), WAIT);
  return { running, pid: Number(readFileSync(path("pid"), "utf8")) };
}

const KILLS = {
  process: ({ child }: RunningCli): void => void child.kill("SIGKILL"),
  group: ({ child }: RunningCli): void => endGroup(child, "SIGKILL"),
};

test.each<[string, keyof typeof KILLS]>([
  ["backup drill", "process"],
  ["backup drill", "group"],
  [`restore --yes ${LONG_TIMEOUT}`, "process"],
])("%s: leaves no etcd and no copy of the database after SIGKILL to its %s", async (line, receiver) => {
  const folder = newFolder();
  const { running, pid } = await untilEtcdRuns(line, folder);

  KILLS[receiver](running);
  await expect.poll(() => [startTimeOf(pid), copiesIn(folder)], SOON).toEqual([undefined, []]);
});

test("backup drill: a killed run does not affect another run in the same TMPDIR", async () => {
  const folder = newFolder();
  const live = await untilEtcdRuns("backup drill", folder);
  const copies = copiesIn(folder);
  const killed = await untilEtcdRuns("backup drill", folder);

  KILLS.group(killed.running);
  await expect.poll(() => [startTimeOf(killed.pid), copiesIn(folder)], SOON).toEqual([undefined, copies]);
  expect(startTimeOf(live.pid)).toBeDefined();

  endGroup(live.running.child, "SIGINT");
  expect((await live.running.result).code).toBe(130);
  expect([startTimeOf(live.pid), copiesIn(folder)]).toEqual([undefined, []]);
});

test.each(["backup take", "restore --prefix /app/ --yes"])(
  "%s: leaves no copy of the database after SIGKILL",
  async (line) => {
    const folder = newFolder();
    await cli.write("kill", "");

    const { code, output } = await start(`${line} ${LONG_TIMEOUT}`, folder).result;
    expect(code, output).toBeNull();
    await expect.poll(() => copiesIn(folder), SOON).toEqual([]);
  },
);

/** Makes Node.js kill itself just before a backup gets its final name. */
const KILL_BEFORE_RENAME = `
const fs = require("node:fs");
const { renameSync } = fs;
fs.renameSync = (from, to) => (to.endsWith(".db.gz") ? process.kill(process.pid, "SIGKILL") : renameSync(from, to));
`;

test.each(["take", "get"])("backup %s: leaves no unfinished file at its destination", async (command) => {
  await cli.write("preload.cjs", KILL_BEFORE_RENAME);
  const folder = command === "take" ? `${cli.stateDir}.backups` : newFolder();
  const options = command === "take" ? LONG_TIMEOUT.split(" ") : ["--to", folder];
  const before = readdirSync(folder);

  const env = { NODE_OPTIONS: "--require ./preload.cjs", TMPDIR: newFolder() };
  const { code, output } = await cli.run(["backup", command, ...options], { env });
  expect(code, output).toBeNull();
  await expect.poll(() => readdirSync(folder), SOON).toEqual(before);
});
