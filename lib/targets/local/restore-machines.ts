import { existsSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { stopStateOf, type Restore, type RestoreMachines, type StopState } from "../../backups/backup";
import { createDataDir, type EtcdTools, type Snapshot } from "../../backups/snapshot-file";
import { allDone } from "../../changes/stop-all";
import type { UserCredentials } from "../../client";
import { initialCluster, type LocalCluster } from "../../cluster/cluster";
import { outputsOf } from "../../cluster/outputs";
import { ExternalError } from "../../errors";
import { joinAnd } from "../../messages";
import { makePrivateFolder, protectFolder } from "../../private-folder";
import { flushToDisk } from "../../replace-file";
import type { StepOptions } from "../target";
import { discardPrepared, preparedDirOf, readRestore, writeRestore } from "./backups";
import type { FoundEtcd } from "./binary/etcd-source";
import { withClusterLock } from "./cluster-lock";
import { outputsFile, stateDirOf, writeOutputs } from "./cluster-record";
import { preflightMembersOf } from "./find-etcd";
import { LocalMachines, stopMembers } from "./machines";
import { checkOwnCertificates } from "./own-certificates";
import { recordLostProcesses } from "./process/lost-processes";
import { hasLog, logFilesOf, memberFolder, writeDataRelease } from "./process/member-folder";
import { preflight } from "./process/preflight";
import { readRecords } from "./process/record";

interface LocalRestoreOptions extends StepOptions {
  readonly user: UserCredentials | undefined;
  readonly findTools: () => Promise<EtcdTools & FoundEtcd>;
  readonly ensureCertificates: () => Promise<void>;
}

/** Restores local members. Their new data waits in `restoring/TOKEN/MEMBER` until it is moved into place. */
export class LocalRestoreMachines implements RestoreMachines {
  private readonly stateDir: string;
  private readonly staging: string;
  private found: Promise<EtcdTools & FoundEtcd> | undefined;

  constructor(
    private readonly cluster: LocalCluster,
    private readonly options: LocalRestoreOptions,
  ) {
    this.stateDir = stateDirOf(cluster.name);
    this.staging = preparedDirOf(this.stateDir);
  }

  withLock<T>(use: () => Promise<T>): Promise<T> {
    const { stateDir } = this;
    protectFolder(dirname(stateDir));
    return withClusterLock(stateDir, async () => {
      // Members that run with deleted files have the only copy of the present state, so they must be found.
      if ((await recordLostProcesses(stateDir)).length > 0 && !existsSync(outputsFile(stateDir)))
        writeOutputs(stateDir, outputsOf(this.cluster));
      return use();
    });
  }

  read(): Promise<Restore | undefined> {
    return Promise.resolve(readRestore(this.stateDir));
  }

  async write(restore: Restore): Promise<void> {
    writeRestore(this.stateDir, restore);
    if (restore.phase !== "done") return;
    discardPrepared(this.stateDir);
    // This records the new member list. If the backup has different users, the next `up` does it.
    await (await this.machines()).observe().catch(() => undefined);
  }

  async prepare({ token, bumpRevision }: Restore, snapshot: Snapshot): Promise<void> {
    const { cluster, stateDir, options } = this;
    discardPrepared(this.stateDir);
    checkOwnCertificates(cluster);
    await preflight({ stateDir, members: preflightMembersOf(cluster) });
    await options.ensureCertificates();
    const folder = join(this.staging, token);
    try {
      makePrivateFolder(folder);
      for (const { name, peerUrl } of cluster.members) {
        const args = [
          snapshot.file,
          `--data-dir=${join(folder, name)}`,
          `--name=${name}`,
          `--initial-advertise-peer-urls=${peerUrl}`,
          `--initial-cluster=${initialCluster(cluster.members)}`,
          `--initial-cluster-token=${token}`,
          `--bump-revision=${bumpRevision}`,
          "--mark-compacted",
        ];
        await createDataDir(name, args, { tools: await this.tools(), signal: options.signal });
        options.onLine(`${name}: prepared the restored data`);
      }
      [folder, this.staging].forEach(flushToDisk);
    } catch (error) {
      // The running members need the disk space.
      discardPrepared(this.stateDir);
      throw error;
    }
  }

  async stop(): Promise<StopState[]> {
    const { cluster, stateDir, options } = this;
    await stopMembers(cluster, (name, { message }) => options.onLine(`${name}: ${message}`));
    return [...readRecords(stateDir).keys()].map((name) =>
      stopStateOf(logFilesOf(memberFolder(stateDir, name))),
    );
  }

  databases(): ReturnType<RestoreMachines["databases"]> {
    const all = [...readRecords(this.stateDir).keys()].map((member) => ({
      member,
      file: join(memberFolder(this.stateDir, member).dataDir, "member", "snap", "db"),
    }));
    return Promise.resolve(all.filter(({ file }) => existsSync(file)));
  }

  async start({ token }: Restore): Promise<string[]> {
    const { cluster, stateDir } = this;
    const [machines, tools] = [await this.machines(), await this.tools()];
    const names = cluster.members.map(({ name }) => name);
    const prepared = (name: string): string => join(this.staging, token, name);
    const missing = names.filter(
      (name) => !existsSync(prepared(name)) && !hasLog(memberFolder(stateDir, name)),
    );
    if (missing.length > 0) throw new ExternalError(`the restored data of ${joinAnd(missing)} is missing`);
    for (const [name, { kind }] of readRecords(stateDir))
      if (!names.includes(name) && kind !== "running") machines.setDataAside(name);
    for (const name of names.filter((one) => existsSync(prepared(one)))) {
      const folder = memberFolder(stateDir, name);
      makePrivateFolder(folder.path);
      machines.setDataAside(name);
      writeDataRelease(folder, tools);
      renameSync(prepared(name), folder.dataDir);
      flushToDisk(folder.path);
    }
    machines.remember({ members: [] });
    machines.finish(undefined);
    await allDone(
      names.map((member) =>
        machines.start({ kind: "start", member, reason: "restored" }, { withAllOthers: true }),
      ),
    );
    return machines.oldDataDirs;
  }

  private tools(): Promise<EtcdTools & FoundEtcd> {
    return (this.found ??= this.options.findTools());
  }

  private async machines(): Promise<LocalMachines> {
    return new LocalMachines(this.cluster, { ...this.options, etcd: await this.tools() });
  }
}
