import { statSync } from "node:fs";
import {
  parseRevision,
  stopStateOf,
  type OldDatabase,
  type Restore,
  type RestoreMachines,
} from "../../backups/backup";
import { restoreFlags, type Snapshot } from "../../backups/snapshot-file";
import { placeholderMember } from "../../changes/cluster-state";
import { quotedCommand } from "../../common/advice";
import { CdktfEtcdError, ExternalError } from "../../common/errors";
import type { Progress } from "../../common/print";
import { dataPaths, MACHINE } from "../../rendering/machine-layout";
import type { Fleet } from "./fleet";
import type { SshMachines } from "./machines";

/** Restores a backup on the members' machines over SSH, and saves the restore's progress on each of them. */
export class SshRestore implements RestoreMachines {
  /**
   * The machines on which SSH and sudo worked when the restore began. Machines that are leaving the cluster are
   * included, because the restore may need to back up their old data.
   */
  private readonly hosts: Fleet["hosts"];

  constructor(
    private readonly fleet: Fleet,
    private readonly machines: SshMachines,
    private readonly io: Progress,
  ) {
    // The fleet forgets former machines when the restore is done, but one of them may have the last writes.
    this.hosts = fleet.hosts.filter(({ failure }) => failure === undefined);
  }

  get databaseBytes(): number {
    return Math.max(0, ...this.hosts.map((host) => this.fleet.installedOn(host).databaseBytes));
  }

  get runningMembers(): number {
    return this.fleet.wanted.filter((host) => this.fleet.installedOn(host).isRunning).length;
  }

  async write(restore: Restore): Promise<void> {
    // The record comes last, because after it, a second run would not clean up.
    if (restore.phase === "done" && this.fleet.record.restore?.phase !== "done") await this.cleanUp();
    this.io.signal.throwIfAborted();
    await this.fleet.save({ restore });
  }

  private async cleanUp(): Promise<void> {
    const { machines } = this;
    try {
      const { listed } = await machines.observe();
      if (machines.users !== undefined) await machines.etcd.updateUsers(listed, machines.users);
      await machines.finish();
    } catch (error) {
      // The backup may have different users.
      if (!(error instanceof CdktfEtcdError)) throw error;
      this.io.onLine(`warning: ${error.message}; run ${quotedCommand("up")} after the restore`);
    }
  }

  async prepare(restore: Restore, { file: snapshot }: Snapshot): Promise<void> {
    const { machines, fleet, io } = this;
    await machines.stageEtcd();

    const steps = [...machines.installations].map(async ([host, { member, build }]) => {
      const folder = fleet.installedOn(host).build === build ? MACHINE.binFolder : MACHINE.stageFolder;
      const flags = restoreFlags(member, fleet.cluster.members, restore);
      await host.run(
        [["prepare"], ["prepare_restore", restore.token, statSync(snapshot).size, folder, ...flags]],
        snapshot,
      );
      io.onLine(`${member.name}: prepared the restored data`);
    });

    // The running members need the disk space.
    if ((await Promise.allSettled(steps)).some(({ status }) => status === "rejected")) {
      await Promise.allSettled(fleet.wanted.map((host) => host.change(["discard_restore"])));
    }
    await Promise.all(steps);
  }

  async stop(): ReturnType<RestoreMachines["stop"]> {
    await this.machines.stopAll((host) => {
      if (this.fleet.installedOn(host).isRunning) this.io.onLine(`${host.label}: stopped`);
    });

    const stopped = this.fleet.own.map(async (host) => {
      const {
        logFiles = "",
        revision,
        authRevision,
      } = await host.run([["log_files"], ["database_revision"]]);
      const { name: member, address } = host.machine;
      const database =
        revision === undefined ? undefined : { member, address, revision: parseRevision(revision) };
      return {
        state: stopStateOf(logFiles.split("\n")),
        database,
        authRevision: parseRevision(authRevision),
      };
    });
    return Promise.all(stopped);
  }

  oldDataOf({ token }: Restore): string {
    return `${dataPaths(this.fleet.cluster.dataDir).oldDataPrefix}*.${token}.* on each machine`;
  }

  async copyOldDatabase({ token }: Restore, { address }: OldDatabase, file: string): Promise<void> {
    const host = this.hosts.find(({ machine }) => machine.address === address);
    if (host === undefined) throw new ExternalError(`${address} is not reachable`);
    await host.receive(["send_old_database", token], file);
  }

  async start({ token }: Restore, timeoutMs: number): Promise<void> {
    const { machines, fleet, io } = this;
    await machines.stageEtcd();

    // No member starts before all have the new data.
    await Promise.all(
      fleet.own.map(async (host) => {
        const action = fleet.wanted.includes(host) ? "switch_data" : "set_data_aside";
        const { moved } = await host.change([action, token]);
        if (moved !== undefined) io.onLine(`${host.label}: moved its data to ${moved}`);
      }),
    );

    const members = fleet.cluster.members.map(({ name, peerUrl }) => placeholderMember(name, peerUrl));
    await fleet.save({ members });
    await Promise.all(
      members.map(({ name: member }) =>
        machines.start({ kind: "start", member, reason: "restored" }, { withAllOthers: true, timeoutMs }),
      ),
    );
  }
}
