/** `Machines` in memory. They keep the same records as those of the local target. */
import type { Authentication } from "../../../lib/backups/auth-buckets";
import type { Backup, Restore } from "../../../lib/backups/backup";
import { membershipOf, type ActualMember, type ClusterState } from "../../../lib/changes/cluster-state";
import type { Step } from "../../../lib/changes/compare";
import {
  DamagedDataError,
  RemovedMemberError,
  type Machines,
  type StartOptions,
} from "../../../lib/changes/machines";
import type { ListedMember } from "../../../lib/client/member-status";
import { ExternalError } from "../../../lib/common/errors";
import {
  Cluster,
  minorOf,
  Network,
  peerUrlOf,
  Violation,
  type Data,
  type Host,
  type Settings,
} from "./cluster";
import { askMembers, DATABASE_BYTES, ModelEtcdApi } from "./requests";
import type { Run } from "./run";

/** etcd does not start with this setting. */
export const BAD_SETTING = "etcd.settings.authToken";

export interface Definition {
  readonly members: readonly string[];
  readonly settings: Settings;
}

/** Everything that outlasts a run. */
export class Project {
  readonly network = new Network();
  readonly backups: Backup[] = [];
  /** By the name of the backup. */
  readonly usersInBackups = new Map<string, Authentication>();
  savedMembers: readonly ListedMember[] = [];
  restore: Restore | undefined;

  constructor(public definition: Definition) {}

  /** If a first deploy was killed, and the members that had joined have lost all files, nothing is left to protect. */
  forgetLostCluster(): void {
    const { network } = this;
    const hasTrace = this.savedMembers.length > 0 || [...network.hosts.values()].some((one) => one.wasReady);
    if (hasTrace || network.current?.token !== "") return;
    for (const entry of network.current.entries) entry.hasJoined = false;
    Object.assign(network.current, { revision: 0, version: 0, leader: undefined });
    network.current = undefined;
  }

  /** etcd derives the IDs from the initial members and the token. */
  clusterOf(members: readonly string[], token = "", revision = 0): Cluster {
    const key = members.toSorted().join("") + token;
    const { clusters } = this.network;
    if (!clusters.has(key)) clusters.set(key, new Cluster(key, members, token, revision));
    return clusters.get(key)!;
  }
}

export class ModelMachines implements Machines {
  readonly etcd: ModelEtcdApi;
  private readonly network: Network;
  private readonly runStartedAt = Date.now();

  constructor(
    private readonly project: Project,
    private readonly run: Run,
  ) {
    this.etcd = new ModelEtcdApi(run);
    this.network = project.network;
  }

  observe(): Promise<ClusterState> {
    return this.run.read("observe", () => {
      const clusterState = this.look();
      if (clusterState.hasQuorum) this.project.savedMembers = clusterState.listed;
      return clusterState;
    });
  }

  save(listed: readonly ListedMember[]): Promise<void> {
    return this.run.read("save the member list", () => void (this.project.savedMembers = listed));
  }

  /** Like {@link observe}, but saves nothing. */
  look(): ClusterState {
    const { project, network, run } = this;
    run.hasUnseenFault = run.hasUnobservedFault = false;
    const { members, settings } = project.definition;
    members.forEach((name) => network.host(name));
    project.forgetLostCluster();
    const actual = [...network.hosts.values()].map((host) =>
      actualMemberOf(host.isOff === true ? { name: host.name } : host),
    );
    const answer = askMembers(network);
    // etcd lists a new member without its name until the member has published it.
    const listed = answer?.listed.map((one) => {
      const machine = actual.find(({ peerUrl }) => one.peerUrls[0] === peerUrl);
      return { ...one, name: machine?.name ?? one.name };
    });
    return {
      wanted: members.map((name) => ({ name, peerUrl: peerUrlOf(name), settings })),
      actual,
      learners: [],
      unreachable: members.flatMap((name) =>
        network.host(name).isOff === true ? { name, cause: "it is off", check: "ping" } : [],
      ),
      ...membershipOf(actual, answer && listed && { ...answer, listed }, project.savedMembers),
    };
  }

