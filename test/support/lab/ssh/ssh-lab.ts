import { randomUUID } from "node:crypto";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { stringify } from "yaml";
import type { ClusterDefinition } from "../../../../lib/cluster/definition";
import { OPERATOR, pkiLayout } from "../../../../lib/cluster/pki-layout";
import type { SettingsInput } from "../../../../lib/cluster/settings";
import { packageRoot } from "../../../../lib/common/package-root";
import { releaseMirror, type ReleaseMirror } from "../../aws/release-mirror";
import { startCaptured, type CliResult, type RunningCli } from "../../captured-program";
import { defaultEtcd, type TestEtcd } from "../../etcd";
import type { TlsFiles } from "../../load/etcd-connection";
import { NetworkNamespace } from "../../network/network-namespace";
import { Reaper } from "../../reaper";
import { areAllRun } from "../../skip";
import { expectSuccess } from "../../succeeds";
import { temporaryFolder } from "../../temporary-folder";
import { HANG_MS } from "../../timeouts";
import { Machine } from "../hypervisor/machine";
import { MachineHost } from "../hypervisor/machine-host";
import { DEBIAN_12 } from "../image/debian-12";
import { rootFileSystem } from "../image/root-file-system";
import { FINGERPRINT, FIRST_BOOT, prepareRoot, USER, WAIT_FOR_SSHD } from "./machine-setup";

export const CLUSTER_NAME = "prod";
export const OPERATOR_ADDRESS = "192.168.186.1";
export const THREE = ["etcd01", "etcd02", "etcd03"] as const;
export const CLI = [process.execPath, join(packageRoot(), "bin", "cdktf-etcd")] as const;

/** Last byte of the first machine's address. */
const FIRST_HOST = 141;

/** Creates the bridge, the operator's key, and an `ssh` that reads the lab's configuration instead of the user's. */
const PREPARE_OPERATOR = `
ip link add name lan address 02:00:00:00:00:01 type bridge
ip address add ${OPERATOR_ADDRESS}/24 dev lan
ip link set lan up
mkdir -p "$1/bin"
ssh-keygen -q -t ed25519 -N '' -C '' -f "$1/key"
printf '#!/bin/sh\\nexec "%s" -F "%s" "$@"\\n' "$(command -v ssh)" "$1/config" >"$1/bin/ssh"
chmod +x "$1/bin/ssh"
`;

/** The MAC address follows from the IP address, so that ARP caches stay valid. There is no default route. */
const PLUG_IN = `
name=$1 address=$2 host=\${2##*.}
ip link delete "lan-$host" 2>/dev/null || true
ip link add "lan-$host" type veth peer name eth0 address "$(printf 02:00:00:00:00:%02x "$host")" netns "$name"
ip link set "lan-$host" master lan up
ip -n "$name" address add "$address/24" dev eth0
ip -n "$name" link set eth0 up
`;

export interface LabMember {
  readonly name: string;
  readonly address: string;
  readonly clientAddress?: string;
  readonly sshHost?: string;
  readonly hostKey?: string;
}

export interface LabDefinition {
  /** A string is the name of both the member and its machine. */
  readonly members?: readonly (string | LabMember)[] | undefined;
  readonly ssh?: { readonly user?: string; readonly port?: number; readonly membersFrom?: string };
  readonly settings?: SettingsInput;
  readonly etcd?: TestEtcd;
  /** More keys of `etcd`. */
  readonly keys?: ClusterDefinition["etcd"];
  readonly backup?:
    false | { readonly folder?: string; readonly maxDiskPercent?: number; readonly copyCommand?: string };
  readonly tls?: ClusterDefinition["tls"];
  readonly auth?: boolean | "keep" | undefined;
  readonly clients?: ClusterDefinition["clients"];
}

/**
 * Machines with sshd in an isolated network, and an operator with a project folder. Only the operator can reach the
 * release mirror. This file does not import vitest, because a benchmark uses it.
 */
export class SshLab {
  private readonly machines = new Map<string, Machine>();
  private readonly knownHosts = new Map<string, string>();
  private readonly checksums = new Map<string, string>();
  private definition: LabDefinition = { ssh: { user: USER } };

  private constructor(
    readonly folder: string,
    readonly host: MachineHost,
    readonly mirror: ReleaseMirror,
    private readonly etcd: TestEtcd,
    private readonly reaper: Reaper,
  ) {
    this.checksums.set(mirror.release, mirror.sha256);
  }

