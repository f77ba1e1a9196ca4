/** What `restore` does while the members are stopped, what it leaves for later, and the space that it needs. */
import { randomBytes } from "node:crypto";
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../lib/client";
import { BackupProject, LONG_TIMEOUT } from "../support/backup-project";
import { WriteLoad } from "../support/load/write-load";
import { HANG_MS, LONG_MS, WAIT } from "../support/timeouts";

const RESTORE = `restore --yes ${LONG_TIMEOUT}`;

/** Three members, a backup and a writer. `hook` runs before the first check of a member's old database. */
async function busyCluster(hook: string) {
  const project = await BackupProject.create({ tls: false });
  const { cli } = project;
  const hasMoved = `[ "$2" = status ] && [ -d ${cli.memberFolder("etcd-0").dataDir}.before-* ]`;
  // The restored cluster's snapshot is checked at the same time, but it ends with a checksum.
  const isDatabase = '[ $(($(wc -c <"$3") % 512)) = 0 ]';
  const scripts = {
    etcd: "",
    etcdutl: `if ${hasMoved} && ${isDatabase} && mkdir ${cli.folder}/once; then ${hook}; fi
      # Lets the writer get ahead of the live snapshot.
      [ "$2" != status ] || ${cli.etcd.etcdctl} --endpoints=${cli.endpoints(1).join()} put tick 1 >&2`,
  };
  for (const program of ["etcd", "etcdutl"] as const) {
    await cli.write(program, `#!/bin/sh\n${scripts[program]}\nexec ${cli.etcd[program]} "$@"\n`);
    chmodSync(join(cli.folder, program), 0o755);
  }
  await cli.define({ tls: false, local: { etcdPath: join(cli.folder, "etcd") } });
  await project.run("up");
  await project.take();

  const load = new WriteLoad({ endpoints: cli.endpoints(3) });
  onTestFinished(() => load.stop());
  await load.acknowledgedAfter(0, 3);
  const expectOldWrites = async (): Promise<void> => {
    const { lost } = await load.check(load.acknowledged.filter(({ revision }) => revision < 1e9));
    expect(lost, "lost write").toEqual([]);
  };
  return { project, load, expectOldWrites };
}

test(
  "restore: serves and reports progress while it saves the final state",
  { timeout: LONG_MS },
  async () => {
    const { project, load, expectOldWrites } = await busyCluster("until [ -e go ]; do sleep 0.1; done");

    const running = project.cli.start(RESTORE.split(" "), { timeoutMs: LONG_MS });
    await expect
      .poll(() => running.output(), WAIT)
      .toMatch(/restored cluster[^]*still checking the database of etcd-\d/);
    await load.acknowledgedAfter(Date.now());
    await project.cli.write("go", "");

    const { code, output } = await running.result;
    expect(code, output).toBe(0);
    expect(output.match(/saved the final state|to undo this/g)).toHaveLength(2);
    await project.restore(/to undo this.* (--from .*)/.exec(output)![1]);
    await expectOldWrites();
  },
);

test("restore: uses the next database if the newest is damaged", { timeout: LONG_MS }, async () => {
  const { project } = await busyCluster('truncate --size=8192 "$3"');
  const { output, undo } = await project.restore();

  const [, damaged] = /the database of (\S+) is damaged/.exec(output) ?? expect.fail(output);
  const [, member, name] = /saved the final state of (\S+) as (\S+)/.exec(output) ?? expect.fail(output);
  expect(member).not.toBe(damaged);
  expect(undo).toBe(`--from ${name}`);
});

test.for([
  ["Ctrl-C", "kill -INT $PPID; exec sleep 600", 130],
  ["a failure", "kill -KILL $$", 4],
] as const)(
  "restore: after %s during the final state, names the undo and the later writes",
  { timeout: LONG_MS },
  async ([, hook, code]) => {
    const { project, expectOldWrites } = await busyCluster(hook);
    const output = await project.run(RESTORE, code);

    const [, live] = /saved the present state as (\S+)/.exec(output)!;
    const [, undo, folders = ""] =
      /to undo this.* (--from .*)\n.*old data directories: (.*)\n.*do not restore again/.exec(output) ?? [];
    expect(undo).toBe(`--from ${live}`);
    expect(output).not.toMatch(/same command|damaged/);
    for (const [, command = ""] of output.matchAll(/`cdktf-etcd (.*?)`/g))
      await project.run(`${command} ${LONG_TIMEOUT}`);
    expect(await project.run("up")).toContain("no changes");

    const pids = project.cli.pids();
    expect(await project.run(`${RESTORE} ${undo} --dry-run`, 2)).toContain(folders);
    const refusal = await project.run(`${RESTORE} ${undo}`, 2);
    expect(project.cli.pids()).toEqual(pids);
    await project.restore(/lacks the last writes[^]*to undo .* (--from .*)/.exec(refusal)![1]);
    await expectOldWrites();
  },
);

