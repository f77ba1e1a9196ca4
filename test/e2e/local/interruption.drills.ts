/** Rare states after an interrupted command. */
import { existsSync } from "node:fs";
import { chmod, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { databaseIn, hasWal } from "../../../lib/targets/local/process/member-folder";
import { CLI, CliProject } from "../../support/cli";
import { defaultEtcd } from "../../support/etcd";
import { SLOW_MS } from "../../support/timeouts";

const MEMBERS = ["etcd-0", "etcd-1", "etcd-2"];

test.each([
  { how: "Ctrl-C", signal: "SIGINT", isStopped: false },
  { how: "a kill", signal: "SIGKILL", isStopped: false },
  { how: "a kill and `down`", signal: "SIGKILL", isStopped: true },
] as const)(
  "up: continues after $how, if members had a database, but no write-ahead log yet",
  { timeout: SLOW_MS },
  async ({ signal, isStopped }) => {
    const project = await CliProject.create();
    await project.define({ local: { etcdPath: join(project.folder, "etcd") } });
    const pause = join(project.folder, "pause");
    await project.write("pause", "");
    // etcd creates its database first. Two members remain in that state, as on a slow disk.
    await project.write(
      "etcd",
      `#!/bin/sh
       if [ "\${ETCD_NAME:-etcd-0}" != etcd-0 ] && [ -e '${pause}' ]; then
         (umask 077; mkdir -p "$ETCD_DATA_DIR/member/snap"; : >"$ETCD_DATA_DIR/member/snap/db")
         while [ -e '${pause}' ]; do sleep 0.1; done
       fi
       exec '${(await defaultEtcd()).etcd}' "$@"`,
    );
    await chmod(join(project.folder, "etcd"), 0o755);
    const up = project.start(["up"]);
    const folders = MEMBERS.map((name) => project.memberFolder(name));
    const isReached = (): boolean =>
      folders.some(hasWal) && folders.every(({ dataDir }) => existsSync(databaseIn(dataDir)));
    await vi.waitUntil(() => isReached() || up.child.exitCode !== null, SLOW_MS);
    expect(up.child.exitCode, up.output()).toBeNull();
    process.kill(-up.child.pid!, signal);
    await up.result;

    for (const words of [...(isStopped ? [["down"]] : []), ["up", "--dry-run"]]) {
      const { code, output } = await project.run(words);
      expect(code, output).toBe(0);
    }
    await rm(pause);
    const next = await project.run(["up"]);
    expect(next.code, next.output).toBe(0);
    expect(next.stdout).toContain("cluster e2e on this machine is healthy");
  },
);

test(
  "up: plans a backup if members lose their data after a killed first run, and their logs do not show a start",
  { timeout: SLOW_MS },
  async () => {
    const project = await CliProject.create({ etcd: { settings: { logLevel: "warn" } } });
    expect((await project.run(["up"])).code).toBe(0);
    for (const { dataDir, dataReleaseFile } of MEMBERS.map((name) => project.memberFolder(name))) {
      // A run that is killed before it has seen the start does not write this file.
      await rm(dataReleaseFile);
      await rm(dataDir, { recursive: true });
    }
    const { code, output } = await project.run(["up", "--dry-run"]);
    expect(output, "lost write").toMatch(/^take a backup$/m);
    expect(code, output).toBe(0);
  },
);

test(
  "Ctrl-C: the last lines say how to continue roll, restore and rotate-ca",
  { timeout: SLOW_MS },
  async () => {
    const project = await CliProject.create({ members: 1 });
    const program = [process.execPath, CLI[0], join(__dirname, "../../support/interrupted-cli.ts"), "SIGINT"];
    const interruptAt = async (text: string, ...args: string[]) => {
      const { code, stderr, output } = await project.startProgram([...program, text, ...args]).result;
      expect(code, output).toBe(130);
      return stderr.trimEnd().split("\n").slice(-2).join("\n");
    };
    await project.succeeds("up");

    expect(await interruptAt("spawn", "roll", "--all")).toContain("name only the others");
    await project.succeeds("roll", "etcd-0");

    await project.succeeds("backup", "take");
    const advice = await interruptAt("spawn", "restore", "--yes", "--start-over");
    const [, name = ""] =
      /to continue it, run: cdktf-etcd restore --from (\S+)\n/.exec(advice) ?? expect.fail(advice);
    expect(await interruptAt("restored cluster", "restore", "--yes", "--from", name)).toContain(
      "the data is restored, so do not restore again; run `cdktf-etcd backup take`, then `cdktf-etcd verify`",
    );
    await project.succeeds("backup", "take");
    await project.succeeds("verify");

    expect(await interruptAt("updated pki", "pki", "rotate-ca", "--yes")).toContain("again without --yes");
    expect(await project.succeeds("pki", "rotate-ca")).toContain("step 1 of 3 is done");
  },
);
