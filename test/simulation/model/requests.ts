/** etcd's responses, including its rejections. */
import type { WatchMark } from "../../../lib/access/watch-mark";
import { leaderAndFollowers, type MembersAnswer } from "../../../lib/changes/cluster-state";
import { compareData, type DataComparison } from "../../../lib/changes/corruption";
import type { EtcdApi } from "../../../lib/changes/etcd-api";
import { untilHealthy, type HealthOptions } from "../../../lib/changes/health";
import { EndpointProblem, type MemberClient } from "../../../lib/client";
import type { ListedMember, MemberStatus } from "../../../lib/client/member-status";
import { ExternalError } from "../../../lib/common/errors";
import { pollUntil } from "../../../lib/common/poll";
import type { FindingKind, VerificationReport } from "../../../lib/verification";
import type { Check } from "../../../lib/verification/check";
import { isCostlyToHash, type HashOptions } from "../../../lib/verification/probes/hashes";
import { REQUIRED_CHECKS } from "../../../lib/verification/verify";
import {
  clientUrlOf,
  hostOf,
  majorityOf,
  minorOf,
  peerUrlOf,
  Violation,
  type Cluster,
  type Entry,
  type MemberAnswer,
  type Network,
} from "./cluster";
import type { Run } from "./run";

/** Several elections. */
export const TIMEOUT_MS = 2000;

type Via = readonly ListedMember[];

const listOf = ({ entries }: Cluster): ListedMember[] =>
  entries.map(({ id, host, hasName, hasJoined, isLearner }) => ({
    id,
    name: hasName ? host : "",
    peerUrls: [peerUrlOf(host)],
    clientUrls: hasJoined ? [clientUrlOf(host)] : [],
    isLearner,
  }));

interface Responder {
  readonly cluster: Cluster;
  readonly entry: Entry;
}

/** etcd serves clients only after it has joined a quorum. */
export function responder(network: Network, host: string): Responder | undefined {
  const { cluster, id } = network.host(host).process?.data ?? {};
  const entry = cluster?.entry(id);
  return cluster && entry?.hasJoined && network.isConnected(entry) ? { cluster, entry } : undefined;
}

const respondersOf = (network: Network, via: Via): Responder[] =>
  via.flatMap(({ clientUrls: [url] }) => (url === undefined ? [] : (responder(network, hostOf(url)) ?? [])));

function statusOf(network: Network, { cluster, entry }: Responder): MemberStatus {
  const { data, settings } = network.processOf(entry)!;
  return {
    clusterId: cluster.key,
    memberId: entry.id,
    leaderId: cluster.leader?.data.id,
    isLeader: cluster.leader?.data === data,
    isLearner: entry.isLearner,
    version: settings["etcd.release"]!,
    downgradeTarget:
      cluster.downgradeTo === undefined || minorOf(settings["etcd.release"]!) < 6
        ? undefined
        : `3.${cluster.downgradeTo}.0`,
    dbSizeBytes: DATABASE_BYTES,
    dbSizeInUseBytes: network.isLarge ? DATABASE_BYTES : 2 ** 20,
    raftTerm: BigInt(cluster.term),
    raftIndex: BigInt(data.revision),
    raftAppliedIndex: BigInt(data.revision),
    revision: BigInt(data.revision),
    alarms: cluster.alarms.map((memberId) => ({ memberId, type: "CORRUPT" })),
    errors: [],
  };
}

export const DATABASE_BYTES = 2 ** 30;

/** The status and the member list, which a member also returns while its disk hangs. */
export function answerOf(network: Network, host: string): MemberAnswer | undefined {
  const { process } = network.host(host);
  if (process?.isFrozen === true) return process.lastAnswer;

  const one = responder(network, host);
  return one && { host, status: statusOf(network, one), listed: listOf(one.cluster) };
}

const answersOf = (network: Network, via: Via): MemberAnswer[] =>
  via.flatMap(({ clientUrls: [url] }) => (url === undefined ? [] : (answerOf(network, hostOf(url)) ?? [])));

export function askMembers(network: Network): MembersAnswer | undefined {
  const answers = network.running.flatMap(({ name }) => answerOf(network, name) ?? []);
  const [best] = leaderAndFollowers(answers);
  const statuses = answers.map(({ status }) => status);
  return best && { leaderId: best.status.leaderId!, listed: best.listed, statuses };
}

const KINDS: Readonly<Record<string, FindingKind>> = {
  "same-data": "different-data",
  "no-alarms": "corrupt",
};

