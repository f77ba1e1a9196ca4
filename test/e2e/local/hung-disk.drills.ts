/** Changes while a disk hangs or is slow, with each release. CI has the main cases: hung-disk.integration.test.ts. */
import { describe, expect, test } from "vitest";
import { CliProject, type ProjectOptions } from "../../support/cli";
import { etcdBinaries } from "../../support/etcd";
import { printed } from "../../support/lab/ssh/expectations";
import { endGroup } from "../../support/captured-program";
import { hangDisk, slowDisk } from "../../support/slow-disk";
import { SLOW_MS } from "../../support/timeouts";
import { leaderFirst, makeLeader, refuses, stopsSickMember } from "./support/hung-disk";
import { expectKept, putKept } from "./support/kept-key";

describe.each(["3.5", "3.6", "3.7"])("etcd %s", { timeout: SLOW_MS }, (minor) => {
  async function define(project: CliProject, options: ProjectOptions): Promise<void> {
    const { etcd } = (await etcdBinaries()).find(({ release }) => release.startsWith(minor))!;
    await project.define({ auth: true, ...options, local: { etcdPath: etcd } });
  }

  async function start(options: ProjectOptions = {}): Promise<CliProject> {
    const project = await CliProject.create();
    await define(project, options);
    await project.succeeds("up");
    await putKept(project);
    return project;
  }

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
