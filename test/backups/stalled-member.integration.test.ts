/** Members that stop responding after `restore` has prepared the new data, as they do if their disks are busy. */
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { BackupProject, optionsAfter } from "../support/backup-project";
import { LONG_MS, WAIT } from "../support/timeouts";

/** Returns a cluster with a backup and a later key. The next restore freezes all members that are running. */
async function stallingProject({ members = 1, stopped = [] as string[] } = {}): Promise<BackupProject> {
  const project = await BackupProject.create({ members });
  const { cli } = project;
  const pidFile = join(cli.folder, "freeze");
  const freezeOnce = `case "$*" in *name=etcd-0*) kill -STOP $(cat ${pidFile}) && rm ${pidFile};; esac`;
  for (const program of ["etcd", "etcdutl"] as const) {
    const fault = program === "etcdutl" ? freezeOnce : "";
    await cli.write(program, `#!/bin/sh\n${fault}\nexec ${cli.etcd[program]} "$@"\n`);
    chmodSync(join(cli.folder, program), 0o755);
  }

  await project.run("up");
  await project.take();
  await cli.define({ members, local: { etcdPath: join(cli.folder, "etcd") } });
  for (const name of stopped) await cli.signal(name, "SIGKILL");
  // If the leader was killed, this also waits for the election, during which a restore cannot read the users.
  await project.etcdctl("put /app/late 1");
  await cli.write("freeze", Object.values(cli.pids()).join(" "));
  return project;
}

test("restore: saves the undo after a short stall, with one member down", { timeout: LONG_MS }, async () => {
  const project = await stallingProject({ members: 3, stopped: ["etcd-0"] });
  const restore = project.cli.start(["restore", "--yes"], { timeoutMs: LONG_MS });
  await expect.poll(() => restore.output(), WAIT).toMatch(/trying again|error:/);
  for (const name of ["etcd-1", "etcd-2"]) await project.cli.signal(name, "SIGCONT");

  const { code, output } = await restore.result;
  expect(code, output).toBe(0);
  expect(await project.keys()).toEqual([]);

  const [, undo] = /to undo this, run: cdktf-etcd restore (.*)/.exec(output) ?? expect.fail(output);
  await project.restore(undo);
  expect(await project.keys(), "lost write").toEqual(["/app/late"]);
});

test("restore: stops no member during a long stall, and works after it", { timeout: LONG_MS }, async () => {
  const project = await stallingProject();
  const pids = project.cli.pids();
  const failure = await project.run("restore --yes", 4);
  expect(failure).toMatch(/error: no response.*waiting for a disk.*no member was stopped/s);

  await project.cli.signal("etcd-0", "SIGCONT");
  expect(project.cli.pids()).toEqual(pids);
  expect(await project.keys(), "lost write").toEqual(["/app/late"]);

  await project.restore(optionsAfter("to retry", failure));
  expect(await project.keys()).toEqual([]);
});
