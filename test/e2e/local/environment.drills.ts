import { readdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { CliProject } from "../../support/cli";
import { processesIn } from "../../support/drivers/local";
import { succeeds } from "../../support/succeeds";
import { HANG_MS, SLOW_MS } from "../../support/timeouts";

test(
  "up and down: find running members after the project was moved, or its files were deleted",
  async () => {
    const project = await CliProject.create();
    const run = (line: string): Promise<string> => succeeds(project.shell(line));
    await run("mkdir old && mv cluster.yaml old && cd old && $CLI up && $CLI etcdctl put /kept yes");

    const moved = await run("mv old new && cd new && $CLI up --timeout 5s && $CLI etcdctl get /kept");
    expect(moved).toContain(`project folder ${project.folder}/old → ${project.folder}/new`);
    expect(moved, "lost write").toContain("/kept\nyes\n");

    const [, backup = ""] = /^saved (\S+)/m.exec(await run("cd new && $CLI backup take")) ?? [];
    await run("cd new && rm -r .cdktf-etcd/e2e/members && $CLI down");
    expect(processesIn(project.folder)).toEqual([]);
    const { code, stderr } = await project.shell("cd new && $CLI up");
    expect(code).toBe(4);
    expect(stderr).toContain("the data of etcd-0, etcd-1 and etcd-2 is missing");
    expect(stderr).toContain(`run \`cdktf-etcd restore --from ${backup}\``);
    const restored = await run(`cd new && $CLI restore --yes --from ${backup} && $CLI etcdctl get /kept`);
    expect(restored, "lost write").toContain("/kept\nyes\n");
    await run("cd new && $CLI down --delete-data");
  },
  HANG_MS,
);

/** The members cannot write any more, and end. */
const FULL_DISK = `
  set -e
  cat cluster.yaml >/dev/shm/$$
  mount -t tmpfs -o size=700m tmpfs "$PWD"
  mv /dev/shm/$$ "$PWD/cluster.yaml"
  cd "$PWD"
  $CLI up
  trap '$CLI down --delete-data' EXIT
  $CLI etcdctl put /kept yes
  head -c 1400000 /dev/zero | tr '\\0' x >value
  cat /dev/zero >filler || echo "the disk is full"
  while $CLI etcdctl put /large <value; do :; done
  $CLI roll --all || echo "roll: exit code $?"
  rm filler
  $CLI up
  $CLI etcdctl get /kept
`;

test(
  "up: starts the members again after the disk was full",
  async () => {
    const project = await CliProject.create();
    await project.write("full-disk.sh", FULL_DISK);
    const namespace = process.getuid?.() === 0 ? "-m" : "-rm";
    const { code, output } = await project.shell(
      `unshare ${namespace} --propagation private /bin/sh full-disk.sh`,
    );
    expect(code, output).toBe(0);
    expect(output).toMatch(/no space left on device\n {2}free some disk space.*\nroll: exit code 4\n/);
    expect(output).toContain("etcd-0: start, not running\n");
    expect(output, "lost write").toContain("/kept\nyes\n");
  },
  SLOW_MS,
);

/** 112 MB of history, and 28 MB of keys. */
const FRAGMENT = `
  head -c 1400000 /dev/zero | tr '\\0' x >value
  eval "$($CLI connect)"
  for count in $(seq 100); do etcdctl put "/large/$((count % 20))" <value; done
  etcdctl compact --physical "$(etcdctl put /kept yes -w fields | sed -n 's/"Revision" : //p')"
`;

test(
  "defrag and maintain: name the member whose disk they have filled, the file to delete, and the space needed",
  async () => {
    const project = await CliProject.create();
    await project.succeeds("up");
    await project.signal("etcd-1", "SIGKILL");
    const folder = `${project.memberFolder("etcd-1").dataDir}/member/snap`;
    await project.write(
      "small-disk.sh",
      `cp -a "$1" copy; mount -t tmpfs -o size=300m tmpfs "$1"; cp -a copy/. "$1"; $CLI up; ${FRAGMENT}`,
    );
    const namespace = process.getuid?.() === 0 ? "-m" : "-rm";
    const env = { ETCDCTL_COMMAND_TIMEOUT: "60s", ETCDCTL_DIAL_TIMEOUT: "60s" };
    const setup = await project.shell(`unshare ${namespace} /bin/sh -e small-disk.sh '${folder}'`, { env });
    expect(setup.code, setup.output).toBe(0);
    // etcd frees the pages with later commits, and `verify` writes a key.
    const verify = async () => (await project.run(["verify"])).output;
    await expect.poll(verify, { timeout: 60_000 }).toMatch(/fragmentation\n[^→]*etcd-1/);
    const root = `/proc/${project.pid("etcd-1")}/root`;
    const leaveFree = (megabytes: number): void => {
      rmSync(`${root}${folder}/filler`, { force: true });
      const { bavail, bsize } = statfsSync(root + folder);
      writeFileSync(`${root}${folder}/filler`, Buffer.alloc(bavail * bsize - megabytes * 1e6));
    };

    leaveFree(10);
    let neededMb = 0;
    for (const command of ["defrag", "maintain"]) {
      const { code, output } = await project.run([command]);
      console.log(output);
      expect(code).toBeGreaterThan(0);
      const advice =
        /the disk of etcd-1 is full: defragmenting needs (\d+) MB.*\n +on etcd-1, delete .*?: (.*)/;
      expect(output).toMatch(advice);
      const [, needed, file = ""] = advice.exec(output)!;
      rmSync(root + file);
      expect(readdirSync(root + folder).join()).not.toContain("db.tmp");
      neededMb = Number(needed);
    }
    leaveFree(neededMb);
    expect(await project.succeeds("maintain")).toMatch(/defragmentation +ok +freed .*etcd-1/);
    expect(await project.succeeds("etcdctl", "get", "/kept"), "lost write").toContain("yes");
  },
  HANG_MS,
);
