import { existsSync, renameSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { readAuthentication } from "../../backups/auth-buckets";
import { parseRevision, stopStateOf, type Restore, type RestoreMachines } from "../../backups/backup";
import { createDataDir, restoreFlags, type Snapshot } from "../../backups/snapshot-file";
import type { FoundEtcd } from "../../binaries/etcd-source";
import type { EtcdTools } from "../../binaries/tools";
import { placeholderMember } from "../../changes/cluster-state";
import type { NewMember } from "../../changes/membership";
import { allDone } from "../../changes/stop-all";
import type { LocalCluster } from "../../cluster/cluster";
import { ExternalError } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import type { Progress } from "../../common/print";
import { makePrivateFolder } from "../../common/private-folder";
import { flushToDisk } from "../../common/replace-file";
import { runProgram } from "../../common/run-program";
import { stateDirOf } from "../../project/folders";
import { renderTemplate } from "../../rendering/template";
import type { OpenOptions } from "../target";
import { copy, discardPrepared, preparedDirOf, writeRestore } from "./backups";
import { findLocalTools } from "./find-etcd";
import { LocalMachines, stopMembers } from "./machines";
import { databaseIn, hasWal, walFilesOf, memberFolder, writeDataRelease } from "./process/member-folder";
import { checkPorts } from "./process/ports";
import { readRecords } from "./process/record";

/** Restores a backup on local members. The new data is built in `restoring/`, and then moved into place. */
export class LocalRestoreMachines implements RestoreMachines {
  private readonly stateDir: string;
  private readonly staging: string;
  private found: Promise<EtcdTools & FoundEtcd> | undefined;

  constructor(
    private readonly cluster: LocalCluster,
    private readonly options: OpenOptions,
    private readonly io: Progress,
  ) {
    this.stateDir = stateDirOf(cluster.name);
    this.staging = preparedDirOf(this.stateDir);
  }

  get databaseBytes(): number {
    const files = this.names.map((name) => databaseIn(memberFolder(this.stateDir, name).dataDir));
    return Math.max(0, ...files.filter(existsSync).map((file) => statSync(file).size));
  }

  /** Names of all local members that have a folder on disk, even if they are no longer in the definition. */
  private get names(): string[] {
    return [...readRecords(this.stateDir).keys()];
  }

  async write(restore: Restore): Promise<void> {
    if (restore.phase === "done") {
      discardPrepared(this.stateDir);
      // This records the new member list. If the backup has different users, the next `up` does it.
      await (await this.machines()).observe().catch(() => undefined);
    }
    writeRestore(this.stateDir, restore);
  }

  async prepare(restore: Restore, snapshot: Snapshot): Promise<void> {
    const { cluster, stateDir, io } = this;
    discardPrepared(this.stateDir);
    await checkPorts(stateDir, cluster.members, "all at once");

    const folder = join(this.staging, restore.token);
    const tools = await this.tools();
    const failure = new AbortController();
    const prepareMember = async (member: NewMember): Promise<void> => {
      const { name } = member;
      const flags = restoreFlags(member, cluster.members, restore);
      const args = [snapshot.file, `--data-dir=${join(folder, name)}`, ...flags];
      await createDataDir(name, args, { tools, signal: AbortSignal.any([io.signal, failure.signal]) });
      io.onLine(`${name}: prepared the restored data`);
    };

    try {
      makePrivateFolder(folder);
      // The first failure interrupts the other members, and is reported when none of them writes any more.
      await Promise.all(
        cluster.members.map((member) =>
          prepareMember(member).catch((error: unknown) => failure.abort(error)),
        ),
      );
      failure.signal.throwIfAborted();
      [folder, this.staging].forEach(flushToDisk);
    } catch (error) {
      // The running members need the disk space.
      discardPrepared(this.stateDir);
      throw error;
    }
  }

  async stop(): ReturnType<RestoreMachines["stop"]> {
    const { cluster, stateDir, io } = this;
    await stopMembers(cluster, (name, { message }) => io.onLine(`${name}: ${message}`));

    const script = `${renderTemplate("scripts/last-revision.bash")}last_revision "$0"`;
    const stopped = this.names.map(async (member) => {
      const folder = memberFolder(stateDir, member);
      const file = databaseIn(folder.dataDir);
      const revision = parseRevision((await runProgram("bash", ["-c", script, file])).stdout);
      // The database may be missing or damaged.
      const users = await readAuthentication(file).catch(() => undefined);
      return {
        state: stopStateOf(walFilesOf(folder)),
        database: existsSync(file) ? { member, revision } : undefined,
        authRevision: users?.isEnabled === true ? users.revision : undefined,
      };
    });
    return Promise.all(stopped);
  }

  oldDataOf({ token }: Restore): string {
    const paths = this.names.map((name) => this.oldDataDir(name, token));
    return paths.filter(existsSync).join(", ");
  }

  copyOldDatabase({ token }: Restore, { member }: { member: string }, file: string): Promise<void> {
    const old = this.oldDataDir(member, token);
    return copy(databaseIn(existsSync(old) ? old : memberFolder(this.stateDir, member).dataDir), file);
  }

  private oldDataDir(name: string, token: string): string {
    return relative("", `${memberFolder(this.stateDir, name).dataDir}.before-${token}`);
  }

  async start({ token }: Restore, timeoutMs: number): Promise<void> {
    const { cluster, stateDir } = this;
    const machines = await this.machines();
    const tools = await this.tools();
    const names = cluster.members.map(({ name }) => name);
    const prepared = (name: string): string => join(this.staging, token, name);

    const missing = names.filter(
      (name) => !existsSync(prepared(name)) && !hasWal(memberFolder(stateDir, name)),
    );
    if (missing.length > 0) throw new ExternalError(`the restored data of ${joinAnd(missing)} is missing`);

    for (const [name, { kind }] of readRecords(stateDir)) {
      if (!names.includes(name) && kind !== "running") {
        machines.setDataAside(name, this.oldDataDir(name, token));
      }
    }

    for (const name of names.filter((member) => existsSync(prepared(member)))) {
      const folder = memberFolder(stateDir, name);
      makePrivateFolder(folder.path);
      machines.setDataAside(name, this.oldDataDir(name, token));
      writeDataRelease(folder, tools);
      renameSync(prepared(name), folder.dataDir);
      flushToDisk(folder.path);
    }

    machines.save(cluster.members.map(({ name, peerUrl }) => placeholderMember(name, peerUrl)));
    await allDone(
      names.map((member) =>
        machines.start({ kind: "start", member, reason: "restored" }, { withAllOthers: true, timeoutMs }),
      ),
    );
  }

  private tools(): Promise<EtcdTools & FoundEtcd> {
    return (this.found ??= findLocalTools(this.cluster, this.io.signal));
  }

  private async machines(): Promise<LocalMachines> {
    return new LocalMachines(this.cluster, { ...this.options, etcd: await this.tools() }, this.io);
  }
}
