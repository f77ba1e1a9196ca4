/** A model of etcd: members, votes, elections, versions and data. It checks the invariants whenever time passes. */
import type { Authentication } from "../../../lib/backups/auth-buckets";
import type { ListedMember, MemberStatus } from "../../../lib/client/member-status";
import { newestPinned } from "../../../lib/cluster/etcd-release";
import { advance } from "./clock";
import { NO_USERS } from "./users";

/** Long enough for several polls without a leader. */
const ELECTION_MS = 450;
/** A member responds to its peers before it has found the leader and published its name. */
const CONNECT_MS = 35;

/** The releases that the advice of `up` names. */
export const RELEASES = [newestPinned("3.5")!, newestPinned("3.6")!, newestPinned("3.7")!] as const;
export const minorOf = (release: string): number => Number(release.split(".")[1]);
/** Names are single letters. */
export const peerUrlOf = (name: string): string => `https://127.0.0.1:2${name.charCodeAt(0)}`;
export const clientUrlOf = (name: string): string => `https://127.0.0.1:1${name.charCodeAt(0)}`;
export const hostOf = (url: string): string =>
  String.fromCharCode(Number(url.slice("https://127.0.0.1:1".length)));
/** Not imported from lib, so that a mistake there is found. */
export const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

export type Settings = Readonly<Record<string, string>>;

/** A broken invariant. */
export class Violation extends Error {}

/** A row of the member list. */
export interface Entry {
  readonly id: string;
  /** Name of its machine. */
  readonly host: string;
  /** Members of the initial cluster have their name from the start. */
  hasName: boolean;
  isLearner: boolean;
  /** Whether it has ever followed a leader, which from then on relies on its log. */
  hasJoined: boolean;
}

/** A data directory. */
export interface Data {
  readonly cluster: Cluster;
  readonly id: string;
  revision: number;
  /** @default - no users */
  users?: Authentication;
  /** The cluster version that it has stored. Older binaries cannot open it. */
  version: number;
  /** etcd does not start with it. */
  isDamaged?: boolean;
  /** It differs from that of the others. */
  isCorrupt?: boolean;
  knowsOfRemoval?: boolean;
  /** It has returned with an old disk, and its ID is not that of a present member. */
  readonly hasReturned?: boolean;
}

export interface Process {
  /** It stays open if the files are deleted. */
  readonly data: Data;
  readonly settings: Settings;
  readonly startedAt: number;
  /** Whether systemd started it when the machine booted. Nothing starts a member of a local cluster that way. */
  readonly isFromBoot?: boolean;
  isFrozen: boolean;
  /** Whether it serves a watch whose access was revoked. */
  hasOldWatch?: boolean;
  /** If its disk hangs, it is frozen for its peers, but still tells clients what it knew before. */
  lastAnswer?: MemberAnswer | undefined;
}

/** What a member reports without a quorum. */
export interface MemberAnswer {
  readonly host: string;
  readonly status: MemberStatus;
  readonly listed: ListedMember[];
}

export interface Host {
  readonly name: string;
  process?: Process | undefined;
  disk?: Data | undefined;
  /** The files beside the data directory. */
  folder?: { settings: Settings; initialCluster: string; dataRelease?: string | undefined } | undefined;
  /** Whether its log says that it has joined a quorum. */
  wasReady?: boolean;
  /** The machine cannot be reached, and keeps its files. */
  isOff?: boolean;
  /** etcd cannot start until the user repairs this. A disk that is not mounted keeps its data. */
  blocker?: "its disk is not mounted" | "its binary cannot run" | undefined;
}

export class Cluster {
  entries: Entry[];
  /** The members name it until the next election, even if it has failed. */
  leader: Process | undefined;
  term = 0;
  electionAt: number | undefined;
  /** The minor version; 0 until the leader has heard from all members. */
  version = 0;
  downgradeTo: number | undefined;
  /** IDs of the members that the alarm CORRUPT names. */
  alarms: string[] = [];
  /** The users after the last acknowledged change. */
  users = NO_USERS;
  /** Revision of the mark for open watches. */
  watchMark: number | undefined;
  private joins = 0;

  /** @param revision that of the last acknowledged write */
  constructor(
    readonly key: string,
    hosts: readonly string[],
    /** That of a restore. */
    readonly token: string,
    public revision: number,
  ) {
    this.entries = hosts.map((host) => ({
      id: `${host}@${key}`,
      host,
      hasName: true,
      isLearner: false,
      hasJoined: false,
    }));
  }

  get voters(): Entry[] {
    return this.entries.filter(({ isLearner }) => !isLearner);
  }

  entry(id: string | undefined): Entry | undefined {
    return this.entries.find((one) => one.id === id);
  }

  addLearner(host: string): void {
    const id = `${host}${++this.joins}@${this.key}`;
    this.entries.push({ id, host, hasName: false, isLearner: true, hasJoined: false });
  }
}

