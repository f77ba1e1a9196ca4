import { readFileSync, statSync } from "node:fs";
import { relative } from "node:path";
import type { FoundEtcd } from "../../binaries/etcd-source";
import {
  membershipOf,
  placeholderMember,
  type ActualMember,
  type ClusterState,
} from "../../changes/cluster-state";
import type { Step } from "../../changes/compare";
import { etcdApi, type Credentials, type EtcdApi } from "../../changes/etcd-api";
import type { Machines, StartOptions } from "../../changes/machines";
import { askMembers } from "../../changes/membership";
import { allDone, findLeader, stopLeaderLast } from "../../changes/stop-all";
import { addressOf } from "../../client";
import type { ListedMember } from "../../client/member-status";
import type { LocalCluster, Member } from "../../cluster/cluster";
import { outputsOf } from "../../cluster/outputs";
import { namedSettings } from "../../cluster/settings/named";
import { ExternalError } from "../../common/errors";
import type { Progress } from "../../common/print";
import { stateDirOf } from "../../project/folders";
import {
  readLocalRecord,
  writeLocalRecord,
  writeOutputs,
  type LocalRecord,
} from "../../project/local-record";
import { keepsTrust, checkOperatorKey, operatorTls, trustOf, withAbsoluteTls } from "../../project/trust";
import { renderEnvFile } from "../../rendering/env-file";
import { parseEnvFile, readEnvFile } from "../../rendering/parse-env-file";
import type { OpenOptions } from "../target";
import { lastRunOf } from "./current-etcd";
import {
  databaseIn,
  dataReleaseOf,
  dataStateOf,
  hasData,
  hasWal,
  wasReady,
  logMemberIdOf,
  memberFolder,
  setDataAside,
} from "./process/member-folder";
import { readRecord, readRecords, runningMembers } from "./process/record";
import { startMember } from "./process/start";
import { stopMember, type StopResult } from "./process/stop";

interface LocalMachinesOptions extends Pick<OpenOptions, "user"> {
  /** The etcd binary with which members are started. */
  readonly etcd: FoundEtcd;
}

/** Observes, starts and stops the etcd processes of a local cluster. A member is identified by its name. */
export class LocalMachines implements Machines {
  readonly etcd: EtcdApi;
  private readonly stateDir: string;
  private readonly credentials: Credentials;

  constructor(
    private readonly cluster: LocalCluster,
    private readonly options: LocalMachinesOptions,
    private readonly io: Progress,
  ) {
    this.stateDir = stateDirOf(cluster.name);
    this.credentials = { tls: operatorTls(cluster), user: options.user };
    this.etcd = etcdApi(() => this.credentials, io);
  }

  async observe(): Promise<ClusterState> {
    const clusterState = await this.look();
    if (clusterState.hasQuorum) this.save(clusterState.listed);
    return clusterState;
  }

  /** Reads the cluster's current state. Unlike {@link observe}, it does not save the member list to disk. */
  async look(): Promise<ClusterState> {
    const { cluster, stateDir } = this;
    const running = runningMembers(stateDir);
    if (running.length > 0) checkOperatorKey(this.cluster);
    const answer = await askMembers(
      running.map(({ clientUrl }) => clientUrl),
      this.credentials,
    );

    const record = readLocalRecord(stateDir);
    // A member's whole folder may be lost.
    const names = [...cluster.members, ...(record?.indexes ?? [])].map(({ name }) => name);
    const actual = [...new Set([...readRecords(stateDir).keys(), ...names])].map((name) =>
      this.actualMember(name, (record?.members.length ?? 0) === 0),
    );

    // etcd lists a new member without its name until the member has published it.
    const listed = answer?.listed.map((member) => {
      if (member.name !== "") return member;
      const machine = actual.find(({ peerUrl = "" }) => member.peerUrls.includes(peerUrl));
      return { ...member, name: machine?.name ?? "" };
    });
    const namedAnswer = answer && listed && { ...answer, listed };

    return {
      wanted: cluster.members.map((member) => ({
        name: member.name,
        peerUrl: member.peerUrl,
        settings: this.wantedSettings(member),
      })),
      actual,
      ...membershipOf(actual, namedAnswer, this.recordedMembers(record, actual)),
      learners: cluster.learners,
      mustRestartTogether: running.some(
        // The trust is unknown for a member that was only started to leave.
        ({ member, trust }) => trust !== "" && !keepsTrust(trust, trustOf(cluster.tls, member) ?? trust),
      ),
    };
  }