  /** Boots empty machines, and defines a member for each. The caller must dispose of the lab. */
  static async create(names: readonly string[] = THREE, etcd?: TestEtcd): Promise<SshLab> {
    etcd ??= await defaultEtcd();
    const folder = temporaryFolder("ssh-lab");
    const reaper = new Reaper(folder);
    const namespace = await NetworkNamespace.create();
    const host = await MachineHost.create(namespace);
    const lab = new SshLab(folder, host, await releaseMirror(namespace, etcd), etcd, reaper);
    try {
      await host.shell(PREPARE_OPERATOR, join(folder, "ssh"));
      await lab.configureSsh();
      await lab.add(...names);
      await lab.define({ members: names });
      return lab;
    } catch (error) {
      await lab.dispose();
      throw error;
    }
  }

  machine(name: string): Machine {
    const machine = this.machines.get(name);
    if (machine !== undefined) return machine;
    throw new Error(`no machine ${name}; machines: ${[...this.machines.keys()].join(", ")}`);
  }

  address(name: string): string {
    return this.machine(name).address;
  }

  endpoint(name: string): string {
    return `https://${this.address(name)}:2379`;
  }

  /** The operator's certificate files. */
  get tls(): TlsFiles {
    const { clientCa, client } = pkiLayout({ name: CLUSTER_NAME, target: "ssh" });
    const { certFile, keyFile } = client(OPERATOR);
    const path = (file: string): string => join(this.folder, file);
    return { caFile: path(clientCa.certFile), certFile: path(certFile), keyFile: path(keyFile) };
  }

  /** Changes `cluster.yaml`. Other keys keep their values. */
  async define(changes: LabDefinition): Promise<void> {
    this.definition = { ...this.definition, ...changes };
    const { members, ssh, settings, backup, tls, auth, clients, etcd = this.etcd } = this.definition;
    const { release } = etcd;
    if (!this.checksums.has(release)) this.checksums.set(release, await this.mirror.add(etcd));
    const sha256 = { [this.mirror.architecture]: this.checksums.get(release) };
    const definition = {
      name: CLUSTER_NAME,
      target: "ssh",
      members: members?.map((one) =>
        typeof one === "string" ? { name: one, address: this.address(one) } : one,
      ),
      ssh,
      tls,
      auth,
      clients,
      etcd: {
        release,
        sha256,
        downloadBaseUrl: this.mirror.server.url,
        settings,
        backup,
        ...this.definition.keys,
      },
    };
    await this.write("cluster.yaml", stringify(definition));
  }

  async write(file: string, text: string): Promise<void> {
    await mkdir(dirname(join(this.folder, file)), { recursive: true });
    await writeFile(join(this.folder, file), text);
  }

  /** Replaces the operator's SSH configuration. @param sections `Host` sections, which override the defaults */
  configureSsh(sections = ""): Promise<void> {
    const defaults = [
      "Host *",
      `IdentityFile "${this.folder}/ssh/key"`,
      "IdentityAgent none",
      // The default algorithms take more processor time.
      "KexAlgorithms curve25519-sha256",
      "Ciphers aes128-gcm@openssh.com",
      `UserKnownHostsFile "${this.folder}/ssh/known_hosts"`,
      "GlobalKnownHostsFile /dev/null",
    ];
    return this.write("ssh/config", [sections, ...defaults, ""].join("\n"));
  }

  /** Runs a command of `cdktf-etcd`. */
  run(...args: readonly string[]): Promise<CliResult> {
    return this.start([...CLI, ...args]).result;
  }

  /** Runs a command of `cdktf-etcd` that must succeed, and must not print a private key. */
  async runChecked(args: readonly string[]): Promise<CliResult> {
    const line = `$ cdktf-etcd ${args.join(" ")}`;
    const running = this.run(...args);
    const { output } = await running;
    if (areAllRun) console.log(`${line}\n${output}`);

    if (output.includes("PRIVATE KEY"))
      throw new Error(`the output contains a private key:\n${line}\n${output}`);
    return expectSuccess(running, async () => `${line}\n${output}\n${await this.journals()}`);
  }

  /** Like `runChecked`, but returns only the output. */
  async succeeds(...args: readonly string[]): Promise<string> {
    return (await this.runChecked(args)).output;
  }

  /** Runs shell commands as the operator, until one fails. */
  shell(commands: string, ...args: readonly string[]): Promise<CliResult> {
    return this.start(["/bin/sh", "-euc", commands, "sh", ...args]).result;
  }

  /** Starts a program as the operator, in its own process group. */
  start(words: readonly string[]): RunningCli {
    const env = {
      PATH: [join(this.folder, "ssh", "bin"), dirname(this.etcd.etcdctl), process.env["PATH"]].join(
        delimiter,
      ),
      HOME: this.folder,
      // The namespace has its own /run, so killed commands leave no files behind.
      TMPDIR: "/run",
      CDKTF_ETCD_CACHE_DIR: join(this.folder, "cache"),
      CHECKPOINT_DISABLE: "1",
    };
    return startCaptured(this.host.namespace.command(words, this.folder), { cwd: this.folder, env }, HANG_MS);
  }

