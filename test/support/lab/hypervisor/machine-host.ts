import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { unref } from "../../background-program";
import { shell } from "../../network/namespace-shell";
import type { NetworkNamespace } from "../../network/network-namespace";

/** A folder that always exists (https://refspecs.linuxfoundation.org/FHS_3.0), and that no program here uses. */
const DISKS = "/media";
const CONTROL_GROUPS = "/sys/fs/cgroup";

/**
 * Options such as `nsdelegate` apply to the whole host, and each mount replaces them, so this repeats the current ones:
 * https://docs.kernel.org/admin-guide/cgroup-v2.html#mounting
 */
export const MOUNT_CONTROL_GROUPS = `
options=$(findmnt --first-only --noheadings --types cgroup2 --output FS-OPTIONS) || options=rw
[ -e ${CONTROL_GROUPS}/cgroup.controllers ] || mount -t cgroup2 -o "$options" cgroup2 ${CONTROL_GROUPS}
`;

/** The kernel refuses to remove a control group that has processes. */
const REMOVE_CONTROL_GROUPS = `find ${CONTROL_GROUPS}/"$1" -depth -type d -exec rmdir {} +`;

/**
 * systemd-nspawn uses the control groups at /sys/fs/cgroup. This must be version 2 for systemd 256 and later, but this
 * machine may have version 1, too. /run is separate, because systemd-nspawn leaves files there, and `ip netns` the
 * names of network namespaces.
 */
const PREPARE = `
mount -t sysfs sysfs /sys
${MOUNT_CONTROL_GROUPS}
mount -t tmpfs -o mode=0755 tmpfs ${DISKS}
mount -t tmpfs -o mode=0755 tmpfs /run
mkdir /run/netns
sysctl -qw net.ipv4.ip_forward=1
# An earlier lab with the same PID may have been killed together with its sweeper.
[ ! -d ${CONTROL_GROUPS}/"$1" ] || ${REMOVE_CONTROL_GROUPS}
mkdir ${CONTROL_GROUPS}/"$1" ${DISKS}/"$1"
`;

/**
 * Removes the control groups, which are not deleted with the namespace. They are busy until the last process has
 * exited. The script ignores the signals that systemd sends to all processes of a closed session.
 */
const SWEEP = `
trap '' TERM HUP
cat >/dev/null
${MOUNT_CONTROL_GROUPS}
attempt=0
while [ -d ${CONTROL_GROUPS}/"$1" ] && [ "$attempt" -lt 300 ]; do
  ${REMOVE_CONTROL_GROUPS} 2>/dev/null
  attempt=$((attempt + 1))
  sleep 0.1
done
`;

/**
 * The environment of the machines: a namespace with disks in memory, and a control group. It is removed with the
 * namespace or with this process.
 */
export class MachineHost {
  private constructor(
    readonly namespace: NetworkNamespace,
    private readonly controlGroup: string,
    private readonly sweeper: ChildProcess,
  ) {}

  static async create(namespace: NetworkNamespace): Promise<MachineHost> {
    const controlGroup = controlGroupName(namespace.initPid);
    const sweep = ["--mount", "--propagation", "private", "/bin/sh", "-c", SWEEP, "sh", controlGroup];
    // In a new session, so that Ctrl-C does not kill it.
    const sweeper = spawn("unshare", sweep, {
      cwd: "/",
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    unref(sweeper);
    const host = new MachineHost(namespace, controlGroup, sweeper);
    await host.shell(PREPARE, controlGroup);
    return host;
  }

  /** Folder for disks inside the namespace, with a unique name. */
  get disks(): string {
    return `${DISKS}/${this.controlGroup}`;
  }

  /** Path of a file in the namespace, as this process sees it. */
  outside(path: string): string {
    return `/proc/${this.namespace.initPid}/root${path}`;
  }

  /** Path of a machine's control group inside the namespace. */
  controlGroupOf(machine: string): string {
    return `${CONTROL_GROUPS}/${this.controlGroup}/${machine}`;
  }

  /**
   * Runs shell commands, and returns their output.
   * @throws Error with the error output if a command fails
   */
  async shell(commands: string, ...args: readonly string[]): Promise<string> {
    return (await shell(this.namespace, commands, ...args)).trim();
  }

  /** Waits for the end of the namespace, and removes what is left. */
  async sweep(): Promise<void> {
    if (this.sweeper.exitCode !== null || this.sweeper.signalCode !== null) return;
    this.sweeper.ref();
    const exit = once(this.sweeper, "exit");
    this.sweeper.stdin?.end();
    await exit;
  }
}

export function controlGroupName(initPid: number): string {
  return `cdktf-etcd-lab-${initPid}`;
}
