import { existsSync, readFileSync } from "node:fs";
import type { Machines, StartOptions } from "../../changes/apply";
import type { ActualMember, Situation, Step } from "../../changes/compare";
import { askMembers, type KnownMembers } from "../../changes/membership";
import { allDone, findLeader, stopLeaderLast } from "../../changes/stop-all";
import type { TlsOptions, UserCredentials } from "../../client";
import { quorum, type LocalCluster, type Member } from "../../cluster/cluster";
import { outputsOf } from "../../cluster/outputs";
import { namedSettings } from "../../cluster/settings/named";
import { renderEnvFile } from "../../rendering/env-file";
import type { ListedMember } from "../../verification";
import type { FoundEtcd } from "./binary/etcd-source";
import {
  readClusterRecord,
  stateDirOf,
  writeClusterRecord,
  writeOutputs,
  type ClusterRecord,
} from "./cluster-record";
import { parseEnvFile, readEnvFile } from "./process/env-file";
import { dataReleaseOf, hasLog, memberFolder, renameMember, setDataAside } from "./process/member-folder";
import { readRecord, readRecords, type RecordState } from "./process/record";
import { startMember } from "./process/start";
import { stopMember, type StopResult } from "./process/stop";
import { keepsTrust, trustOf, withAbsoluteTls } from "./tls-paths";

interface LocalMachinesOptions {
  /** The etcd to run. */
  readonly etcd: FoundEtcd;
  readonly user?: UserCredentials | undefined;
  readonly signal: AbortSignal;
  readonly onLine: (line: string) => void;
}

/** The members of a local cluster, which are processes on this machine. */
export class LocalMachines implements Machines {
  readonly connection: Machines["connection"];
  /** Where this run has moved the data of members. */
  readonly oldDataDirs: string[] = [];
  private readonly stateDir: string;

  constructor(
    private readonly cluster: LocalCluster,
    private readonly options: LocalMachinesOptions,
  ) {
    this.stateDir = stateDirOf(cluster.name);
    this.connection = { tls: operatorTls(cluster), user: options.user };
  }

  async observe(): Promise<Situation> {
    const records = readRecords(this.stateDir);
    const endpoints = [...records.values()].flatMap((state) =>
      state.kind === "running" ? [state.record.clientUrl] : [],
    );
    const unknown = { leaderId: undefined, followers: 0, listed: this.savedMembers() };
    const situation = this.situationOf(records, (await askMembers(endpoints, this.connection)) ?? unknown);
    if (situation.hasQuorum) this.rememberMembers(situation.listed);
    return situation;
  }

  /** The situation without asking the members, with the member list that the last run has saved. */
  recall(): Situation {
    const records = readRecords(this.stateDir);
    return this.situationOf(records, {
      leaderId: "unknown",
      followers: records.size,
      listed: this.savedMembers(),
    });
  }

  private situationOf(
    records: ReadonlyMap<string, RecordState>,
    { leaderId, followers, listed }: KnownMembers,
  ): Situation {
    const { cluster } = this;
    const actual = [...records.keys()].map((name) => this.actualMember(name));
    const running = [...records.values()].flatMap((state) =>
      state.kind === "running" ? [state.record] : [],
    );
    const voters = listed.filter(({ isLearner }) => !isLearner);
    const elsewhere = voters.filter(({ name }) => !records.has(name));
    // After a leader has failed, the others name it until the next election.
    const hasQuorum = leaderId !== undefined && followers + elsewhere.length >= quorum(voters.length);
    return {
      wanted: cluster.members.map((member) => ({
        name: member.name,
        peerUrl: member.peerUrl,
        settings: this.wantedSettings(member),
      })),
      actual,
      listed,
      hasQuorum,
      leaderId: hasQuorum ? leaderId : undefined,
      learners: cluster.learners,
      mustRestartTogether: running.some(
        // Unknown if the record was lost.
        ({ member, trust }) => trust !== "" && !keepsTrust(trust, trustOf(cluster.tls, member) ?? trust),
      ),
    };
  }

  private savedMembers(): readonly ListedMember[] {
    const record = readClusterRecord(this.stateDir);
    // After a restore, the members form a new cluster.
    return record?.initialClusterToken === this.cluster.etcd.initialClusterToken ? record.members : [];
  }

  private actualMember(name: string): ActualMember {
    const folder = memberFolder(this.stateDir, name);
    const state = readRecord(folder);
    const isRunning = state.kind === "running";
    const variables = readEnvFile(folder.envFile) ?? new Map<string, string>();
    const release = isRunning ? state.record.release : dataReleaseOf(folder)?.release;
    return {
      name,
      isRunning,
      data: hasLog(folder) ? "kept" : isRunning || existsSync(folder.dataReleaseFile) ? "lost" : "none",
      settings: {
        ...settingsOf(variables, release),
        ...(isRunning ? ofProcess(state.record) : {}),
      },
    };
  }

  private wantedSettings(member: Member): Record<string, string> {
    const { etcd, release } = this.options.etcd;
    const variables = parseEnvFile(this.envFor(member), "etcd.env");
    const trust = trustOf(this.cluster.tls, member.name) ?? "";
    return { ...settingsOf(variables, release), ...ofProcess({ etcd, trust }) };
  }

