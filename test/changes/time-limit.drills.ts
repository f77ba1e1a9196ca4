/** The time limits that the commands give to the members of a real local cluster with more than 100 MB. */
import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClusterClient } from "../../lib/client";
import { LocalMachines } from "../../lib/targets/local/machines";
import { BackupProject, LONG_TIMEOUT } from "../support/backup-project";
import { cli, inEmptyFolder } from "../support/in-process";
import { LONG_MS } from "../support/timeouts";

test("time limits: grow with the database, unless --timeout is given", { timeout: LONG_MS }, async () => {
  const backups = await BackupProject.create({ members: 1 });
  const project = backups.cli;
  inEmptyFolder();
  process.chdir(project.folder);
  vi.stubEnv("PATH", [dirname(project.etcd.etcd), process.env["PATH"]].join(delimiter));
  const start = vi.spyOn(LocalMachines.prototype, "start");
  onTestFinished(() => start.mockRestore());

  const secondsFor = async (line: string): Promise<number[]> => {
    start.mockClear();
    const { code, stdout, stderr } = await cli(...line.split(" "));
    expect(code, stdout + stderr).toBe(0);
    return start.mock.calls.map(([, { timeoutMs }]) => timeoutMs / 1000);
  };

  expect(await secondsFor("up")).toEqual([60]);
  await ClusterClient.with({ ...backups.connection(), callTimeoutMs: 60_000 }, async ({ all: [member] }) => {
    for (let index = 0; index < 110; index += 1) {
      const request = { key: Buffer.from(`/app/${index}`), value: Buffer.alloc(1e6) };
      await member!.call(({ kv }, call) => kv.put(request, call));
    }
  });
  expect(await secondsFor("roll --all")).toEqual([72]);
  expect(await secondsFor("roll --all --timeout 5m")).toEqual([300]);

  await project.define({ members: 2 });
  expect(await secondsFor("up"), "a new member").toEqual([72]);

  await backups.take();
  await backups.run("down --delete-data --yes");
  // The members hang while this file exists. The temporary etcd has no ETCD_NAME.
  const [hang, etcdPath] = [join(project.folder, "hang"), join(project.folder, "etcd")];
  const script = `#!/bin/sh\n[ -n "$ETCD_NAME" ] && [ -e ${hang} ] && exec sleep 600\nexec ${project.etcd.etcd} "$@"\n`;
  writeFileSync(etcdPath, script, { mode: 0o755 });
  writeFileSync(hang, "");
  symlinkSync(project.etcd.etcdutl!, join(project.folder, "etcdutl"));
  await project.define({ members: 2, local: { etcdPath } });

  const failed = await cli("restore", "--yes", "--timeout", "1s");
  expect(failed.stderr).toContain("to wait longer, use --timeout");
  rmSync(hang);
  expect(await secondsFor(`restore --yes ${LONG_TIMEOUT}`), "a continued restore").toEqual([132, 132]);
  expect(await backups.keys(), "lost write").toHaveLength(110);
});
