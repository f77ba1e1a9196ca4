import { expect, onTestFinished, test, vi } from "vitest";
import { runProgram } from "../../../../lib/common/run-program";
import { NetworkNamespace } from "../../network/network-namespace";
import { HANG_MS } from "../../timeouts";
import { labProblem } from "../image/requirements";
import { SshLab } from "../ssh/ssh-lab";
import { controlGroupName, MachineHost, MOUNT_CONTROL_GROUPS } from "./machine-host";

test.skipIf(labProblem() !== undefined)("control groups: are mounted with the host's options", async () => {
  // Real options would apply to this whole machine, so findmnt reads the table of a host with systemd instead.
  const host = `
    mount -t tmpfs tmpfs /sys
    echo '35 24 0:30 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate,memory_recursiveprot' >/sys/table
    findmnt() { command findmnt --tab-file /sys/table "$@"; }
    mount() { echo "$@"; }`;
  const { stdout } = await runProgram("unshare", ["--mount", "sh", "-euc", host + MOUNT_CONTROL_GROUPS]);
  expect(stdout).toContain("-o rw,nsdelegate,memory_recursiveprot ");
});

test.skipIf(labProblem() !== undefined)("control groups: replace those of a killed lab", async () => {
  const namespace = await NetworkNamespace.create();
  onTestFinished(() => namespace.remove());
  const stale = `/sys/fs/cgroup/${controlGroupName(namespace.initPid)}/etcd-0`;
  await runProgram("unshare", ["--mount", "sh", "-euc", `${MOUNT_CONTROL_GROUPS} mkdir -p ${stale}`]);

  const host = await MachineHost.create(namespace);
  onTestFinished(() => host.sweep());

  expect(await host.shell('ls "$1"', host.controlGroupOf(""))).not.toContain("etcd-0");
});

test.skipIf(labProblem() !== undefined)(
  "test machine: shuts down while a command is running on it",
  { timeout: 2 * HANG_MS },
  async () => {
    const lab = await SshLab.create(["one"]);
    onTestFinished(() => lab.dispose());
    const machine = lab.machine("one");
    const command = machine.exec(["/bin/sh", "-c", "touch /run/started; exec sleep infinity"]);
    await vi.waitFor(() => lab.on("one", "test -e /run/started"), { timeout: HANG_MS });

    await machine.powerOff();

    expect(machine.isOn).toBe(false);
    expect((await command).failure).toBeDefined();
  },
);