  private envFor(member: Member, existingCluster?: string): string {
    const { dataDir } = memberFolder(this.stateDir, member.name);
    const { release } = this.options.etcd;
    return renderEnvFile(withAbsoluteTls(this.cluster), member, { release, dataDir, existingCluster });
  }

  async start(
    { member: name, renamedFrom }: Step,
    { existingCluster, withAllOthers = false }: StartOptions = {},
  ): Promise<void> {
    const { cluster, stateDir } = this;
    const { signal, onLine } = this.options;
    const onProgress = (line: string): void => onLine(`${name}: ${line}`);
    if (renamedFrom !== undefined) renameMember(stateDir, renamedFrom, name);
    const folder = memberFolder(stateDir, name);
    const member = cluster.members.find((one) => one.name === name);
    const common = { folder, memberName: name, signal, onProgress, skipCorruptCheck: withAllOthers };
    if (member === undefined) {
      // It leaves the cluster after this start.
      const last = dataReleaseOf(folder) ?? this.options.etcd;
      await startMember({ ...common, ...last, env: readFileSync(folder.envFile, "utf8"), trust: "" });
      return;
    }
    const { etcd, release } = this.options.etcd;
    const env = this.envFor(member, existingCluster);
    await startMember({ ...common, etcd, release, env, trust: trustOf(cluster.tls, name) ?? "" });
  }

  async stop(memberName: string): Promise<void> {
    const { message } = await stopMember({ folder: memberFolder(this.stateDir, memberName), memberName });
    this.options.onLine(`${memberName}: ${message}`);
  }

  setDataAside(memberName: string): void {
    const path = setDataAside(memberFolder(this.stateDir, memberName));
    if (path === undefined) return;
    this.oldDataDirs.push(path);
    this.options.onLine(`${memberName}: moved its data to ${path}`);
  }

  private rememberMembers(members: readonly ListedMember[]): void {
    const { cluster, stateDir } = this;
    const { initialClusterToken } = cluster.etcd;
    const last = readClusterRecord(stateDir) ?? { initialClusterToken, indexes: [] };
    writeClusterRecord(stateDir, { ...last, members });
  }

  /** Saves what the next run needs, and the data for `status` and the other commands. */
  remember(changes: Partial<ClusterRecord> = {}): void {
    const { cluster, stateDir } = this;
    const last = readClusterRecord(stateDir);
    const indexes = cluster.members.map(({ name, index }) => ({ name, index }));
    const others = last?.indexes.filter(({ name }) => !indexes.some((one) => one.name === name)) ?? [];
    const isSameCluster = last?.initialClusterToken === cluster.etcd.initialClusterToken;
    const record: ClusterRecord = {
      ...last,
      members: isSameCluster ? last.members : [],
      initialClusterToken: cluster.etcd.initialClusterToken,
      // Members that leave still need their ports.
      indexes: [...indexes, ...others],
      ...changes,
    };
    writeClusterRecord(stateDir, record);
    writeOutputs(stateDir, outputsOf(cluster));
  }

  /**
   * When all steps are done, frees the ports of former members.
   *
   * @param trigger that of `cdktf deploy`, if it runs this command
   */
  finish(trigger: string | undefined): void {
    const indexes = this.cluster.members.map(({ name, index }) => ({ name, index }));
    this.remember({ indexes, ...(trigger === undefined ? {} : { trigger }) });
  }
}

/** Stops all members, even those that are not in the definition any more. */
export async function stopMembers(
  cluster: Pick<LocalCluster, "name" | "tls">,
  onStopped: (memberName: string, result: StopResult) => void,
): Promise<void> {
  const stateDir = stateDirOf(cluster.name);
  const records = [...readRecords(stateDir)].filter(([, { kind }]) => kind !== "none");
  const running = new Map(
    records.flatMap(([name, state]) => (state.kind === "running" ? [[state.record.clientUrl, name]] : [])),
  );
  const leader = await findLeader([...running.keys()], { tls: operatorTls(cluster) });
  const stop = async (memberName: string): Promise<void> =>
    onStopped(memberName, await stopMember({ folder: memberFolder(stateDir, memberName), memberName }));
  const names = records.map(([name]) => name);
  await stopLeaderLast(names, running.get(leader ?? ""), (some) => allDone(some.map(stop)));
}

/** What a member has to be restarted for, in the words of the definition. */
function settingsOf(
  variables: ReadonlyMap<string, string>,
  release: string | undefined,
): Record<string, string> {
  // If the project was moved, all paths are different.
  const [projectFolder = ""] = (variables.get("ETCD_DATA_DIR") ?? "").split("/.cdktf-etcd/");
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

/** What only a running process has loaded. */
const ofProcess = ({
  etcd,
  trust,
}: {
  readonly etcd: string;
  readonly trust: string;
}): Record<string, string> => ({
  "etcd binary": etcd,
  "CA certificates": trust,
});

export function operatorTls({ tls }: Pick<LocalCluster, "tls">): TlsOptions | undefined {
  if (tls === undefined) return undefined;
  const { caFile, certFile, keyFile } = tls.operator;
  if (![caFile, certFile, keyFile].every((file) => existsSync(file))) return undefined;
  return { ca: readFileSync(caFile), cert: readFileSync(certFile), key: readFileSync(keyFile) };
}