/** The machines, and the clusters that their members form. Clients write whenever a cluster serves. */
export class Network {
  readonly hosts = new Map<string, Host>();
  /** By their initial members and token, from which etcd derives all IDs. */
  readonly clusters = new Map<string, Cluster>();
  /** The cluster that has acknowledged the latest write. */
  current: Cluster | undefined;
  /** Whether the database is above the limit for hashes. */
  isLarge = false;
  /** Whether there is a compaction between any two hashes. */
  isCompacting = false;
  /** Whether clients write no keys. A change of the users does not raise the revision. */
  isIdle = false;
  /** The machine of each hash that a comparison has requested. */
  hashed: string[] = [];
  /** The members that were started as proven sound. */
  startedAsSound: string[] = [];
  /** Is called when a different cluster begins to serve. */
  onNewCluster = (cluster: Cluster): void => {
    if (this.current !== undefined)
      throw new Violation(`lost write: ${cluster.key} serves as a second cluster, after ${this.current.key}`);
  };

  host(name: string): Host {
    if (!this.hosts.has(name)) this.hosts.set(name, { name });
    return this.hosts.get(name)!;
  }

  get running(): Host[] {
    return [...this.hosts.values()].filter(({ process }) => process !== undefined);
  }

  /** The process of this member, if it responds. */
  processOf({ id, host }: Entry): Process | undefined {
    const { process } = this.host(host);
    return process?.data.id === id && !process.isFrozen ? process : undefined;
  }

  isConnected(entry: Entry): boolean {
    return Date.now() - (this.processOf(entry)?.startedAt ?? Infinity) >= CONNECT_MS;
  }

  /** Whether enough voters run, so that the cluster serves after an election at the latest. */
  hasMajority({ voters }: Cluster): boolean {
    return voters.filter((one) => this.processOf(one) !== undefined).length >= majorityOf(voters.length);
  }

  /** Unlike {@link hasMajority}, this does not count members that are still starting. */
  hasConnectedMajority({ voters }: Cluster): boolean {
    return voters.filter((one) => this.isConnected(one)).length >= majorityOf(voters.length);
  }

  /** Whether enough voters have their data, so that starting them brings the cluster back. */
  isRecoverable({ voters }: Cluster): boolean {
    const usable = voters.filter(({ id, host, hasJoined }) => {
      const { process, disk } = this.host(host);
      return !hasJoined || process?.data.id === id || (disk?.id === id && disk.isDamaged !== true);
    });
    return usable.length >= majorityOf(voters.length);
  }

  isServing(cluster: Cluster): boolean {
    const entry = cluster.entry(cluster.leader?.data.id);
    return entry !== undefined && this.processOf(entry) === cluster.leader && this.hasMajority(cluster);
  }

  pass(ms: number): void {
    advance(ms);
    for (const cluster of this.clusters.values()) {
      this.elect(cluster);
      if (this.isServing(cluster)) this.replicate(cluster);
    }
    for (const host of this.running)
      if (!host.process!.isFrozen && this.learnsOfRemoval(host.process!.data)) host.process = undefined;
  }

  /** Lets elections end and members connect. */
  settle(): void {
    for (let round = 0; round < 3; round += 1) this.pass(ELECTION_MS);
  }

  /** A removed member exits as soon as another one rejects it. */
  learnsOfRemoval({ id, cluster, knowsOfRemoval = false }: Data): boolean {
    if (cluster.entry(id) !== undefined) return false;
    return knowsOfRemoval || cluster.entries.some((one) => this.processOf(one) !== undefined);
  }

  private elect(cluster: Cluster): void {
    if (this.isServing(cluster)) return void (cluster.electionAt = undefined);
    if (cluster.leader === undefined && !this.hasMajority(cluster))
      return void (cluster.electionAt = undefined);
    cluster.electionAt ??= Date.now() + ELECTION_MS;
    if (Date.now() < cluster.electionAt) return;
    const candidates = this.hasMajority(cluster)
      ? cluster.voters.flatMap((one) => this.processOf(one) ?? [])
      : [];
    cluster.leader = candidates.sort((a, b) => b.data.revision - a.data.revision)[0];
    cluster.term += 1;
    cluster.electionAt = undefined;
    if (cluster.leader !== undefined && cluster.leader.data.revision < cluster.revision)
      throw new Violation(`lost write: the new leader ${cluster.leader.data.id} lacks acknowledged writes`);
  }

  private replicate(cluster: Cluster): void {
    const connected = cluster.entries.filter((one) => this.isConnected(one));
    if (!this.hasConnectedMajority(cluster)) return;
    if (cluster !== this.current) this.onNewCluster(cluster);
    this.current = cluster;
    if (!this.isIdle) cluster.revision += 1;
    if (connected.length === cluster.entries.length) this.decideVersion(cluster);
    for (const entry of connected) {
      const { data } = this.processOf(entry)!;
      // A new member gets a copy of the leader's database.
      if (!entry.hasJoined && cluster.leader?.data.isCorrupt === true) data.isCorrupt = true;
      Object.assign(data, { revision: cluster.revision, version: cluster.version, users: cluster.users });
      Object.assign(entry, { hasName: true, hasJoined: true });
      this.host(entry.host).wasReady = true;
    }
  }

  /** `Monitor` in https://github.com/etcd-io/etcd/blob/release-3.6/server/etcdserver/version/monitor.go */
  private decideVersion(cluster: Cluster): void {
    const minors = cluster.entries.map((one) => minorOf(this.processOf(one)!.settings["etcd.release"]!));
    cluster.version = cluster.downgradeTo ?? Math.max(cluster.version, Math.min(...minors));
    if (minors.every((minor) => minor === cluster.downgradeTo)) cluster.downgradeTo = undefined;
  }
}
