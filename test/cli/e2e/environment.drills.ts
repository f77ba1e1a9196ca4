import { expect, test } from "vitest";
import { processesIn } from "../../scenarios/drivers/local";
import { CliProject } from "../../support/cli";

const TEST_MS = 240_000;

test(
  "up and down: find running members after the project was moved, or its files were deleted",
  async () => {
    const project = await CliProject.create();
    const run = async (line: string): Promise<string> => {
      const { code, output } = await project.shell(line);
      expect(code, output).toBe(0);
      return output;
    };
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
  2 * TEST_MS,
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
  TEST_MS,
);