test(
  "restore: names --without-undo if the undo cannot be saved, and then the old data",
  { timeout: LONG_MS },
  async () => {
    const { project, expectOldWrites } = await busyCluster(":");
    // The check of the backup passes, and those of the present data fail.
    const { cli } = project;
    const failsSecondCheck = `[ "$2" != status ] || mkdir ${cli.folder}/checked || kill -KILL $$`;
    await cli.write("etcdutl", `#!/bin/sh\n${failsSecondCheck}\nexec ${cli.etcd.etcdutl} "$@"\n`);
    expect(await project.run(RESTORE, 4)).toMatch(
      /to retry, run: .* restore --from .*\n.*add --without-undo/,
    );

    await cli.write("etcdutl", `#!/bin/sh\nexec ${cli.etcd.etcdutl} "$@"\n`);
    const { output } = await project.restore("--without-undo");
    expect(await project.run("backup")).not.toContain("before-restore");

    const [, file, folders = ""] =
      /no undo was saved.* pass (\S+) .* --from: (.*)/.exec(output) ?? expect.fail(output);
    const files = folders.split(", ").map((folder) => `${folder}/${file}`);
    await project.restore(`--from ${files.join(" ")}`);
    await expectOldWrites();
  },
);

test(
  "restore: checks TMPDIR first, and needs no more space than it asks for",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 1, tls: false });
    const { cli, temporaryFolder } = project;
    await project.run("up");
    const small = await project.take();
    const client = ClusterClient.open({ endpoints: cli.endpoints(1), callTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    // More than the fixed part of the space, and not compressible, so that a third copy would not fit.
    for (let count = 0; count < 200; count += 1)
      await client.all[0]!.call(({ kv }, call) =>
        kv.put({ key: randomBytes(8), value: randomBytes(1e6) }, call),
      );
    const large = await project.take();
    const load = new WriteLoad({ endpoints: cli.endpoints(1) });
    onTestFinished(() => load.stop());
    await load.acknowledgedAfter(0);
    const restoreIn = (megabytes: number, options: string) =>
      cli.shell(
        `unshare --mount sh -c 'mount -t tmpfs -o size=${megabytes}000000 tmpfs "$TMPDIR" && exec "$@"' - $CLI ${RESTORE} ${options}`,
        { env: { TMPDIR: temporaryFolder }, timeoutMs: HANG_MS },
      );

    const pids = cli.pids();
    expect((await restoreIn(300, `--from ${large}`)).output).toContain(
      `${temporaryFolder} (TMPDIR) needs room`,
    );
    let neededMegabytes = 400;
    for (const options of [`--from ${small} --dry-run`, `--from ${small}`, `--from ${large}`]) {
      const { code, output } = await restoreIn(neededMegabytes - 50, options);
      const [, megabytes, folder] = /needs (\d+) MB in (.*), which has .*\n.*set TMPDIR/.exec(output) ?? [];
      expect([code, folder], output).toEqual([4, temporaryFolder]);
      expect(output.includes("add --without-undo"), output).toBe(options.includes(small));
      neededMegabytes = Number(megabytes);
    }
    expect(cli.pids()).toEqual(pids);

    const { code, output } = await restoreIn(neededMegabytes + 2, `--from ${large}`);
    expect(code, output).toBe(0);
    expect(output).toContain("saved the final state");
    expect(output).not.toContain("warning: cannot");

    const withoutUndo = await restoreIn(200, `--from ${small} --without-undo`);
    expect(withoutUndo.code, withoutUndo.output).toBe(0);
  },
);