  /** Runs shell commands as root on a machine, without SSH. @throws Error if one fails */
  async on(name: string, commands: string, ...args: readonly string[]): Promise<string> {
    return (await this.machine(name).run(["/bin/sh", "-euc", commands, "sh", ...args])).trim();
  }

  /** Boots empty machines at the next addresses, and accepts their host keys. In the drills, etcd03 has Debian 12. */
  async add(...names: readonly string[]): Promise<void> {
    const { host } = this;
    for (const name of names) {
      const image = await rootFileSystem(areAllRun && name === "etcd03" ? DEBIAN_12 : undefined);
      const address = `192.168.186.${FIRST_HOST + this.machines.size}`;
      const plugIn = async (): Promise<void> => {
        await host.shell(PLUG_IN, name, address);
      };
      const options = { host, name, address, rootFileSystem: image, prepareRoot, plugIn };
      this.machines.set(name, new Machine(options, randomUUID()));
    }
    await Promise.all(names.map((name) => this.firstBoot(name)));
    for (const name of names) await this.acceptHostKey(name);
  }

  /** Replaces a machine with an empty one at the same address. Its new host key is not accepted yet. */
  async replace(name: string): Promise<void> {
    await this.machine(name).cutPower();
    await this.machine(name).replaceInstance(randomUUID());
    await this.firstBoot(name);
  }

  /** Resolves when the operator can log in. */
  async powerOn(name: string): Promise<void> {
    await this.machine(name).powerOn();
    await this.on(name, WAIT_FOR_SSHD);
  }

  async reboot(name: string): Promise<void> {
    await this.machine(name).powerOff();
    await this.powerOn(name);
  }

  /** Cuts the power, and boots the machine again. */
  async powerCycle(name: string): Promise<void> {
    await this.machine(name).cutPower();
    await this.powerOn(name);
  }

  /** Ends all SSH sessions of a machine, and the programs that they run. */
  async dropSshConnections(name: string): Promise<void> {
    // systemctl reports an error if a process exits before it gets the signal.
    await this.on(name, "systemctl kill --signal=KILL ssh || true; systemctl restart ssh");
  }

  /** @returns `ssh-ed25519 AAAA…` */
  hostKey(name: string): Promise<string> {
    return this.on(name, "cat /etc/ssh/ssh_host_ed25519_key.pub");
  }

  async acceptHostKey(name: string): Promise<void> {
    await this.setKnownHost(name, await this.hostKey(name));
  }

  /** Replaces the machine's entry in the operator's known hosts, or removes it. */
  setKnownHost(name: string, key: string | undefined): Promise<void> {
    this.knownHosts.set(name, key === undefined ? "" : `${this.address(name)} ${key}\n`);
    return this.write("ssh/known_hosts", [...this.knownHosts.values()].join(""));
  }

  /**
   * Replaces the rules for incoming packets, until the machine is turned off.
   * @param rules in the syntax of nft(8), e.g. `tcp dport 2379 drop`
   */
  async firewall(name: string, ...rules: readonly string[]): Promise<void> {
    const commands = [
      "add table inet lab",
      "add chain inet lab input { type filter hook input priority 0; }",
      "flush chain inet lab input",
      ...rules.map((rule) => `add rule inet lab input ${rule}`),
    ];
    await this.host.shell('nsenter --net="/run/netns/$1" nft "$2"', name, commands.join("; "));
  }

  /** Lines that change if a file, a user or a unit changes on one of the machines, or if etcd restarts. */
  async fingerprint(names: readonly string[] = THREE): Promise<string[]> {
    const lines = names.map(async (name) =>
      (await this.on(name, FINGERPRINT)).split("\n").map((line) => `${name}: ${line}`),
    );
    return (await Promise.all(lines)).flat().toSorted();
  }

  /** The end of etcd's log on each running machine. */
  async journals(): Promise<string> {
    const journals = [...this.machines.values()]
      .filter(({ isOn }) => isOn)
      .map(({ name }) => this.on(name, "journalctl --quiet --unit=etcd --lines=10 | cut -c-400"));
    return (await Promise.all(journals)).join("\n");
  }

  async dispose(): Promise<void> {
    await this.host.namespace.remove();
    await this.host.sweep();
    await this.mirror.remove();
    await this.reaper.reap();
  }

  private async firstBoot(name: string): Promise<void> {
    await this.machine(name).powerOn();
    await this.on(name, FIRST_BOOT, await readFile(join(this.folder, "ssh", "key.pub"), "utf8"));
  }
}
