import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Architecture } from "../../../../lib/cluster/etcd-release";
import { trustCa } from "../image/trust-ca";
import { writeMachineFile } from "../image/write-file";
import { MTU_BYTES, NIC } from "../network/router-ports";
import type { VpcNetwork } from "../network/vpc-network";
import type { DataVolume } from "./data-volume";
import type { MachineHost } from "./machine-host";

/** Debian packages that this machine needs, with their programs. */
export const QEMU_PACKAGES = {
  "qemu-system-x86": ["qemu-system-x86_64"],
  "qemu-system-arm": ["qemu-system-aarch64"],
  kmod: ["depmod"],
} as const;

const BOARDS = {
  amd64: { qemu: "qemu-system-x86_64 -M q35 -cpu Nehalem", serialPort: "ttyS0" },
  arm64: { qemu: "qemu-system-aarch64 -M virt -cpu neoverse-n1", serialPort: "ttyAMA0" },
} as const;

/** On a busy host, the guest is too slow for systemd's defaults, such as 25 s for a call of systemctl. */
const LONG_TIMEOUTS = "systemd.setenv=SYSTEMD_BUS_TIMEOUT=600 systemd.default_timeout_start_sec=600";

/**
 * If a guest can have only one processor, QEMU before 8.1 leaves out its memory barriers, and a disk can miss a request
 * forever: https://gitlab.com/qemu-project/qemu/-/commit/c914d46d0a645e7c633292146f4e38c945d4f847
 */
const PROCESSORS = "-smp 1,maxcpus=2";

/**
 * Runs a program with a high priority. With a fifth of a core, the guest misses fixed time limits of D-Bus and etcdctl.
 * Linux may divide the processor among sessions first: see "The autogroup feature" in sched(7).
 */
const WITH_PRIORITY = ["setsid", "sh", "-c", 'echo -10 >/proc/self/autogroup; exec nice -n -10 "$@"', "sh"];

/** Runs the test's commands, one at a time. It uses a serial port, because the security group has no port for it. */
const AGENT = `
import json, subprocess
port = open("/dev/virtio-ports/agent", "r+b", 0)
for line in port:
    done = subprocess.run(json.loads(line), capture_output=True, text=True, errors="replace")
    result = json.dumps({"exitCode": done.returncode, "stdout": done.stdout, "stderr": done.stderr})
    with open(port.fileno(), "w", closefd=False) as output:
        print(result, file=output)
`;

const AGENT_FILES = {
  "opt/lab-agent.py": AGENT,
  "etc/systemd/system/lab-agent.service": "[Service]\nExecStart=/usr/bin/python3 /opt/lab-agent.py\n",
  "etc/udev/rules.d/99-lab-agent.rules":
    'ATTR{name}=="agent", TAG+="systemd", ENV{SYSTEMD_WANTS}="lab-agent.service"\n',
};

const CREATE_ROOT_DISK = `
mount -t overlay overlay -o "lowerdir=$1/own:$2" "$1/root"
mkfs.ext4 -q -d "$1/root" "$1/root.img" 4G
umount "$1/root"
ln -s "$2"/boot/vmlinuz-* "$1/kernel"
`;

/** Extends the router's cable to QEMU, and prints the MAC address that the guest takes over. */
const BRIDGE = `
ip netns exec "$1" cat /sys/class/net/${NIC}/address
ip -netns "$1" -batch - <<END
link add switch up type bridge
tuntap add guest mode tap
link set guest mtu ${MTU_BYTES} master switch up
link set ${NIC} address 02:00:00:00:00:01 master switch up
END
`;

interface VirtualMachineOptions {
  readonly host: MachineHost;
  readonly network: VpcNetwork;
  /** Name of the member. */
  readonly name: string;
  readonly architecture: Architecture;
  /** Folder of the read-only image. */
  readonly rootFileSystem: string;
  /** The CA of the lab's S3. */
  readonly caPem: string;
}

interface CommandResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

interface Qemu {
  readonly process: ChildProcess;
  readonly monitor: Duplex;
  readonly agent: Duplex;
  readonly results: AsyncIterator<string>;
}

/**
 * A machine with its own kernel, in QEMU with software emulation. QEMU runs in a network namespace whose only link goes
 * to the lab's router, and exits with the lab.
 */
export class VirtualMachine {
  /** Output of the serial console, and QEMU's errors, since the last power-on. */
  console = "";
  private qemu: Qemu | undefined;
  private macAddress = "";

  private constructor(private readonly options: VirtualMachineOptions) {}