  start(
    { member: name, kind }: Pick<Step, "member" | "kind">,
    { existingCluster, isProvenSound }: Partial<StartOptions> = {},
  ): Promise<void> {
    return this.run.change(`start ${name}`, () => {
      const host = this.network.host(name);
      if (host.isOff === true) throw new Violation(`${name} is started while its machine is off`);
      if (kind !== "create" && kind !== "add" && host.disk === undefined)
        throw new ExternalError(`${name} has just lost its data`);
      if (host.process !== undefined) return;
      if (host.blocker !== undefined) throw new ExternalError(`${name} exits: ${host.blocker}`);
      if (isProvenSound === true) this.network.startedAsSound.push(name);
      const { members, settings: defined } = this.project.definition;
      const initialCluster = existingCluster ?? members.map((one) => `${one}=${peerUrlOf(one)}`).join(",");
      // A member that leaves starts as it did the last time.
      const folder = members.includes(name)
        ? { settings: defined, initialCluster, dataRelease: defined["etcd.release"] }
        : host.folder!;
      const release = folder.dataRelease!;
      const settings: Settings = { ...folder.settings, "etcd.release": release };
      if (BAD_SETTING in settings) throw new ExternalError(`${name} exits: invalid authToken`);
      const data = host.disk ?? this.newData(name, minorOf(release), existingCluster !== undefined);
      if (data.isDamaged === true) throw new DamagedDataError(`${name} exits: its data is damaged`);
      if (data.version > minorOf(release)) throw new ExternalError(`${name} exits: invalid downgrade`);
      if (data.knowsOfRemoval === true) throw new RemovedMemberError(`${name} exits: it has been removed`);
      host.disk = data;
      host.process = { data, settings, startedAt: Date.now(), isFrozen: false };
      host.folder = folder;
    });
  }

  checkLock(): void {
    // There is one run at a time.
  }

  stop(name: string): Promise<void> {
    return this.run.change(`stop ${name}`, () => void (this.network.host(name).process = undefined));
  }

  /**
   * Moves a member's data. The local target does not stop etcd for this, so the caller must have stopped it. No caller
   * can prevent a boot during the run, but that happens only over SSH, where `set_data_aside` stops etcd first.
   */
  setDataAside(name: string): Promise<void> {
    return this.run.change(`set the data of ${name} aside`, () => {
      const host = this.network.host(name);
      if (host.isOff === true) return;
      const { cluster, id, isDamaged = false } = host.disk ?? {};
      if (host.process?.isFromBoot === true && host.process.startedAt > this.runStartedAt)
        host.process = undefined;
      if (host.process !== undefined) throw new Violation(`the data of ${name} is moved while it runs`);
      if (cluster?.entry(id)?.hasJoined === true && cluster === this.network.current && !isDamaged)
        throw new Violation(`lost write: ${name} is still a member, and its data is sound`);
      host.disk = undefined;
      if (host.folder !== undefined) host.folder.dataRelease = undefined;
    });
  }

  private newData(name: string, minor: number, isJoining: boolean): Data {
    const cluster = isJoining
      ? this.clusterToJoin(name, minor)
      : this.project.clusterOf(this.project.definition.members);
    const entry = cluster.entries.find(({ host }) => host === name);
    if (entry === undefined || entry.hasJoined)
      throw new Violation(`lost write: ${name} starts under its old ID without its data`);
    return { cluster, id: entry.id, revision: 0, version: 0 };
  }

  /** `isCompatibleWithCluster` in https://github.com/etcd-io/etcd/blob/release-3.6/server/etcdserver/cluster_util.go */
  private clusterToJoin(name: string, minor: number): Cluster {
    const cluster = this.network.current!;
    if (!cluster.entries.some((one) => this.network.processOf(one) !== undefined))
      throw new ExternalError(`${name} exits: cannot fetch the cluster from its peers`);
    const isCompatible =
      cluster.downgradeTo === undefined ? cluster.version <= minor : cluster.version === minor + 1;
    if (!isCompatible) throw new ExternalError(`${name} exits: incompatible with the running cluster`);
    return cluster;
  }
}

function actualMemberOf(host: Host): ActualMember {
  const { name, process, folder, wasReady, blocker } = host;
  const disk = blocker === "its disk is not mounted" ? undefined : host.disk;
  const data = disk !== undefined ? "kept" : (process ?? folder?.dataRelease) !== undefined ? "lost" : "none";
  return {
    name,
    peerUrl: data === "none" ? undefined : peerUrlOf(name),
    isRunning: process !== undefined,
    data,
    settings: process?.settings ?? folder?.settings ?? {},
    dataRelease: folder?.dataRelease,
    databaseBytes: disk && DATABASE_BYTES,
    logMemberId: disk?.id,
    setAsideCommand: `set aside ${name}`,
    blocker: blocker && { message: `${name} is blocked: ${blocker}`, remedy: `run \`unblock ${name}\`` },
    wasReady,
    initialCluster: folder?.initialCluster,
  };
}
