import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { runProgram, type ProgramResult } from "../../../../lib/common/run-program";
import { firstLine, unref } from "../../background-program";
import { HANG_MS } from "../../timeouts";
import type { DataVolume } from "./data-volume";
import type { MachineHost } from "./machine-host";

const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** A frozen machine does not react to signals. */
const GRACE_MS = 10_000;

/**
 * Boots the machine, and restarts it after a reboot, which nspawn reports with exit code 133. The open file keeps the
 * loop device attached: the kernel detaches it when the last process closes it.
 *
 * nspawn starts in the machine's network namespace: with --network-namespace-path, version 252 mounts the /sys of the
 * wrong namespace and drops CAP_NET_ADMIN.
 */
const RUN = `
name=$1 folder=$2 group=$3
# New processes in a control group that was killed are killed, too.
[ ! -d "$group" ] || find "$group" -depth -type d -exec rmdir {} +
mkdir -p "$group"
echo $$ >"$group/cgroup.procs"
while :; do
  set --
  if [ -e "$folder/volume" ]; then
    read -r file serial <"$folder/volume"
    device=$(losetup --associated "$file" --noheadings --output NAME)
    if [ -z "$device" ]; then
      device=$(losetup --find --show "$file")
      exec 9<>"$device"
      losetup --detach "$device"
    fi
    set -- --bind="$device:/dev/nvme1n1" --bind="$device:/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_$serial"
  fi
  status=0
  SYSTEMD_NSPAWN_API_VFS_WRITABLE=network nsenter --net="/run/netns/$name" systemd-nspawn --quiet --boot \\
    --directory="$folder/root" --machine="$name" --capability=CAP_NET_ADMIN --private-users=no --register=no --keep-unit \\
    --resolv-conf=off --timezone=off --link-journal=no --console=read-only "$@" || status=$?
  [ "$status" -eq 133 ] || break
done
# Also kills this shell, and the processes that keep later volumes attached.
echo 1 >"$group/cgroup.kill"
`;

/** Keeps the loop device of a volume attached while the machine is running. */
const HOLD = `
echo $$ >"$1/cgroup.procs"
device=$(losetup --find --show "$2")
exec 9<>"$device"
losetup --detach "$device"
stat --format='%Hr %Lr' "$device"
exec sleep infinity
`;

/** Creates a device node and its link in a running machine, which has no udev. */
const HOT_PLUG = `
mknod /dev/nvme1n1 b "$1" "$2"
mkdir -p /dev/disk/by-id
ln -s /dev/nvme1n1 "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_$3"
`;

interface MachineOptions {
  readonly host: MachineHost;
  readonly name: string;
  readonly address: string;
  /** Folder of the read-only image. */
  readonly rootFileSystem: string;
  /** Prepares an empty root disk before the first boot. Files in this folder replace those of the image. */
  prepareRoot(folder: string): Promise<void>;
  /** Creates the NIC in the network namespace with this name. */
  plugIn(name: string): Promise<void>;
}

/** A machine with systemd as process 1, its own address and its own disks. */
export class Machine {
  private running: ChildProcess | undefined;
  private volume: DataVolume | undefined;
  private printed = "";

  constructor(
    private readonly options: MachineOptions,
    /** Changes when the machine is replaced. */
    public instanceId: string,
  ) {}

  get name(): string {
    return this.options.name;
  }

  get address(): string {
    return this.options.address;
  }

  get isOn(): boolean {
    return this.running?.exitCode === null && this.running.signalCode === null;
  }

  /** Console output since the machine was created. */
  get console(): string {
    return this.printed;
  }

  /** Takes effect immediately. */
  async attach(volume: DataVolume): Promise<void> {
    if (this.volume === volume) return;
    await volume.ensure();
    this.volume = volume;
    await this.saveVolume(volume);
    if (!this.isOn) return;
    const words = [this.host.controlGroupOf(this.name), volume.file];
    const [file, ...args] = this.host.namespace.command(["/bin/sh", "-euc", HOLD, "sh", ...words], "/");
    const holder = spawn(file, args, { stdio: ["ignore", "pipe", "pipe"] });
    const numbers = await firstLine(holder);
    unref(holder);
    await this.run(["/bin/sh", "-euc", HOT_PLUG, "sh", ...numbers.split(" "), volume.serial]);
  }

  /** Takes effect at the next boot. */
  async detach(): Promise<void> {
    this.volume = undefined;
    await this.host.shell('rm -f "$1/volume"', this.folder);
  }

