import { statSync } from "node:fs";
import { join } from "node:path";
import {
  stopStateOf,
  type BackupTarget,
  type Restore,
  type RestoreMachines,
  type StopState,
} from "../backups/backup";
import type { Snapshot } from "../backups/snapshot-file";
import { initialCluster, type SshCluster } from "../cluster/cluster";
import { CdktfEtcdError } from "../errors";
import { printNotice } from "../print";
import { MACHINE } from "../rendering/machine-layout";
import { SshBackupStore } from "../targets/ssh/backups";
import { Fleet } from "../targets/ssh/fleet";
import { SshMachines } from "../targets/ssh/machines";
import { preflight, unusable } from "../targets/ssh/preflight";
import type { StepOptions } from "../targets/target";
import { ensureCertificates } from "./certificates";
import type { ConnectionOptions } from "./connection/connect";
import { userOption } from "./connection/credentials";
import { checkCas, stageEtcd, updateMemberUsers } from "./ssh-cluster";

/** For etcd to open the largest database. */
const START_TIMEOUT_MS = 300_000;

export function withSshBackups<T>(
  cluster: SshCluster,
  options: ConnectionOptions & StepOptions & { readonly machine?: string | undefined },
  use: (target: BackupTarget) => Promise<T>,
): Promise<T> {
  return Fleet.with(cluster, { ...options, withoutLock: true }, (fleet) => {
    fleet.warnings.forEach((line) => printNotice(line));
    for (const { host, message } of unusable(fleet.hosts))
      printNotice(`warning: cannot read the backups on ${host.label}: ${message}`);
    return use({
      store: new SshBackupStore(fleet, options.onLine, options.machine),
      machines: new SshRestore(cluster, options),
    });
  });
}

/** Restores members over SSH. The record of the restore is part of the cluster's record on every machine. */
class SshRestore implements RestoreMachines {
  /** Set by {@link withLock}. */
  private machines!: SshMachines;

  constructor(
    private readonly cluster: SshCluster,
    private readonly options: ConnectionOptions & StepOptions,
  ) {}

  private get fleet(): Fleet {
    return this.machines.fleet;
  }

  withLock<T>(use: () => Promise<T>): Promise<T> {
    const { cluster, options } = this;
    return Fleet.with(cluster, options, async (fleet) => {
      const architectures = await preflight(fleet, options.onLine);
      checkCas(fleet, true, options.onLine);
      await ensureCertificates(cluster, options, options);
      const outside = fleet.unconfirmed.map(({ name }) => name);
      for (const label of [...unusable(fleet.former).map(({ host }) => host.label), ...outside])
        options.onLine(
          `warning: cannot stop ${label}; make sure that it stays off, or clients may use its old data`,
        );
      const user = userOption(options.user);
      this.machines = new SshMachines(fleet, {
        ...options,
        user,
        architectures,
        timeoutMs: START_TIMEOUT_MS,
      });
      return use();
    });
  }

  read(): Promise<Restore | undefined> {
    return Promise.resolve(this.fleet.record.restore);
  }

  async write(restore: Restore): Promise<void> {
    await this.fleet.save({ restore });
    if (restore.phase !== "done") return;
    try {
      await this.machines.observe();
      await updateMemberUsers(this.machines, this.options);
      await this.machines.finish();
    } catch (error) {
      // The backup may have different users.
      if (!(error instanceof CdktfEtcdError)) throw error;
      this.options.onLine(`warning: ${error.message}; run \`cdktf-etcd up\` after the restore`);
    }
  }

  async prepare({ token, bumpRevision }: Restore, { file: snapshot }: Snapshot): Promise<void> {
    const { cluster, machines, fleet, options } = this;
    await stageEtcd(machines, options);
    const steps = [...machines.installations].map(async ([host, { member, build }]) => {
      const folder = fleet.installedOn(host).build === build ? MACHINE.binFolder : MACHINE.stageFolder;
      const flags = [
        `--name=${member.name}`,
        `--initial-advertise-peer-urls=${member.peerUrl}`,
        `--initial-cluster=${initialCluster(cluster.members)}`,
        `--initial-cluster-token=${token}`,
        `--bump-revision=${bumpRevision}`,
        "--mark-compacted",
      ];
      await host.run(
        [["prepare"], ["prepare_restore", token, statSync(snapshot).size, folder, ...flags]],
        snapshot,
      );
      options.onLine(`${member.name}: prepared the restored data`);
    });
    // The running members need the disk space.
    if ((await Promise.allSettled(steps)).some(({ status }) => status === "rejected"))
      await Promise.allSettled(fleet.wanted.map((host) => host.change(["discard_restore"])));
    await Promise.all(steps);
  }

  async stop(): Promise<StopState[]> {
    const facts = await this.machines.stopAll((host) => {
      if (this.fleet.installedOn(host).isRunning) this.options.onLine(`${host.label}: stopped`);
    });
    return facts.map(({ logFiles = "" }) => stopStateOf(logFiles.split("\n")));
  }

  async databases(folder: string): ReturnType<RestoreMachines["databases"]> {
    const hosts = this.fleet.own.filter((host) => this.fleet.installedOn(host).databaseBytes > 0);
    return Promise.all(
      hosts.map(async (host) => {
        const file = join(folder, host.machine.address);
        await host.download(`${MACHINE.dataDir}/member/snap/db`, file);
        return { member: host.machine.name, file };
      }),
    );
  }

  async start({ token }: Restore): Promise<string[]> {
    const { cluster, machines, fleet, options } = this;
    await stageEtcd(machines, options);
    // No member starts before all have the new data.
    const oldData = await Promise.all(
      fleet.own.map(async (host) => {
        const { moved } = await host.change(
          fleet.wanted.includes(host) ? ["switch_data", token] : ["set_data_aside"],
        );
        if (moved === undefined) return [];
        options.onLine(`${host.label}: moved its data to ${moved}`);
        return [`${moved} on ${host.label}`];
      }),
    );
    const members = cluster.members.map(({ name, peerUrl }) => ({
      id: name,
      name,
      peerUrls: [peerUrl],
      clientUrls: [],
      isLearner: false,
    }));
    await fleet.save({ members });
    await Promise.all(
      members.map(({ name }) =>
        machines.start({ kind: "start", member: name, reason: "restored" }, { withAllOthers: true }),
      ),
    );
    return oldData.flat();
  }
}
