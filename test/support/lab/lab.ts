import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { quorum, type AwsCluster } from "../../../lib/cluster/cluster";
import { defineCluster } from "../../../lib/cluster/define";
import type { ClusterDefinition } from "../../../lib/cluster/definition";
import { OPERATOR, pkiLayout } from "../../../lib/cluster/pki-layout";
import type { SettingsInput } from "../../../lib/cluster/settings";
import { TIMEOUT_VARIABLE } from "../../../lib/terraform/deploy-variables";
import type { VerificationJson } from "../../../lib/verification/printers/json";
import { AwsProject, DEPLOY_OPTIONS, PARALLEL } from "../aws/aws-project";
import type { AwsInstance, AwsState } from "../aws/aws-state";
import { releaseMirror, type ReleaseMirror } from "../aws/release-mirror";
import type { CliResult } from "../cli";
import type { TestEtcd } from "../etcd";
import type { TlsFiles } from "../load/etcd-connection";
import { HANG_MS } from "../timeouts";
import { bootProblems } from "./boot-check";
import { DataVolume } from "./hypervisor/data-volume";
import { Machine } from "./hypervisor/machine";
import { MachineHost } from "./hypervisor/machine-host";
import { rootFileSystem } from "./image/root-file-system";
import { trustCa } from "./image/trust-ca";
import { overrideUnits } from "./image/unit-overrides";
import { writeMachineFile } from "./image/write-file";
import { labDefinition, REGION, sessionManagerDefinition } from "./lab-definition";
import type { Refusal } from "./network/packet-filter";
import { VpcNetwork } from "./network/vpc-network";
import { memberOf } from "./network/vpc-plan";
import { Ec2Services } from "./services/ec2-services";
import { installAgent, useSessionManager, VPC_GROUP_ID } from "./services/session-manager";
import { StateFollower } from "./state-follower";

const PEER_PORT = 2380;

/** Time limit for the check at the end of a deploy. */
export const DEPLOY_TIMEOUT = { [TIMEOUT_VARIABLE]: `${HANG_MS / 1000}s` } as const;

export interface Verification {
  readonly code: number | null;
  readonly report: VerificationJson;
  /** Failed checks with their reasons and members. */
  readonly failures: readonly {
    readonly member: string | null;
    readonly check: string;
    readonly reason: string;
  }[];
}

/**
 * An emulated AWS whose instances are real machines. They boot with the user data, addresses,
 * disks, roles and security groups that a deploy has created in the emulator.
 */
export class Lab {
  /** Members whose next instance cannot reach the others. */
  readonly cutOffAtBoot = new Set<string>();
  /** Member whose agent of Session Manager IAM refuses at its first start. If set, all new machines have an agent. */
  refusedAgent: string | undefined;
  /** More files in the image of new instances, as in the user's own AMI. The paths are absolute. */
  readonly imageFiles: { readonly path: string; readonly content: string }[] = [];
  /** Instances that were stopped through AWS while the quorum needed them. */
  readonly unsafeStops: string[] = [];
  /** Gets a line when a machine starts, stops or gets its volume. */
  log = (line: string): void => console.log(line);
  private readonly machinesByName = new Map<string, Machine>();
  /** The emulator's instance for each machine. The lab may have replaced it by another one. */
  private readonly emulated = new Map<string, string>();
  private readonly volumes = new Map<string, DataVolume>();
  private readonly repairs = new Set<() => Promise<void>>();
  private readonly follower: StateFollower;

  private constructor(
    readonly project: AwsProject,
    readonly cluster: AwsCluster,
    readonly mirror: ReleaseMirror,
    readonly host: MachineHost,
    readonly network: VpcNetwork,
    readonly services: Ec2Services,
    private readonly image: string,
  ) {
    this.follower = new StateFollower(project.emulator, (state) => this.applyState(state));
  }

