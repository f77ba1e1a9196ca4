import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { relative } from "node:path";
import type { BackupStore, Restore, RestoreMachines } from "../../backups/backup";
import type { ClusterState } from "../../changes/cluster-state";
import { describeStep, isWanted, type Step } from "../../changes/compare";
import { movedDataNote, newerDataWarning } from "../../changes/existing-data";
import { tlsFilesOf, type LocalCluster } from "../../cluster/cluster";
import { evenCountWarning } from "../../cluster/members";
import { outputsOf } from "../../cluster/outputs";
import { plainHttpWarning } from "../../cluster/plain-http";
import { ExternalError } from "../../common/errors";
import type { Progress } from "../../common/print";
import { memberProcesses } from "../../common/process-identity";
import { backupsDirOf, stateDirOf } from "../../project/folders";
import { outputsFile, readLocalRecord } from "../../project/local-record";
import { TRIGGER_VARIABLE } from "../../terraform/deploy-variables";
import { memberCaProblems, readPemFile, tlsProblems } from "../../x509/files";
import {
  NO_WORK,
  type Deployment,
  type MemberCertificates,
  type OpenOptions,
  type Preparation,
  type Survey,
  type Teardown,
  type TeardownRequest,
  type Work,
} from "../target";
import { discardPrepared, LocalBackupStore, readRestore, writeRestore } from "./backups";
import { LOCK_FILE } from "./cluster-lock";
import { currentEtcd } from "./current-etcd";
import { findEtcd } from "./find-etcd";
import { LocalMachines, stopMembers } from "./machines";
import { hasDataOnDisk } from "./no-data";
import { databasesOf, memberFolder, membersFolder } from "./process/member-folder";
import { checkPorts } from "./process/ports";
import { stopProcess } from "./process/stop";
import { LocalRestoreMachines } from "./restore-machines";

/** A cluster whose members are processes on this machine. */
export class LocalDeployment implements Deployment {
  readonly unreachable = [];
  readonly savedMembers: ClusterState["listed"];
  readonly isUnfinished: boolean;
  private readonly stateDir: string;

  constructor(
    private readonly cluster: LocalCluster,
    private readonly options: OpenOptions,
    private readonly io: Progress,
  ) {
    this.stateDir = stateDirOf(cluster.name);
    const saved = readLocalRecord(this.stateDir)?.members;
    this.savedMembers = saved ?? [];
    this.isUnfinished = saved?.length === 0;
  }

  get isNew(): boolean {
    return this.savedMembers.length === 0 && !hasDataOnDisk(this.stateDir);
  }

  backups(): BackupStore {
    return new LocalBackupStore(this.stateDir);
  }

  readRestore(): Promise<Restore | undefined> {
    return Promise.resolve(readRestore(this.stateDir));
  }

  cancelRestore(canceled: Restore): Work {
    return { ...NO_WORK, run: () => writeRestore(this.stateDir, canceled) };
  }

  preflight(): Promise<void> {
    const { cluster, stateDir, savedMembers } = this;
    const { onLine } = this.io;
    for (const warning of [plainHttpWarning(cluster), evenCountWarning(cluster)]) {
      if (warning !== undefined) onLine(`warning: ${warning}`);
    }
    checkSuppliedTlsFiles(cluster);

    const { pkiFolder, client } = cluster.tls ?? {};
    const isPlainHttp = savedMembers.some(({ peerUrls }) => peerUrls[0]?.startsWith("http:"));
    const getsNewCas = !isPlainHttp && pkiFolder !== undefined && !existsSync(client?.caFile ?? "");
    if (getsNewCas && currentEtcd(cluster, stateDir) !== undefined) {
      onLine(
        `warning: cluster ${cluster.name} gets new CAs, so its clients need new certificates. To keep the old ones, replace ${pkiFolder} with your copy of the old folder, and run this command again.`,
      );
    }
    return Promise.resolve();
  }

