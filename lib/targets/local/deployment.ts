import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import type { BackupStore, Restore, RestoreMachines } from "../../backups/backup";
import { describe, isWanted, type Step } from "../../changes/compare";
import type { Situation } from "../../changes/situation";
import type { LocalCluster } from "../../cluster/cluster";
import { evenCountWarning } from "../../cluster/members";
import { outputsOf } from "../../cluster/outputs";
import { plainHttpWarning } from "../../cluster/plain-http";
import { joinAnd } from "../../common/messages";
import { backupsDirOf, stateDirOf } from "../../project/folders";
import { outputsFile, writeOutputs } from "../../project/local-record";
import { operatorTls } from "../../project/trust";
import { TRIGGER_VARIABLE } from "../../terraform/deploy-variables";
import { status } from "../../verification";
import {
  NO_WORK,
  type Deployment,
  type MemberCertificates,
  type OpenOptions,
  type Preparation,
  type Survey,
  type Teardown,
  type TeardownRequest,
} from "../target";
import { discardPrepared, LocalBackupStore, readRestore } from "./backups";
import { LOCK_FILE } from "./cluster-lock";
import { currentEtcd } from "./current-etcd";
import { findEtcd, preflightMembersOf } from "./find-etcd";
import { LocalMachines, stopMembers } from "./machines";
import { checkOwnCertificates } from "./own-certificates";
import { recordLostProcesses } from "./process/lost-processes";
import { databasesOf, dataStateOf, memberFolder, writeDataRelease } from "./process/member-folder";
import { preflight } from "./process/preflight";
import { runningMembers } from "./process/record";
import { LocalRestoreMachines } from "./restore-machines";

/** A cluster whose members are processes on this machine. */
export class LocalDeployment implements Deployment {
  readonly unreachable = [];
  readonly cancelRestore = () => NO_WORK;
  private readonly stateDir: string;

  constructor(
    private readonly cluster: LocalCluster,
    private readonly options: OpenOptions,
  ) {
    this.stateDir = stateDirOf(cluster.name);
  }

  backups(): BackupStore {
    return new LocalBackupStore(backupsDirOf(this.stateDir));
  }

  readRestore(): Promise<Restore | undefined> {
    return Promise.resolve(readRestore(this.stateDir));
  }

  async preflight(): Promise<void> {
    const { cluster, stateDir } = this;
    const { onLine } = this.options;
    for (const warning of [plainHttpWarning(cluster), evenCountWarning(cluster)])
      if (warning !== undefined) onLine(`warning: ${warning}`);
    checkOwnCertificates(cluster);
    await this.findLostMembers();
    const { pkiFolder, client } = cluster.tls ?? {};
    if (
      pkiFolder !== undefined &&
      !existsSync(client?.caFile ?? "") &&
      currentEtcd(cluster, stateDir) !== undefined
    )
      onLine(
        `warning: cluster ${cluster.name} gets new CAs, so its clients need new certificates. To keep the old ones, replace ${pkiFolder} with your copy of the old folder, and run this command again.`,
      );
  }