  /**
   * Starts everything except the machines. The caller must dispose of it, even if a test fails.
   * @param etcd the members' etcd. @default - the default release
   * @param sessionManager whether commands reach the members only through `aws ssm start-session`
   * @param base a definition to adapt to the lab, without Session Manager
   */
  static async create({
    etcd,
    sessionManager = false,
    base,
  }: { etcd?: TestEtcd | undefined; sessionManager?: boolean; base?: ClusterDefinition } = {}): Promise<Lab> {
    const image = await rootFileSystem();
    const project = await AwsProject.create({ definition: "", region: REGION });
    let mirror: ReleaseMirror | undefined;
    let host: MachineHost | undefined;
    try {
      mirror = await releaseMirror(project.namespace, etcd);
      const definition = sessionManager
        ? await sessionManagerDefinition(mirror, project.emulator)
        : labDefinition(mirror, base);
      const cluster = defineCluster({ ...definition, target: "aws" });
      await project.write("cluster.yaml", stringify(definition));
      host = await MachineHost.create(project.namespace);
      const network = await VpcNetwork.create(project.namespace);
      const services = await Ec2Services.start(project.namespace, project.emulator);
      if (sessionManager) await useSessionManager(project, host);
      return new Lab(project, cluster, mirror, host, network, services, image);
    } catch (error) {
      await project.dispose();
      await host?.sweep();
      await mirror?.remove();
      throw error;
    }
  }

  get machines(): readonly Machine[] {
    return [...this.machinesByName.values()].toSorted((a, b) => a.name.localeCompare(b.name));
  }

  /** Returns the machine of a member. */
  machine(name: string): Machine {
    const machine = this.machinesByName.get(name);
    if (machine !== undefined) return machine;
    throw new Error(`no machine ${name}; machines: ${[...this.machinesByName.keys()].join(", ")}`);
  }

  get endpoints(): string[] {
    return this.machines.map(({ name }) => this.endpoint(name));
  }

  endpoint(name: string): string {
    return `https://${this.machine(name).address}:2379`;
  }

  /** Wraps the command of a client, which has a route to the members even if the operator has none. */
  readonly inVpc = (words: readonly string[]): [string, ...string[]] =>
    this.project.namespace.command(["setpriv", `--regid=${VPC_GROUP_ID}`, "--keep-groups", ...words], "/");

  /** The operator's certificate files. */
  get tls(): TlsFiles {
    const { clientCa, client } = pkiLayout(this.cluster);
    const { certFile, keyFile } = client(OPERATOR);
    const path = (file: string): string => join(this.project.folder, file);
    return { caFile: path(clientCa.certFile), certFile: path(certFile), keyFile: path(keyFile) };
  }

  /**
   * Runs `cdktf-etcd up`, including its final check. Machines start as soon as their instances exist. If it fails, the
   * output ends with the problems in the lab.
   * @param command command from the output of a deploy, to run instead
   */
  async deploy(command?: string): Promise<CliResult> {
    const pki = await this.project.run(["pki", "init"]);
    if (pki.code !== 0) throw new Error(pki.output);
    const deploy =
      command === undefined
        ? this.project.deploy(DEPLOY_TIMEOUT[TIMEOUT_VARIABLE])
        : this.project.shell([command, ...DEPLOY_OPTIONS].join(" "), DEPLOY_TIMEOUT);
    const result = await this.syncDuring(deploy);
    if (result.code === 0) return result;
    return { ...result, output: [result.output, ...(await this.problems())].join("\n") };
  }

  /** Runs a command that changes the cluster, e.g. `up`. */
  async change(...args: readonly string[]): Promise<CliResult> {
    const result = await this.syncDuring(this.project.run([...args, "--yes"], PARALLEL));
    console.log(`$ cdktf-etcd ${args.join(" ")}\n${result.output.replace(/^ {2}aws_.*\n/gm, "")}`);
    return result;
  }