  private recordedMembers(
    record: LocalRecord | undefined,
    actual: readonly ActualMember[],
  ): readonly ListedMember[] {
    if (record !== undefined && (record.members.length > 0 || actual.every(({ data }) => data !== "lost"))) {
      return record.members;
    }

    // Files were deleted. So each member that has started, and each peer that it knew, may have had a vote.
    const started = actual.filter(({ data }) => data !== "none");
    // A member that joined later knows its peers only by their IDs and URLs.
    const peers = started.flatMap(({ initialCluster = "" }) => initialCluster.split(","));
    const mayHaveVoted = (name: string, peerUrl: string): boolean =>
      started.some((member) => member.name === name) ||
      peers.some((entry) => entry.startsWith(`${name}=`) || entry.endsWith(`=${peerUrl}`));
    return actual.flatMap(({ name, peerUrl = this.memberNamed(name)?.peerUrl }) =>
      peerUrl !== undefined && mayHaveVoted(name, peerUrl) ? placeholderMember(name, peerUrl) : [],
    );
  }

  private memberNamed(name: string): Member | undefined {
    return this.cluster.members.find((member) => member.name === name);
  }

  /**
   * Reads the state of a member from its folder and its process.
   *
   * @param readsLog whether to search etcd's log to find out if the member has ever served clients (`wasReady`)
   */
  private actualMember(name: string, readsLog: boolean): ActualMember {
    const folder = memberFolder(this.stateDir, name);
    const state = readRecord(folder);
    const isRunning = state.kind === "running";
    const variables = readEnvFile(folder.envFile) ?? new Map<string, string>();
    const release = lastRunOf(folder)?.release;
    const data = dataStateOf(folder, isRunning);
    const lastPeerUrl = isRunning ? state.record.peerUrl : variables.get("ETCD_INITIAL_ADVERTISE_PEER_URLS");
    const dataDir = relative("", folder.dataDir);
    const move = `mv ${dataDir} ${dataDir}-$(date +%s)`;

    return {
      name,
      // A new member may have the ports of a former one.
      peerUrl: data === "none" ? undefined : lastPeerUrl,
      isRunning,
      data,
      settings: { ...settingsOf(variables, release), ...(isRunning ? processSettings(state.record) : {}) },
      dataRelease: release,
      dataDir,
      // The process may have exited by the time the user runs this.
      setAsideCommand: isRunning ? `kill -9 ${state.record.pid}; ${move}` : move,
      logMemberId: logMemberIdOf(folder),
      databaseBytes: statSync(databaseIn(folder.dataDir), { throwIfNoEntry: false })?.size,
      // This only matters if no saved member list shows that the cluster has formed.
      wasReady: readsLog && wasReady(folder),
      initialCluster: variables.get("ETCD_INITIAL_CLUSTER"),
    };
  }

  private wantedSettings(member: Member): Record<string, string> {
    const { etcd, release } = this.options.etcd;
    const variables = parseEnvFile(this.envFor(member), "etcd.env");
    const trust = trustOf(this.cluster.tls, member.name) ?? "";
    return { ...settingsOf(variables, release), ...processSettings({ etcd, trust }) };
  }

  private envFor(member: Member, existingCluster?: string): string {
    const { dataDir } = memberFolder(this.stateDir, member.name);
    const { release } = this.options.etcd;
    return renderEnvFile(withAbsoluteTls(this.cluster), member, { release, dataDir, existingCluster });
  }

  async start(step: Step, options: StartOptions): Promise<void> {
    try {
      await this.startProcess(step, options);
    } catch (error) {
      const isStopped = readRecord(memberFolder(this.stateDir, step.member)).kind !== "running";
      if (error instanceof ExternalError && step.kind === "restart" && isStopped) {
        error.message += `\n${step.member} stays stopped`;
      }
      throw error;
    }
  }

  private async startProcess(
    { member: name, kind }: Step,
    { existingCluster, withAllOthers: skipCorruptCheck = false, timeoutMs }: StartOptions,
  ): Promise<void> {
    const { cluster, stateDir } = this;
    const { signal, onLine } = this.io;
    const onProgress = (line: string): void => onLine(`${name}: ${line}`);
    const folder = memberFolder(stateDir, name);

    // It may have voted, so it must not start without its data under the same ID.
    if (kind !== "create" && kind !== "add" && !hasWal(folder)) {
      throw new ExternalError(`${name} has just lost its data`, { remedy: "run the same command again" });
    }

    const member = this.memberNamed(name);
    const common = { folder, signal, onProgress, timeoutMs, skipCorruptCheck };
    if (member === undefined) {
      // It leaves the cluster after this start.
      const last = dataReleaseOf(folder) ?? this.options.etcd;
      const text = readFileSync(folder.envFile, "utf8");
      // The project may have been moved since the last start, which changes all paths in the env file.
      const oldFolder = projectFolderIn(parseEnvFile(text, folder.envFile));
      const env = text.replaceAll(`${oldFolder}/`, () => `${process.cwd()}/`);
      await startMember({ ...common, ...last, env, trust: "" });
      return;
    }

    const { etcd, release } = this.options.etcd;
    const env = this.envFor(member, existingCluster);
    await startMember({ ...common, etcd, release, env, trust: trustOf(cluster.tls, name) ?? "" });
  }