  /** Resolves when systemd is running. */
  async powerOn(): Promise<void> {
    if (this.isOn) return;
    const { host, name } = this.options;
    await this.volume?.waitUntilFree();
    await this.ensureRoot();
    await host.shell('ip netns delete "$1" 2>/dev/null || true; ip netns add "$1"', name);
    await this.options.plugIn(name);
    const words = ["/bin/sh", "-euc", RUN, "sh", name, this.folder, host.controlGroupOf(name)];
    const [file, ...args] = host.namespace.command(words, "/");
    const child = spawn(file, args, { stdio: ["ignore", "pipe", "pipe"] });
    unref(child);
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => (this.printed += text));
    this.running = child;
    const until = Date.now() + HANG_MS;
    while ((await this.leader()) === undefined) {
      if (!this.isOn || Date.now() > until) throw new Error(`${name} did not start:\n${this.printed}`);
      await sleep(20);
    }
  }

  /** Shuts the machine down with a signal to systemd, and waits until it is off. */
  async powerOff(): Promise<void> {
    const leader = await this.leader();
    if (leader === undefined || this.running === undefined) return;
    const exit = once(this.running, "exit");
    // SIGRTMIN+4, for which Node has no name: https://man7.org/linux/man-pages/man1/systemd.1.html#SIGNALS
    await runProgram("kill", ["-s", "RTMIN+4", String(leader)]);
    const isOff = await Promise.race([exit.then(() => true), sleep(HANG_MS, false, { ref: false })]);
    if (!isOff) throw new Error(`${this.name} did not shut down:\n${this.printed.slice(-2000)}`);
    await this.waitUntilExited();
  }

  /** Turns the power off without a shutdown. */
  async cutPower(): Promise<void> {
    if (!this.isOn || this.running === undefined) return;
    const exit = once(this.running, "exit");
    await this.control("cgroup.kill", "1");
    await exit;
    await this.waitUntilExited();
  }

  /** PID of a service's first process, outside of the machine. */
  async pidOf(service: string): Promise<number> {
    const group = this.host.outside(this.host.controlGroupOf(this.name));
    return parseInt(await readFile(`${group}/payload/system.slice/${service}/cgroup.procs`, "utf8"), 10);
  }

  /** Suspends all processes of the machine. */
  freeze(): Promise<void> {
    return this.control("cgroup.freeze", "1");
  }

  thaw(): Promise<void> {
    return this.control("cgroup.freeze", "0");
  }

  /** Deletes the root disk, so that the next boot is the first one of a new instance. The machine must be off. */
  async replaceInstance(instanceId: string): Promise<void> {
    if (this.isOn) throw new Error(`${this.name} is on`);
    await this.host.shell('! mountpoint -q "$1/root" || umount --lazy "$1/root"; rm -rf "$1"', this.folder);
    if (this.volume !== undefined) await this.saveVolume(this.volume);
    this.instanceId = instanceId;
  }

  /**
   * Runs a program as root. After the time limit, it is killed with its child processes.
   * @throws Error if the machine is off
   */
  async exec(words: readonly string[]): Promise<ProgramResult> {
    const leader = await this.leader();
    if (leader === undefined) throw new Error(`${this.name} is off`);
    // The parent must be `timeout`. nsenter suspends itself when its child gets SIGSTOP, which systemd sends during a
    // shutdown. It would then never reap the child, and the machine would never exit.
    const enter = [
      `--target=${leader}`,
      "--no-fork",
      "--mount",
      "--uts",
      "--ipc",
      "--net",
      "--pid",
      "--cgroup",
    ];
    const limited = ["timeout", "--signal=KILL", String(HANG_MS / 1000), ...words];
    const env = { PATH, HOME: "/root", LC_ALL: "C" };
    return runProgram("nsenter", [...enter, "--", ...limited], { timeoutMs: HANG_MS + GRACE_MS, env });
  }

  /**
   * Runs a program as root, and returns its output.
   * @throws Error with its error output if it fails
   */
  async run(words: readonly string[]): Promise<string> {
    const { failure, stdout, stderr } = await this.exec(words);
    if (failure !== undefined) throw new Error(`${this.name}: ${words.join(" ")}: ${failure}\n${stderr}`);
    return stdout;
  }

  private get host(): MachineHost {
    return this.options.host;
  }

  private get folder(): string {
    return `${this.host.disks}/${this.name}`;
  }

  /** Writes the volume for the next boot, which may be a reboot by the machine itself. */
  private async saveVolume(volume: DataVolume): Promise<void> {
    const line = 'mkdir -p "$1"; echo "$2 $3" >"$1/volume"';
    await this.host.shell(line, this.folder, volume.file, volume.serial);
  }

  /** Mounts the root disk: the image with an overlay, which is kept between boots. */
  private async ensureRoot(): Promise<void> {
    const created = await this.host.shell(
      'mountpoint -q "$1/root" || { mkdir -p "$1/upper" "$1/work" "$1/root"; chmod 0755 "$1/upper"; echo created; }',
      this.folder,
    );
    if (created === "") return;
    await this.options.prepareRoot(this.host.outside(`${this.folder}/upper`));
    await this.host.shell(
      'mount -t overlay overlay -o "lowerdir=$2,upperdir=$1/upper,workdir=$1/work" "$1/root"',
      this.folder,
      this.options.rootFileSystem,
    );
  }

  /** PID of the machine's first process, outside of the machine. It changes with each reboot. */
  private async leader(): Promise<number | undefined> {
    if (!this.isOn) return undefined;
    const group = this.host.outside(this.host.controlGroupOf(this.name));
    const processes = await readFile(`${group}/payload/init.scope/cgroup.procs`, "utf8").catch(() => "");
    const [first = ""] = processes.split("\n");
    return first === "" ? undefined : Number(first);
  }

  /**
   * Waits until all processes have exited, which takes a moment after a kill. Then deletes the network namespace, which
   * would continue to respond for the machine.
   */
  private async waitUntilExited(): Promise<void> {
    const events = this.host.outside(`${this.host.controlGroupOf(this.name)}/cgroup.events`);
    while (!/^populated 0$/m.test(await readFile(events, "utf8"))) await sleep(10);
    await this.host.shell('ip netns delete "$1"', this.name);
  }

  private async control(file: string, value: string): Promise<void> {
    await writeFile(this.host.outside(`${this.host.controlGroupOf(this.name)}/${file}`), value);
  }
}