  /** Changes `cluster.yaml`. Earlier changes are kept. */
  async define(changes: {
    members?: number;
    settings?: SettingsInput;
    etcd?: TestEtcd;
    auth?: boolean | "keep";
  }): Promise<void> {
    const { project } = this;
    const old = parse(await readFile(join(project.folder, "cluster.yaml"), "utf8")) as ClusterDefinition;
    const { members = old.members, auth = old.auth, settings, etcd } = changes;
    const release = etcd && {
      release: etcd.release,
      sha256: { [this.mirror.architecture]: await this.mirror.add(etcd) },
    };
    const changed = { ...old.etcd, ...release, settings: { ...old.etcd?.settings, ...settings } };
    await project.write("cluster.yaml", stringify({ ...old, members, auth, etcd: changed }));
  }

  /** Applies changes in AWS to the machines while a program runs. */
  syncDuring<Result>(program: Promise<Result>): Promise<Result> {
    return this.follower.during(program);
  }

  /** Updates machines, disks and the network from the state of the emulator. */
  sync(): Promise<void> {
    return this.follower.sync();
  }

  /** Runs `cdktf-etcd verify` as the operator. */
  async verify(...args: readonly string[]): Promise<Verification> {
    const command = ["verify", "--output", "json", ...args];
    const { code, stdout, output } = await this.project.run(command);
    let report: VerificationJson;
    try {
      report = JSON.parse(stdout) as VerificationJson;
    } catch {
      throw new Error(`cdktf-etcd verify printed no report:\n${output}`);
    }
    const failures = report.checks.flatMap(({ id, results }) =>
      results.flatMap(({ outcome, member, reason }) =>
        outcome === "failed" ? [{ member, check: id, reason }] : [],
      ),
    );
    return { code, report, failures };
  }

  /**
   * Describes the packets that route tables or security groups have blocked, without the connections of `verify` to
   * peer ports, which are closed for the operator.
   */
  private async refusals(): Promise<string[]> {
    const { operatorAddress } = this.network.plan;
    const refusals = await this.network.refusals();
    const isExpected = ({ source, port }: Refusal): boolean =>
      source === operatorAddress && port === PEER_PORT;
    return refusals.filter((one) => !isExpected(one)).map((one) => this.network.describe(one));
  }

  /** Separates a machine from the other members, but not from its clients. */
  async cutOff(name: string): Promise<void> {
    for (const { machine: other } of this.network.plan.interfaces)
      if (other !== null && other !== name) await this.network.cutOff(name, other);
  }

  /** Registers an action that undoes a fault. {@link undoFaults} runs it unless the caller has done so before. */
  registerRepair(repair: () => Promise<void>): () => Promise<void> {
    const once = async (): Promise<void> => {
      if (this.repairs.delete(once)) await repair();
    };
    this.repairs.add(once);
    return once;
  }

  /** Ends all faults: all machines are on, have their volumes, and reach each other and S3. */
  async undoFaults(): Promise<void> {
    await this.services.setS3Connectivity("open");
    await this.network.endPartitions();
    for (const repair of this.repairs) await repair();
    await Promise.all(
      this.machines.map(async (machine) => {
        await this.network.plugCable(machine.name);
        if (machine.isOn) await machine.thaw();
        await machine.attach(this.volumeOf(machine.name));
        await machine.powerOn();
      }),
    );
  }

  /** Describes problems on machines, and dropped packets. */
  async problems(): Promise<string[]> {
    const ofMachines = this.machines.map((machine) =>
      bootProblems(machine).catch((error: unknown) => [`${machine.name}: ${String(error)}`]),
    );
    return [...(await Promise.all(ofMachines)).flat(), ...(await this.refusals())];
  }

  /** Replaces the instance of a machine. The new one has its address, and its data volume or a new one. */
  async replace(name: string, options: { disk: "kept" | "empty" }): Promise<void> {
    const machine = this.machine(name);
    await machine.cutPower();
    const instanceId = `i-0${randomBytes(8).toString("hex")}`;
    await this.services.setInstance(machine.address, { instanceId });
    await machine.replaceInstance(instanceId);
    if (options.disk === "empty") await this.volumeOf(name).wipe();
    await machine.powerOn();
  }

  volumeOf(name: string): DataVolume {
    const volume = this.volumes.get(name);
    if (volume === undefined) throw new Error(`no volume is attached to ${name}`);
    return volume;
  }