  checkLock(): void {
    // The lock lasts as long as this process.
  }

  async stop(memberName: string): Promise<void> {
    const folder = memberFolder(this.stateDir, memberName);
    if (readRecord(folder).kind === "none") return;
    const { message } = await stopMember(folder);
    this.io.onLine(`${memberName}: ${message}`);
  }

  setDataAside(memberName: string, to?: string): void {
    const path = setDataAside(memberFolder(this.stateDir, memberName), to);
    if (path === undefined) return;
    this.io.onLine(`${memberName}: moved its data to ${path}`);
  }

  /**
   * Saves etcd's member list to disk, so that it is known while the members are stopped. Also saves the endpoints,
   * which commands such as `status` read.
   */
  save(members: readonly ListedMember[], changes: Pick<LocalRecord, "trigger"> = {}): void {
    const { cluster, stateDir } = this;
    const last = readLocalRecord(stateDir);

    // Members that leave keep their ports until they have left, and their data is moved aside.
    const mayBeListed = (name: string): boolean => members.some((member) => [name, ""].includes(member.name));
    const leaving = (last?.indexes ?? [])
      .filter(({ name }) => this.memberNamed(name) === undefined)
      .filter(({ name }) => mayBeListed(name) || hasData(memberFolder(stateDir, name)));
    const indexes = [...cluster.members, ...leaving].map(({ name, index }) => ({ name, index }));
    writeLocalRecord(stateDir, { ...last, members, indexes, ...changes });

    const others = members.flatMap(({ name, peerUrls: [peerUrl = ""], clientUrls: [endpoint] }) => {
      if (endpoint === undefined || !leaving.some((member) => member.name === name)) return [];
      return { name, peerUrl, endpoint, address: addressOf(endpoint).host };
    });
    const outputs = outputsOf(cluster);
    writeOutputs(stateDir, { ...outputs, members: [...outputs.members, ...others] });
  }
}

/** Stops all members, even those that are not in the definition any more. */
export async function stopMembers(
  cluster: Pick<LocalCluster, "name" | "tls">,
  onStopped: (memberName: string, result: StopResult) => void,
): Promise<void> {
  const stateDir = stateDirOf(cluster.name);
  const records = [...readRecords(stateDir)].filter(([, { kind }]) => kind !== "none");
  const running = new Map(runningMembers(stateDir).map(({ clientUrl, member }) => [clientUrl, member]));
  const leader = await findLeader([...running.keys()], { tls: operatorTls(cluster) });

  const stop = async (memberName: string): Promise<void> =>
    onStopped(memberName, await stopMember(memberFolder(stateDir, memberName)));
  const names = records.map(([name]) => name);
  await stopLeaderLast(names, running.get(leader ?? ""), (some) => allDone(some.map(stop)));
}

/** Returns the project folder in which a member was started: its `ETCD_DATA_DIR` up to `/.cdktf-etcd/`. */
const projectFolderIn = (variables: ReadonlyMap<string, string>): string =>
  (variables.get("ETCD_DATA_DIR") ?? "").split("/.cdktf-etcd/")[0]!;

/**
 * Converts a member's `ETCD_*` variables and etcd release to a map with readable keys, such as `client URL`. Comparing
 * the old and the new map shows whether the member needs a restart.
 */
function settingsOf(
  variables: ReadonlyMap<string, string>,
  release: string | undefined,
): Record<string, string> {
  const projectFolder = projectFolderIn(variables);
  const settings = {
    name: variables.get("ETCD_NAME"),
    "client URL": variables.get("ETCD_LISTEN_CLIENT_URLS"),
    "peer URL": variables.get("ETCD_LISTEN_PEER_URLS"),
    ...namedSettings(variables),
    "etcd.release": release,
  };

  return {
    "project folder": projectFolder,
    ...Object.fromEntries(
      Object.entries(settings).flatMap(([key, value]) =>
        value === undefined ? [] : [[key, value.replace(`${projectFolder}/`, "")]],
      ),
    ),
  };
}

/**
 * Returns two values, keyed by display name, whose change requires restarting a local member: the path of its etcd
 * binary, and the hashes of the CA certificates that it trusts.
 */
const processSettings = ({ etcd, trust }: { etcd: string; trust: string }): Record<string, string> => ({
  "etcd binary": etcd,
  "CA certificates": trust,
});
