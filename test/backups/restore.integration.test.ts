import { chmodSync, existsSync, readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClusterClient, settle } from "../../lib/client";
import { pause } from "../../lib/common/poll";
import { ServiceRegistry } from "../../lib/discovery";
import { BackupProject, LONG_TIMEOUT, optionsAfter } from "../support/backup-project";
import { CLI } from "../support/cli";
import { LONG_MS, WAIT } from "../support/timeouts";

/** Writes until the members stop. @returns the acknowledged keys */
async function writeUntilStopped(project: BackupProject): Promise<string[]> {
  const client = ClusterClient.open({ ...project.connection(), callTimeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const keys: string[] = [];
  for (;;) {
    const key = `/app/load-${keys.length}`;
    const put = await settle(client.all[0]!.call(({ kv }, call) => kv.put({ key: Buffer.from(key) }, call)));
    // If this process was not scheduled during the outage, the write went to the restored cluster.
    if (!put.ok || Number(put.value.header.revision) > 1e9) return keys;
    keys.push(key);
    await pause(10, new AbortController().signal);
  }
}

/** Restores the latest backup, with Ctrl-C before the final state is saved. */
async function interruptedRestore({ cli, temporaryFolder }: BackupProject): Promise<string> {
  const program = [process.execPath, CLI[0], join(__dirname, "../support/interrupted-cli.ts")];
  const args = ["SIGINT", "restored cluster", ...`restore --yes ${LONG_TIMEOUT}`.split(" ")];
  const options = { env: { TMPDIR: temporaryFolder }, timeoutMs: LONG_MS };
  const { code, output } = await cli.startProgram([...program, ...args], options).result;
  expect(code, output).toBe(130);
  return output;
}

test(
  "restore: refuses a repeat and completes its undo, and discovery follows three restores",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 1 });
    await project.run("up");
    const registry = new ServiceRegistry(project.connection());
    onTestFinished(() => registry.close());
    const discovery = registry.discover("web");
    const expectInstances = (...names: string[]) =>
      expect
        .poll(() => discovery.snapshot.instances.map(({ instance }) => instance).toSorted(), WAIT)
        .toEqual(names);
    const register = (instance: string) =>
      registry.register({ service: "web", instance, endpoint: "http://web" });
    const template = register("template");
    await template.ready();
    const [key = "", value = ""] = (await project.etcdctl("get  --from-key"))
      .split("\n")
      .filter((line) => line.includes("web"));
    await template.close();
    const put = (name: string) => project.etcdctl(`put ${key} ${value}`.replaceAll("template", name));

    await put("old");
    // The backup brings back the entry of a predecessor, which must not replace the running instance.
    const predecessor = register("live");
    await predecessor.ready();
    const backup = await project.take();
    await predecessor.close();
    await project.etcdctl(`del ${key.replace("template", "old")}`);
    await put("new");
    const live = register("live");
    await live.ready();
    await expectInstances("live", "new");

    const [written, first] = await Promise.all([writeUntilStopped(project), interruptedRestore(project)]);
    expect(first).toMatch(/will be lost: [\d,]+ revisions since/);
    await expectInstances("live", "old");
    await live.update({ endpoint: "http://restored" });
    await put("between");

    const pids = project.cli.pids();
    const refusal = await project.run(`restore --yes --from ${backup} ${LONG_TIMEOUT}`, 2);
    expect(refusal).toMatch(
      /already restored\n.*`cdktf-etcd up`.*\n.*`cdktf-etcd backup take`[^]*add --start-over/,
    );
    const undo = optionsAfter("to undo", refusal);
    await project.take();
    expect(project.cli.pids()).toEqual(pids);
    await expectInstances("between", "live", "old");

    const second = await project.restore(`--from ${backup} --start-over`);
    expect(second.revision).toBeGreaterThan(Number(/revision is now (\d+)/.exec(first)?.[1]) + 1000);
    await expectInstances("live", "old");
    expect(await project.keys()).toEqual([]);

    expect((await project.restore(undo)).revision).toBeGreaterThan(second.revision + 1000);
    await expectInstances("live", "new");
    expect(await project.keys(), "lost write").toEqual(expect.arrayContaining(written));
    expect(readdirSync(project.temporaryFolder).filter((name) => name.startsWith("etcd-backup"))).toEqual([]);
  },
);