  async survey(): Promise<Survey> {
    const { cluster, stateDir } = this;
    const { signal, onLine } = this.io;
    const current = currentEtcd(cluster, stateDir);
    const etcd = await findEtcd(cluster, { current, signal, onProgress: onLine });
    onLine(etcd.detail);

    const machines = new LocalMachines(cluster, { ...this.options, etcd }, this.io);
    const clusterState = await machines.look();
    return {
      scope: "all",
      clusterState,
      machines,
      leaving: [],
      users: undefined,
      databases: () =>
        clusterState.actual
          .flatMap(({ name }) => databasesOf(memberFolder(stateDir, name)))
          .sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs)
          .map((file) => relative("", file)),
      prepare: (steps) => this.prepare(machines, steps, clusterState),
    };
  }

  private async prepare(
    machines: LocalMachines,
    steps: readonly Step[],
    clusterState: ClusterState,
  ): Promise<Preparation> {
    const { cluster, stateDir } = this;
    if (steps.length > 0) await checkPorts(stateDir, cluster.members, "one at a time");

    const begin = (): void => {
      discardPrepared(stateDir);
      machines.save(clusterState.listed);
    };

    const summary = leftovers(clusterState).map(
      (name) => `${name}: stop, and move its data aside; it is not a member`,
    );
    const finish = async (last: ClusterState): Promise<void> => {
      for (const name of leftovers(last)) {
        await machines.stop(name);
        machines.setDataAside(name);
      }
      const trigger = process.env[TRIGGER_VARIABLE];
      machines.save(last.listed, trigger === undefined ? {} : { trigger: JSON.parse(trigger) as string });
    };

    return {
      infrastructure: { ...NO_WORK, notes: newerDataWarning(steps, clusterState), run: begin },
      cleanUp: { ...NO_WORK, summary, run: finish },
      describe: (step) => {
        const member = cluster.members.find(({ name }) => name === step.member);
        if (member === undefined || step.kind !== "add") return describeStep(step);
        const ports = `${new URL(member.clientUrl).port} and ${new URL(member.peerUrl).port}`;
        return `${describeStep(step)}, with its own ports ${ports}${movedDataNote(step, clusterState)}`;
      },
      outputs: () => outputsOf(cluster),
    };
  }

  /** Returns a no-op certificate installer: members run on this machine, so no files need to be copied to them. */
  certificates(): MemberCertificates {
    const { members } = this.options.deployed ?? this.cluster;
    return {
      members: members.map(({ name }) => name),
      install: () => Promise.resolve({ installed: [], problems: [] }),
    };
  }

  restoreMachines(): RestoreMachines {
    return new LocalRestoreMachines(this.cluster, this.options, this.io);
  }

  teardown({ deleteData, deleteBackups }: TeardownRequest): Promise<Teardown> {
    const { cluster, stateDir } = this;
    const { onLine } = this.io;
    const folder = backupsDirOf(stateDir);

    const run = async (): Promise<void> => {
      await stopMembers(cluster, (name, { message, data }) => {
        const keptData = deleteData || data === undefined ? "" : `, ${data}`;
        onLine(`${name}: ${message}${keptData}`);
      });
      for (const lost of memberProcesses(membersFolder(stateDir))) {
        onLine(`process ${lost.pid} ${await stopProcess(lost)}; its files were deleted`);
      }

      rmSync(outputsFile(stateDir), { force: true });
      if (deleteData && readdirSync(stateDir).some((name) => name !== LOCK_FILE)) {
        rmSync(stateDir, { recursive: true });
        onLine(`deleted ${stateDir}`);
      }

      if (!existsSync(folder)) return;
      if (deleteBackups) rmSync(folder, { recursive: true });
      onLine(deleteBackups ? `deleted the backups in ${folder}` : `kept the backups in ${folder}`);
    };

    return Promise.resolve({ ...NO_WORK, isDeployed: existsSync(outputsFile(stateDir)), run });
  }
}

/** Throws if the certificates, keys or CA files that the user has supplied are invalid. */
function checkSuppliedTlsFiles({ tls, members }: LocalCluster): void {
  if (tls === undefined || tls.pkiFolder !== undefined) return;
  const files = members.flatMap(({ name }) => [tlsFilesOf(tls.client, name), tlsFilesOf(tls.peer, name)]);
  // Without this check, a wrong CA file would be taken for a change of CA, which restarts all members at once.
  const [problem] = [
    ...files.flatMap(({ caFile }) => memberCaProblems(readPemFile(caFile))),
    ...[...files, tls.operator].flatMap(({ caFile, certFile, keyFile }) =>
      tlsProblems({ ca: readPemFile(caFile), cert: readPemFile(certFile), key: readPemFile(keyFile) }),
    ),
  ];
  if (problem !== undefined) throw new ExternalError(problem.message, problem);
}

/**
 * Returns the names of removed members that still have a process or data, e.g. after an interrupted `up`. Returns an
 * empty list without a quorum, because etcd cannot then confirm the removals.
 */
function leftovers(clusterState: ClusterState): string[] {
  const { actual, listed, hasQuorum } = clusterState;
  return actual
    .filter(({ isRunning, data }) => hasQuorum && (isRunning || data === "kept"))
    .map(({ name }) => name)
    .filter((name) => !isWanted(name, clusterState) && !listed.some((member) => member.name === name));
}