/** The statuses, and those of the selected checks that fail. */
function reportOf(network: Network, members: Via, selected: readonly Check[]): VerificationReport {
  const answers = answersOf(network, members);
  const statuses = answers.map(({ status }) => status);
  const processes = answers.map(({ host }) => network.host(host).process!);
  const differ = (values: readonly unknown[]): boolean => new Set(values).size > 1;

  const leaders = statuses.map(({ leaderId }) => leaderId);
  const isStuck = processes.some(({ isFrozen, data }) => isFrozen || !network.isServing(data.cluster));
  // With different releases, different hashes are only a warning.
  const isCompared =
    !isCostlyToHash(statuses.map((status) => ({ client: undefined as never, status }))) &&
    !differ(statuses.map(({ version }) => version));
  const reasons = {
    "member-answers": answers.length < members.length && "a member does not respond",
    "one-leader": (leaders.includes(undefined) || differ(leaders)) && "no leader",
    "raft-request": isStuck && "a member does not complete a request",
    "same-data":
      isCompared && differ(processes.map(({ data }) => data.isCorrupt)) && "the members have different data",
    "no-alarms": statuses.some(({ alarms }) => alarms.length > 0) && "alarm CORRUPT",
  };

  const hasRun = [...REQUIRED_CHECKS, ...selected].map(({ id }) => id);
  const checks = Object.entries(reasons).flatMap(([id, reason]) =>
    reason === false || !hasRun.includes(id)
      ? []
      : { id, results: [{ outcome: "failed", kind: KINDS[id], reason }] },
  );
  return { checks, endpoints: answers } as unknown as VerificationReport;
}

/** etcd only checks its connections to the members, which stay open while a disk hangs. */
const seemsConnected = (network: Network, entry: Entry): boolean =>
  answerOf(network, entry.host)?.status.memberId === entry.id || network.isConnected(entry);

class Rejection extends Error {}

export class ModelEtcdApi implements EtcdApi {
  private readonly network: Network;

  constructor(private readonly run: Run) {
    this.network = run.network;
  }

  addLearner(via: Via, { name }: { readonly name: string }): Promise<string> {
    return this.untilAccepted(`add ${name}`, via, (cluster) => {
      if (!cluster.entries.some(({ host }) => host === name)) {
        if (cluster.entries.some(({ isLearner }) => isLearner))
          throw new Rejection("too many learner members");
        // The rule of etcd 3.5, which is the strictest.
        if (!cluster.voters.every((one) => seemsConnected(this.network, one)))
          throw new Rejection("unhealthy cluster");
        cluster.addLearner(name);
      }
      const peers = cluster.entries.map(({ id, host }) => `${host === name ? name : id}=${peerUrlOf(host)}`);
      return peers.join(",");
    });
  }

  promote(via: Via, { id, name }: ListedMember, _: number, onWait: () => Promise<void>): Promise<void> {
    const promote = (cluster: Cluster): void => {
      const entry = cluster.entry(id);
      if (entry === undefined) throw new Rejection("member not found");
      if (this.network.processOf(entry)?.data.revision !== cluster.revision)
        throw new Rejection("can only promote a learner member which is in sync with leader");
      entry.isLearner = false;
    };
    return this.untilAccepted(`promote ${name}`, via, promote, onWait);
  }

  /** `mayRemoveMember` in https://github.com/etcd-io/etcd/blob/release-3.6/server/etcdserver/server.go */
  remove(via: Via, { id, name }: ListedMember): Promise<void> {
    return this.untilAccepted(`remove ${name || id}`, via, (cluster) => {
      const entry = cluster.entry(id);
      if (entry === undefined) return;
      const staying = cluster.voters.filter((one) => one !== entry);
      const connected = staying.filter((one) => seemsConnected(this.network, one));
      if (this.network.isConnected(entry)) {
        if (!entry.isLearner && connected.length < majorityOf(staying.length))
          throw new Rejection("unhealthy cluster");
        this.network.processOf(entry)!.data.knowsOfRemoval = true;
      }
      cluster.entries = cluster.entries.filter((one) => one !== entry);
    });
  }

  untilHealthy(members: Via, options: HealthOptions): Promise<MemberStatus[]> {
    const { run } = this;
    return untilHealthy(
      { endpoints: [] },
      { ...options, signal: run.signal, onLine: run.onLine },
      (selected) =>
        run.read("check health", () => {
          run.hasUnseenFault = false;
          if (selected.some(({ id }) => id === "raft-request")) run.hasUnseenHang = false;
          return reportOf(this.network, members, selected);
        }),
    );
  }

  moveLeader(via: Via, { id, name }: ListedMember): Promise<void> {
    const { network } = this;
    return this.run.change(`move the leadership to ${name}`, () => {
      const { cluster } = respondersOf(network, via).find((one) => statusOf(network, one).isLeader) ?? {};
      const entry = cluster?.entry(id);
      if (
        !cluster ||
        !entry ||
        entry.isLearner ||
        !network.isServing(cluster) ||
        !network.isConnected(entry)
      ) {
        // The failure is a sign of the fault, so it excuses no later loss of the quorum.
        this.run.hasUnseenFault = this.run.hasUnseenHang = false;
        throw new EndpointProblem("unknown", "the leadership was not moved", { detail: "" });
      }
      cluster.leader = network.processOf(entry);
      cluster.term += 1;
    });
  }