test(
  "restore: recovers a lost quorum with authentication, into other members, and after a total loss",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 3, auth: "keep" });
    const { cli } = project;
    await project.run("up");
    for (const line of [
      "user add root:secret",
      "user add operator --no-password",
      "auth enable --user root:secret",
    ])
      await project.etcdctl(line);
    expect(await project.run(`backup take ${LONG_TIMEOUT}`, 4)).toContain("role root");
    await project.take(`--user root:secret ${LONG_TIMEOUT}`);
    expect(await project.run("backup drill")).toContain("drill passed");
    expect(await project.run(`restore --yes ${LONG_TIMEOUT}`, 4)).toContain("role root");
    await project.etcdctl("user grant-role operator root --user root:secret");
    await project.etcdctl(`put /app/late 1 --endpoints=${cli.endpoints(1).join()}`);
    for (const name of ["etcd-1", "etcd-2"]) {
      await cli.signal(name, "SIGKILL");
      rmSync(cli.memberFolder(name).dataDir, { recursive: true });
    }
    // The read that needs a quorum takes the whole timeout, which may be too short for the other requests.
    let seconds = 1;
    const take = async (...options: string[]) =>
      (await cli.run(["backup", "take", `--call-timeout=${seconds++}s`, ...options])).output;
    await expect.poll(() => take(), WAIT).toContain("add --without-quorum");
    await expect.poll(() => take("--without-quorum"), WAIT).toContain("saved no-quorum_");
    const [salvaged = ""] = /no-quorum_\S+/.exec(await project.run("backup")) ?? [];

    await cli.define({ members: 1, auth: "keep" });
    const first = await vi.waitFor(() => project.restore(`--from ${salvaged} --call-timeout 2s`), {
      timeout: LONG_MS / 2,
    });
    expect(first.output).toMatch(/is healthy[^]*still to do:\n {2}- give all clients the new endpoints.*\n$/);
    expect(await project.keys(), "lost write").toEqual(["/app/late"]);
    expect(await project.etcdctl("auth status")).toContain("true");
    expect(await project.run("up --dry-run")).toContain("no changes");

    await project.run(`backup get ${salvaged} --to copy.gz`);
    expect(statSync(join(cli.folder, "copy.gz")).mode & 0o777).toBe(0o600);
    await project.run("down --delete-data");
    expect(statSync(project.pathOf(salvaged)).mode & 0o777).toBe(0o600);
    await project.run("down --delete-backups");
    expect(existsSync(project.pathOf(salvaged))).toBe(false);
    expect((await project.restore("--from copy.gz")).revision).toBeGreaterThan(first.revision);
    expect(await project.keys(), "lost write").toEqual(["/app/late"]);
  },
);

test(
  "restore: loses nothing if it is refused, fails or is killed, and then continues",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 1 });
    const { cli } = project;
    // The real programs, except when a file names a fault for etcd-2.
    const faults = {
      etcd: `[ "$ETCD_NAME" = etcd-2 ] && rm ${cli.folder}/kill && kill -KILL $PPID && exit 1`,
      etcdutl: `case "$*" in *name=etcd-2*) rm ${cli.folder}/full && ulimit -f 1;; esac`,
    };
    for (const program of ["etcd", "etcdutl"] as const) {
      await cli.write(program, `#!/bin/sh\n${faults[program]}\nexec ${cli.etcd[program]} "$@"\n`);
      chmodSync(join(cli.folder, program), 0o755);
    }
    const local = { etcdPath: join(cli.folder, "etcd") };
    await project.run("up");
    const pids = cli.pids();
    await project.etcdctl("put /app/a 1");
    const good = await project.take();
    await project.etcdctl("put /app/b 1");
    truncateSync(project.pathOf(await project.take()), 500);
    expect(await project.run("verify --checks snapshot-age", 1)).toContain("the latest backup is damaged");
    for (const line of ["restore --yes", "backup drill", "backup get"])
      expect(await project.run(line, 4)).toContain("is damaged or incomplete");
    const refused = await cli.shell(
      `echo yes | script --quiet --return --command "$CLI restore --from ${good}" /dev/null`,
    );
    expect(refused.output).toContain("not confirmed");

    await cli.define({ members: 3, local });
    await cli.write("full", "");
    expect(await project.run(`restore --yes --from ${good}`, 4)).toMatch(
      /cannot restore etcd-2.*no member was stopped/s,
    );
    expect(cli.pids()).toEqual(pids);

    await cli.write("kill", "");
    await cli.shell(
      `echo e2e | script --quiet --command "$CLI restore --from ${good} ${LONG_TIMEOUT}" /dev/null`,
      { env: { TMPDIR: project.temporaryFolder } },
    );
    for (const name of ["etcd-0", "etcd-1"]) await cli.signal(name, "SIGKILL");
    expect(await project.run("up", 4)).toContain("a restore of this cluster is not finished");
    await cli.write("kill", "");
    await cli.shell(`$CLI restore --yes --start-over ${LONG_TIMEOUT} || true`, {
      env: { TMPDIR: project.temporaryFolder },
    });
    const { output } = await project.restore(`--from ${good}`);
    const [, firstUndo] = /unfinished restore as well.* --from (\S+)/.exec(output) ?? [];
    expect(output).toContain("continuing the restore");
    expect(await project.keys(), "lost write").toEqual(["/app/a"]);
    expect(Object.keys(cli.pids())).toHaveLength(3);
    expect(await project.run(`backup drill ${firstUndo}`)).toContain("2 keys");
  },
);