  static async create(options: VirtualMachineOptions): Promise<VirtualMachine> {
    const { host, network, name, rootFileSystem, caPem } = options;
    const machine = new VirtualMachine(options);
    await host.shell('mkdir -p -m 0755 "$1/own" "$1/root"; ip netns add "$2"', machine.folder, name);
    const ownFiles = host.outside(`${machine.folder}/own`);
    await trustCa(ownFiles, caPem);
    for (const [path, content] of Object.entries(AGENT_FILES))
      await writeMachineFile(ownFiles, path, content);
    await host.shell(CREATE_ROOT_DISK, machine.folder, rootFileSystem);
    await network.plugIn(name);
    machine.macAddress = await host.shell(BRIDGE, name);
    return machine;
  }

  get name(): string {
    return this.options.name;
  }

  get isOn(): boolean {
    return this.qemu?.process.exitCode === null && this.qemu.process.signalCode === null;
  }

  /** @param volume a volume that is attached from the start */
  powerOn(volume?: DataVolume): void {
    const { qemu, serialPort } = BOARDS[this.options.architecture];
    const words = [
      `nsenter --net=/run/netns/${this.name} ${qemu} -accel tcg -m 2048 -nodefaults -display none -no-reboot`,
      `${PROCESSORS} -pidfile pid -serial stdio -device virtio-rng-pci`,
      "-chardev socket,id=monitor,fd=3 -mon monitor",
      "-chardev socket,id=agent,fd=4 -device virtio-serial-pci -device virtserialport,chardev=agent,name=agent",
      "-netdev tap,id=vpc,ifname=guest,script=no,downscript=no",
      `-device virtio-net-pci,netdev=vpc,romfile=,mac=${this.macAddress}`,
      "-drive file=root.img,format=raw,if=none,id=root -device nvme,drive=root,serial=root",
      "-device pcie-root-port,id=hotplug-port,chassis=1",
      ...(volume === undefined ? [] : [`-drive ${driveOf(volume)} -device ${deviceOf(volume)}`]),
    ].flatMap((line) => line.split(" "));
    const kernelOptions = `root=/dev/nvme0n1 rootwait rw console=${serialPort} mitigations=off panic=-1`;
    const command = [...words, "-kernel", "kernel", "-append", `${kernelOptions} ${LONG_TIMEOUTS}`];
    const [file, ...args] = this.options.host.namespace.command([...WITH_PRIORITY, ...command], this.folder);
    const child = spawn(file, args, { stdio: ["ignore", "pipe", "pipe", "pipe", "pipe"] });
    const [monitor, agent] = child.stdio.slice(3) as [Duplex, Duplex];
    this.console = "";
    for (const stream of [child.stdout!, child.stderr!])
      stream.setEncoding("utf8").on("data", (text: string) => (this.console += text));
    monitor.resume();
    this.qemu = { process: child, monitor, agent, results: createInterface(agent)[Symbol.asyncIterator]() };
  }

  /** Plugs a volume into the running machine. */
  attach(volume: DataVolume): void {
    this.running.monitor.write(`drive_add 0 ${driveOf(volume)}\ndevice_add ${deviceOf(volume)}\n`);
  }

  /** The guest loses its page cache. The disks keep all that it has sent to them. */
  async cutPower(): Promise<void> {
    const exit = once(this.running.process, "close");
    await this.options.host.shell('kill -9 "$(cat "$1/pid")"', this.folder);
    await exit;
  }

  /** @throws Error as soon as the machine is off, has no user data, or reports that a program of ours has failed */
  async waitForConsole(expected: RegExp): Promise<void> {
    for (;;) {
      const failure = /(etcd-[\w-]+: FAILED|Used fallback datasource).*\r?\n/.exec(this.console)?.[0];
      if (failure !== undefined) throw new Error(failure.trim());
      if (expected.test(this.console)) return;
      if (!this.isOn) throw new Error(`${this.name} is off`);
      await sleep(200);
    }
  }

  /** Runs a program as root. */
  async exec(words: readonly string[]): Promise<CommandResult> {
    const { agent, results } = this.running;
    agent.write(`${JSON.stringify(["env", ...words])}\n`);
    const result = await results.next();
    if (result.done === true) throw new Error(`${this.name} is off`);
    return JSON.parse(result.value) as CommandResult;
  }

  /**
   * Runs a program as root, and returns its output.
   * @throws Error with its error output if it fails
   */
  async run(words: readonly string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.exec(words);
    if (exitCode !== 0) throw new Error(`${this.name}: ${words.join(" ")}: exit code ${exitCode}\n${stderr}`);
    return stdout;
  }

  private get running(): Qemu {
    if (this.qemu === undefined || !this.isOn) throw new Error(`${this.name} is off`);
    return this.qemu;
  }

  private get folder(): string {
    return `${this.options.host.disks}/${this.name}`;
  }
}

const driveOf = ({ file }: DataVolume): string => `file=${file},format=raw,if=none,id=data`;
const deviceOf = ({ serial }: DataVolume): string => `nvme,drive=data,bus=hotplug-port,serial=${serial}`;