  async survey(): Promise<Survey> {
    const { cluster, stateDir } = this;
    const { signal, onLine } = this.options;
    const current = currentEtcd(cluster, stateDir);
    const etcd = await findEtcd(cluster, { current, signal, onProgress: onLine });
    onLine(etcd.detail);
    const machines = new LocalMachines(cluster, { ...this.options, etcd });
    const situation = await machines.look();
    return {
      scope: "all",
      situation,
      machines,
      leaving: [],
      users: undefined,
      databases: () =>
        situation.actual
          .flatMap(({ name }) => databasesOf(memberFolder(stateDir, name)))
          .sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs)
          .map((file) => relative("", file)),
      prepare: (steps) => this.prepare(machines, steps, situation),
    };
  }

  private async prepare(
    machines: LocalMachines,
    steps: readonly Step[],
    situation: Situation,
  ): Promise<Preparation> {
    const { cluster, stateDir } = this;
    if (steps.length > 0) await preflight({ stateDir, members: preflightMembersOf(cluster) });
    const begin = (): void => {
      discardPrepared(stateDir);
      machines.save(situation.listed);
    };
    const summary = leftovers(situation).map(
      (name) => `${name}: stop, and move its data aside; it is not a member`,
    );
    const finish = async (last: Situation): Promise<void> => {
      for (const name of leftovers(last)) {
        await machines.stop(name);
        machines.setDataAside(name);
      }
      const trigger = process.env[TRIGGER_VARIABLE];
      machines.save(last.listed, trigger === undefined ? {} : { trigger: JSON.parse(trigger) as string });
    };
    return {
      infrastructure: { ...NO_WORK, run: begin },
      cleanUp: { ...NO_WORK, summary, run: finish },
      describe: (step) => {
        const member = cluster.members.find(({ name }) => name === step.member);
        if (member === undefined || step.kind !== "add") return describe(step);
        return `${describe(step)}, with its own ports ${new URL(member.clientUrl).port} and ${new URL(member.peerUrl).port}`;
      },
      outputs: () => outputsOf(cluster),
    };
  }

  /** The members read their certificates from `pki/`. */
  certificates(): MemberCertificates {
    const { members } = this.options.deployed ?? this.cluster;
    return {
      members: members.map(({ name }) => name),
      install: () => Promise.resolve({ installed: [], problems: [] }),
    };
  }

  restoreMachines(): RestoreMachines {
    return new LocalRestoreMachines(this.cluster, this.options);
  }

  async teardown({ deleteData, deleteBackups }: TeardownRequest): Promise<Teardown> {
    const { cluster, stateDir } = this;
    const { onLine, user } = this.options;
    await this.findLostMembers();
    const running = runningMembers(stateDir);
    const isOnlyCopy =
      !deleteData &&
      running.some(({ member }) => dataStateOf(memberFolder(stateDir, member), true) === "lost");
    const endpoints = running.map(({ clientUrl }) => clientUrl);
    // A backup that `down` takes after this is not among them.
    const folder = backupsDirOf(stateDir);
    const backups = existsSync(folder) ? readdirSync(folder) : [];
    const run = async (): Promise<void> => {
      await stopMembers(cluster, (name, { message, data }) =>
        onLine(`${name}: ${message}${deleteData || data === undefined ? "" : `, ${data}`}`),
      );
      rmSync(outputsFile(stateDir), { force: true });
      if (deleteData && readdirSync(stateDir).some((name) => name !== LOCK_FILE)) {
        rmSync(stateDir, { recursive: true });
        onLine(`deleted ${stateDir}`);
      }
      if (!existsSync(folder)) return;
      const paths = isOnlyCopy ? backups.map((name) => join(folder, name)) : [folder];
      if (deleteBackups) paths.forEach((path) => rmSync(path, { recursive: true }));
      onLine(
        `${deleteBackups ? `deleted the${isOnlyCopy ? " older" : ""}` : "kept the"} backups in ${folder}`,
      );
    };
    return {
      ...NO_WORK,
      isDeployed: existsSync(outputsFile(stateDir)),
      ...(isOnlyCopy && { onlyCopy: { endpoints, tls: operatorTls(cluster), user } }),
      run,
    };
  }

  /** Members that run with deleted files may have the only copy of the data, so all commands must find them. */
  private async findLostMembers(): Promise<void> {
    const { cluster, stateDir } = this;
    const names = await recordLostProcesses(stateDir);
    // A killed run may not have recorded a start. A member that reports its status is past it, and has had data.
    for (const record of runningMembers(stateDir)) {
      const folder = memberFolder(stateDir, record.member);
      if (dataStateOf(folder, true) !== "none") continue;
      const { signal, user } = this.options;
      const connection = { endpoints: [record.clientUrl], tls: operatorTls(cluster), user, signal };
      // Unusable certificates must not prevent `down`, or their renewal.
      const [row] = await status(connection).catch(() => []);
      if (row?.status !== undefined) writeDataRelease(folder, record);
    }
    if (names.length === 0) return;
    if (!existsSync(outputsFile(stateDir))) writeOutputs(stateDir, outputsOf(cluster));
    this.options.onLine(
      `${joinAnd(names)} still ${names.length === 1 ? "runs" : "run"}, but the files in ${stateDir} were deleted`,
    );
  }
}

/** Former members that an interrupted run has not cleaned up. */
function leftovers(situation: Situation): string[] {
  const { actual, listed, hasQuorum } = situation;
  return actual
    .filter(({ isRunning, data }) => hasQuorum && (isRunning || data === "kept"))
    .map(({ name }) => name)
    .filter((name) => !isWanted(name, situation) && !listed.some((one) => one.name === name));
}
