/** The rules that protect the quorum and the data, with the commands and a real local cluster. */
import { statSync } from "node:fs";
import { delimiter, dirname } from "node:path";
import { expect, test, vi } from "vitest";
import { findLeader } from "../../lib/changes/stop-all";
import { withClusterLock } from "../../lib/targets/local/cluster-lock";
import { BackupProject, LONG_TIMEOUT } from "../support/backup-project";
import { cli, inEmptyFolder } from "../support/in-process";
import { LONG_MS, WAIT } from "../support/timeouts";

async function run(line: string, expectedCode = 0): Promise<string> {
  const { code, stdout, stderr } = await cli(...line.split(" "));
  expect(code, `${line}: ${stdout}${stderr}`).toBe(expectedCode);
  return stdout + stderr;
}

test(
  "local cluster: roll keeps the quorum, backups are private, and restore asks and compacts",
  { timeout: LONG_MS },
  async () => {
    const backups = await BackupProject.create({});
    const project = backups.cli;
    inEmptyFolder();
    process.chdir(project.folder);
    vi.stubEnv("PATH", [dirname(project.etcd.etcd), process.env["PATH"]].join(delimiter));
    await run("up");
    const pids = project.pids();

    const locked = await withClusterLock(project.stateDir, () => run("roll etcd-2", 4));
    expect(locked).toContain(`process ${process.pid}`);

    // A frozen follower fails only one check.
    const endpoints = project.endpoints();
    const leader = await vi.waitUntil(() => findLeader(endpoints, backups.connection()), WAIT);
    const frozen = leader === endpoints[0] ? "etcd-1" : "etcd-0";
    await project.signal(frozen, "SIGSTOP");
    const roll = await cli("roll", "etcd-2", "--timeout", "1s");
    expect(project.pids(), "lost quorum: no member restarts while another is frozen").toEqual(pids);
    expect(roll.stderr).toContain("the other members are not healthy, so etcd-2 is not changed");
    await project.signal(frozen, "SIGCONT");

    await backups.etcdctl("put /app/saved 1");
    const [, name = "", revision] = /saved (\S+_r(\d+)_\S+)/.exec(await run(`backup take ${LONG_TIMEOUT}`))!;
    expect(statSync(backups.pathOf(name)).mode & 0o777, "only the owner can read a backup").toBe(0o600);
    await backups.etcdctl("put /app/later 1");

    expect(await run(`restore ${LONG_TIMEOUT}`, 2)).toContain("cannot ask for confirmation");
    expect(project.pids(), "restore stops no member without consent").toEqual(pids);

    await run(`restore --yes ${LONG_TIMEOUT}`);
    expect(await backups.keys()).toEqual(["/app/saved"]);
    // Otherwise, a client would resume its watch, and keep /app/later in its cache.
    await expect(backups.keys(`--rev ${revision}`)).rejects.toThrow("has been compacted");
  },
);
