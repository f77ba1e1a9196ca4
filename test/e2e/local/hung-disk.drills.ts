/** Changes while a disk hangs or is slow, with each release. CI has the main case: hung-disk.integration.test.ts. */
import { existsSync } from "node:fs";
import { chmod, rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { CliProject, type ProjectOptions } from "../../support/cli";
import { etcdBinaries } from "../../support/etcd";
import { printed } from "../../support/lab/ssh/expectations";
import { endGroup } from "../../support/captured-program";
import { hangDisk, slowDisk } from "../../support/slow-disk";
import { succeeds } from "../../support/succeeds";
import { SLOW_MS, WAIT } from "../../support/timeouts";
import { leaderFirst, makeLeader, refuses, stopsSickMember } from "./support/hung-disk";
import { expectKept, putKept } from "./support/kept-key";

describe.each(["3.5", "3.6", "3.7"])("etcd %s", { timeout: SLOW_MS }, (minor) => {
  const findEtcd = async (): Promise<string> =>
    (await etcdBinaries()).find(({ release }) => release.startsWith(minor))!.etcd;

  async function define(project: CliProject, options: ProjectOptions): Promise<void> {
    await project.define({ auth: true, local: { etcdPath: await findEtcd() }, ...options });
  }

  async function start(options: ProjectOptions = {}): Promise<CliProject> {
    const project = await CliProject.create();
    await define(project, options);
    await project.succeeds("up");
    await putKept(project);
    return project;
  }

  /** Starts one voter, and kills the `up` that adds etcd-1, so that it stays a learner. */
  async function startWithLearner(options: ProjectOptions): Promise<CliProject> {
    const project = await CliProject.create();
    const etcdPath = join(project.folder, "etcd");
    const paused = join(project.folder, "paused");
    await project.write(
      "etcd",
      `#!/bin/sh
       if [ "\${ETCD_NAME:-}" = etcd-1 ]; then
         touch '${paused}'
         while [ -e '${paused}' ]; do sleep 0.1; done
       fi
       exec '${await findEtcd()}' "$@"`,
    );
    await chmod(etcdPath, 0o755);
    await define(project, { ...options, members: 1, local: { etcdPath } });
    await project.succeeds("up");
    await putKept(project);

    await define(project, { ...options, members: 2, local: { etcdPath } });
    const killed = project.start(["up"]);
    await vi.waitUntil(() => existsSync(paused), WAIT);
    endGroup(killed.child, "SIGKILL");
    await killed.result;
    await rm(paused);

    const endpoint = `--endpoints=${project.running()["etcd-1"]!.clientUrl}`;
    await vi.waitFor(() => succeeds(project.etcdctl(["endpoint", "status", endpoint])), WAIT);
    return project;
  }

  test.each([true, false])("up: does not promote a learner whose disk hangs (TLS: %s)", async (isSecure) => {
    const project = await startWithLearner(isSecure ? {} : { tls: false, auth: false });
    const endHang = await hangDisk(project.pid("etcd-1"));

    const { code, output } = await project.run(["up", "--timeout", "8s"]);

    expect(output, "lost quorum").not.toContain("promoted");
    expect(output).toMatch(/cannot give etcd-1 a vote: .*\n.*check its disk/);
    expect(code, output).toBe(4);
    await expectKept(project, "etcd-0");

    await endHang();
    expect(await project.succeeds("up")).toContain("etcd-1: promoted");
  });

  test("up: promotes a learner for a user with a password, whose login the learner rejects", async () => {
    const project = await start({ members: 1, tls: false, auth: false });
    for (const command of ["user add root:secret", "auth enable"]) {
      await succeeds(project.etcdctl(command.split(" ")));
    }

    await project.define({ members: 2, tls: false, local: { etcdPath: await findEtcd() } });

    expect(await project.succeeds("up", "--user", "root:secret")).toContain("etcd-1: promoted");
  });

  test("up, defrag and pki rotate-ca: stop and pause no member while the disk of another one hangs", async () => {
    const project = await start();
    // The removal begins with etcd-2, and the restarts with etcd-0, unless it leads.
    await makeLeader(project, "etcd-2");
    const sick = "etcd-1";
    await hangDisk(project.pid(sick));

    await define(project, { members: 2 });
    await refuses(project, sick, "up");
    await define(project, {});
    expect(await refuses(project, sick, "defrag")).not.toMatch(/^etcd-\d:/m);
    await refuses(project, sick, "pki", "rotate-ca", "--yes");
  });

  test("up: removes the member whose disk hangs", async () => {
    const project = await start();
    const endHang = await hangDisk(project.pid("etcd-2"));

    await define(project, { members: 2 });

    expect(await stopsSickMember(project, "etcd-2", endHang, "up")).toContain("etcd-2: removed");
  });

  test.each([
    ["leader", 0],
    ["follower", 1],
  ] as const)("roll: restarts the %s of two if its disk hangs", async (_, index) => {
    const project = await start({ members: 2, tls: false, auth: false });
    const sick = (await leaderFirst(project))[index];
    const endHang = await hangDisk(project.pid(sick));

    await stopsSickMember(project, sick, endHang, "roll", sick, "--timeout", "15s");

    await expectKept(project, sick);
  });

  test("roll: restarts five members whose syncs take 300 ms, and moves the leadership first", async () => {
    const project = await start({ members: 5 });
    for (const pid of Object.values(project.pids())) await slowDisk(pid, 300);

    expect(await project.succeeds("roll", "--all")).toContain("moved the leadership to");
  });

  test("up: starts the last voter if it was killed right after the removal of the other one", async () => {
    const project = await start({ members: 2 });
    await define(project, { members: 1 });

    const killed = project.start(["up"]);
    await printed(killed, /removed from the member list/);
    endGroup(killed.child, "SIGKILL");
    await project.signal("etcd-0", "SIGKILL");
    await killed.result;

    await project.succeeds("up");
    await expectKept(project, "etcd-0");
  });
});

test(
  "roll: does not believe a replaced leader whose disk hangs, and restarts only that member",
  { timeout: SLOW_MS },
  async () => {
    const project = await CliProject.create();
    await project.succeeds("up");
    const [sick, other] = await leaderFirst(project);
    const endHang = await hangDisk(project.pid(sick));

    // The requests of the first run make the others elect a new leader.
    await refuses(project, sick, "roll", other);
    await refuses(project, sick, "roll", other);

    await stopsSickMember(project, sick, endHang, "roll", sick);
  },
);
