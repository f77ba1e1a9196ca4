import { statSync } from "node:fs";
import { join } from "node:path";
import { stopStateOf, type Restore, type RestoreMachines, type StopState } from "../../backups/backup";
import { restoreFlags, type Snapshot } from "../../backups/snapshot-file";
import { unaskedMember } from "../../changes/situation";
import { quotedCommand } from "../../common/advice";
import { CdktfEtcdError } from "../../common/errors";
import type { Progress } from "../../common/print";
import { dataPaths, MACHINE } from "../../rendering/machine-layout";
import type { Fleet } from "./fleet";
import type { SshMachines } from "./machines";

/** Restores members over SSH. The record of the restore is part of the cluster's record on every machine. */
export class SshRestore implements RestoreMachines {
  constructor(
    private readonly fleet: Fleet,
    private readonly machines: SshMachines,
    private readonly io: Progress,
  ) {}

  async write(restore: Restore): Promise<void> {
    const { fleet, machines } = this;
    await fleet.save({ restore });
    if (restore.phase !== "done") return;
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
    if ((await Promise.allSettled(steps)).some(({ status }) => status === "rejected"))
      await Promise.allSettled(fleet.wanted.map((host) => host.change(["discard_restore"])));
    await Promise.all(steps);
  }

  async stop(): Promise<StopState[]> {
    const facts = await this.machines.stopAll((host) => {
      if (this.fleet.installedOn(host).isRunning) this.io.onLine(`${host.label}: stopped`);
    });
    return facts.map(({ logFiles = "" }) => stopStateOf(logFiles.split("\n")));
  }

  async databases(folder: string): ReturnType<RestoreMachines["databases"]> {
    const hosts = this.fleet.own.filter((host) => this.fleet.installedOn(host).databaseBytes > 0);
    return Promise.all(
      hosts.map(async (host) => {
        const file = join(folder, host.machine.address);
        await host.download(`${dataPaths(this.fleet.cluster.dataDir).dataDir}/member/snap/db`, file);
        return { member: host.machine.name, file };
      }),
    );
  }

  async start({ token }: Restore): Promise<string[]> {
    const { machines, fleet, io } = this;
    await machines.stageEtcd();
    // No member starts before all have the new data.
    const oldData = await Promise.all(
      fleet.own.map(async (host) => {
        const { moved } = await host.change(
          fleet.wanted.includes(host) ? ["switch_data", token] : ["set_data_aside"],
        );
        if (moved === undefined) return [];
        io.onLine(`${host.label}: moved its data to ${moved}`);
        return [`${moved} on ${host.label}`];
      }),
    );
    const members = fleet.cluster.members.map(({ name, peerUrl }) => unaskedMember(name, peerUrl));
    await fleet.save({ members });
    await Promise.all(
      members.map(({ name }) =>
        machines.start({ kind: "start", member: name, reason: "restored" }, { withAllOthers: true }),
      ),
    );
    return oldData.flat();
  }
}