  async dispose(): Promise<void> {
    await this.follower.idle();
    await this.project.dispose();
    await this.host.sweep();
    await this.mirror.remove();
  }

  private async applyState(state: AwsState): Promise<void> {
    await this.network.update(state);
    await this.services.update(state);
    const running = state.instances.filter((instance) => instance.state === "running");
    const names = running.map(memberOf);
    const gone = this.machines.filter(({ name }) => !names.includes(name) && this.machine(name).isOn);
    await Promise.all(gone.map((machine) => this.stop(machine)));
    await Promise.all(running.map((instance) => this.run(instance, state)));
    for (const { name, address } of this.machines)
      if (!state.interfaces.some(({ privateIp }) => privateIp === address)) this.machinesByName.delete(name);
  }

  private async stop(machine: Machine): Promise<void> {
    if (!machine.isOn) return;
    await machine.powerOff();
    // etcd is active from the moment when it serves clients.
    const states = this.machines.flatMap((other) =>
      other.isOn ? other.exec(["systemctl", "is-active", "etcd"]) : [],
    );
    const active = (await Promise.allSettled(states)).filter(
      (one) => one.status === "fulfilled" && one.value.exitCode === 0,
    );
    if (active.length < quorum(this.cluster.members.length))
      this.unsafeStops.push(
        `lost quorum: ${machine.name} was stopped while only ${active.length} others were running`,
      );
    this.log(`${machine.name}: ${machine.instanceId} is off`);
  }

  private async run(instance: AwsInstance, state: AwsState): Promise<void> {
    const name = memberOf(instance);
    const machine = this.machinesByName.get(name) ?? this.newMachine(instance);
    if (this.emulated.get(name) !== instance.id) {
      await this.stop(machine);
      await machine.replaceInstance(instance.id);
      await machine.detach();
      this.volumes.delete(name);
      this.emulated.set(name, instance.id);
      if (this.cutOffAtBoot.delete(name)) await this.cutOff(name);
      await machine.powerOn();
      this.log(`${name}: ${instance.id} is booting, with the address ${machine.address}`);
    }
    const attached = state.volumes.find(({ attachments }) =>
      attachments.some(({ instanceId, device }) => instanceId === instance.id && device === "/dev/sdf"),
    );
    if (attached === undefined || this.volumes.has(name)) return;
    const volume = new DataVolume(this.host, attached.id, attached.sizeGiB);
    await machine.attach(volume);
    this.volumes.set(name, volume);
    this.log(`${name}: ${attached.id} is attached`);
  }

  private newMachine(instance: AwsInstance): Machine {
    const name = memberOf(instance);
    const machine = new Machine(
      {
        host: this.host,
        name,
        address: instance.privateIp ?? "",
        rootFileSystem: this.image,
        prepareRoot: async (folder) => {
          await trustCa(folder, this.services.caPem);
          await overrideUnits(folder);
          for (const { path, content } of this.imageFiles)
            await writeMachineFile(folder, path.slice(1), content);
          if (this.cluster.aws.sessionManager || this.refusedAgent !== undefined) {
            await installAgent(folder, this.machine(name).instanceId, name === this.refusedAgent);
          }
        },
        plugIn: () => this.network.plugIn(name),
      },
      instance.id,
    );
    this.machinesByName.set(name, machine);
    return machine;
  }
}

/**
 * Waits until cloud-init is done on all machines, and checks that no unit has failed, is degraded
 * or was restarted, that no packet was dropped, and that `verify` succeeds.
 *
 * @throws Error with all problems and their causes
 */
export async function expectBooted(lab: Lab): Promise<void> {
  const wait = ["cloud-init", "status", "--wait"];
  await Promise.all(lab.machines.map((machine) => machine.exec(wait)));
  const { failures } = await lab.verify("--wait", `${HANG_MS / 1000}s`);
  const problems = [
    ...(await lab.problems()),
    ...failures.map(({ member, check, reason }) => `verify: ${member ?? "cluster"}: ${check}: ${reason}`),
  ];
  if (problems.length > 0) throw new Error(`problems after the boot:\n${problems.join("\n")}`);
}