  async compareData(via: Via, options?: HashOptions): Promise<DataComparison> {
    const { network, run } = this;
    const members = await run.read("compare data", () =>
      answersOf(network, via).map(({ host, status, listed }) => {
        const { isCorrupt = false, revision } = network.host(host).process!.data;
        const hashKv = () => {
          network.hashed.push(host);
          const compacted = network.isCompacting ? network.hashed.length : -1;
          return Promise.resolve({
            hash: Number(isCorrupt),
            compact_revision: compacted,
            header: { revision },
          });
        };
        const maintenance = { client: { exec: hashKv }, hash: () => Promise.resolve({}) };
        const etcd = { maintenance, kv: { range: () => Promise.resolve({}) } };
        const call = (request: (client: object) => unknown) => request(etcd);
        const client = { endpoint: { label: host }, call } as unknown as MemberClient;
        return { client, status, listed };
      }),
    );
    return compareData(
      members.map(({ client }) => client),
      options,
      (client) => {
        const { status, listed } = members.find((member) => member.client === client)!;
        return Promise.resolve([status, listed]);
      },
    );
  }

  disarm(via: Via, memberIds: readonly string[]): Promise<void> {
    return this.untilAccepted("disarm", via, (cluster) => {
      cluster.alarms = cluster.alarms.filter((id) => !memberIds.includes(id));
    });
  }

  async prepareDowngrade(members: Via, version: string): Promise<void> {
    const minor = minorOf(version);
    const cluster = await this.untilAccepted(`enable the downgrade to ${version}`, members, (one) => {
      if (one.version === minor + 1) one.downgradeTo ??= minor;
      return one;
    });
    const isPrepared = (): boolean =>
      cluster.version === minor &&
      // An unfinished upgrade also has this version, but its members report no downgrade.
      respondersOf(this.network, members)
        .map((one) => statusOf(this.network, one))
        .every((status) => minorOf(status.downgradeTarget ?? status.version) === minor) &&
      respondersOf(this.network, members).length ===
        members.filter(({ clientUrls }) => clientUrls.length > 0).length;
    if (!(await poll(() => this.run.read("read the storage versions", isPrepared))))
      throw new ExternalError(`not all members have prepared their data for etcd ${version}`);
  }

  cancelDowngrade(via: Via): Promise<void> {
    return this.untilAccepted("cancel the downgrade", via, (cluster) => {
      cluster.downgradeTo = undefined;
    });
  }

  readWatchMark(): Promise<WatchMark | undefined> {
    const revision = this.network.current?.watchMark;
    // Without a mark, it is not a step, so that the numbers of the other steps in the tests stay the same.
    if (revision === undefined) return Promise.resolve(undefined);
    return this.run.read("read the mark", () => ({ revision: String(revision), isObsolete: false }));
  }

  deleteWatchMark(via: Via, { revision }: WatchMark): Promise<void> {
    return this.untilAccepted("delete the mark", via, (cluster) => {
      if (String(cluster.watchMark) !== revision) return;
      cluster.watchMark = undefined;

      const open = cluster.voters.find((voter) => this.network.processOf(voter)?.hasOldWatch);
      if (open !== undefined) throw new Violation(`the mark is deleted, but ${open.host} has an old watch`);
    });
  }

  membersWithWatches(members: Via): Promise<string[]> {
    return this.run.read("count the watches", () => {
      const responding = respondersOf(this.network, members).map(({ entry }) => entry.host);
      const isClean = (name: string) =>
        responding.includes(name) && this.network.host(name).process?.hasOldWatch !== true;
      return members.map(({ name }) => name).filter((name) => !isClean(name));
    });
  }

  readonly updateUsers = notModelled;
  readonly withClient = notModelled;

  private async untilAccepted<T>(
    title: string,
    via: Via,
    request: (cluster: Cluster) => T,
    onWait?: () => Promise<void>,
  ): Promise<T> {
    let result!: T;
    let reason = "";
    const attempt = (): void => {
      const { cluster } = respondersOf(this.network, via).find(({ entry }) => !entry.isLearner) ?? {};
      if (cluster === undefined || !this.network.isServing(cluster)) throw new Rejection("no leader");
      result = request(cluster);
    };
    const isAccepted = await poll(async () => {
      try {
        await this.run.change(title, attempt);
        return true;
      } catch (error) {
        if (!(error instanceof Rejection)) throw error;
        reason = error.message;
        await onWait?.();
        return false;
      }
    });
    if (!isAccepted) throw new ExternalError(`cannot ${title}: ${reason}`);
    return result;
  }
}

export const poll = (condition: () => Promise<boolean>): Promise<boolean> =>
  pollUntil(condition, { timeoutMs: TIMEOUT_MS, intervalMs: 200 });

export function notModelled(): never {
  throw new Error("the model does not implement this call");
}
