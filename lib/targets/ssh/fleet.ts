import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { BlockedMember } from "../../changes/blocked";
import type { UnreachableMember } from "../../changes/cluster-state";
import { urlHost } from "../../cluster/addresses";
import type { SshCluster, SshMachine } from "../../cluster/cluster";
import { quotedCommand } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import type { Progress } from "../../common/print";
import { makePrivateFolder } from "../../common/private-folder";
import { replaceFile } from "../../common/replace-file";
import { sshRecordFile } from "../../project/folders";
import { MACHINE } from "../../rendering/machine-layout";
import { lockedBy, runName } from "../lock";
import { SshConnection } from "./connection";
import { HOLD_SECONDS, Host, HostLockedError, type Facts, type Held } from "./host";
import { BACKUP_TIMER, inspectCalls, installedPaths, parseInstalled, type Installed } from "./installation";
import { chooseRecord, emptyRecord, parseRecord, recordSchema, type SshRecord } from "./record";
import { sudoPassword } from "./sudo-password";

interface FleetOptions extends Progress {
  /** Whether to skip locking the machines, for runs that do not change the members. @default false */
  readonly withoutLock?: boolean | undefined;
}

/** The SSH machines of a cluster: those in the definition, and those dropped from it but not yet cleaned up. */
export class Fleet {
  readonly wanted: Host[] = [];
  former: Host[] = [];
  /** Names of the members that the cluster had when this command started. */
  previousNames: readonly string[] = [];
  record: SshRecord;
  /**
   * Machines that are ignored, because their entry in the cluster's saved machine list may be forged. To be trusted, a
   * machine must be in the definition, in this computer's copy of the list, or in most machines' copies.
   */
  unconfirmed: readonly SshMachine[] = [];
  private readonly locks: Held[] = [];
  private readonly broken = new Set<Host>();
  private readonly facts = new Map<Host, Facts>();

  private constructor(
    readonly cluster: SshCluster,
    private readonly options: FleetOptions,
  ) {
    this.record = emptyRecord({ name: cluster.name, id: randomUUID() });
  }

  /**
   * Connects to the cluster's machines over SSH, and runs `use`. The machines stay locked against other runs meanwhile,
   * unless `withoutLock` is set. A failed connection does not throw, but sets that host's `failure`.
   *
   * @throws {ExternalError} if another run has the lock
   */
  static async with<T>(
    cluster: SshCluster,
    options: FleetOptions,
    use: (fleet: Fleet) => Promise<T>,
  ): Promise<T> {
    const fleet = new Fleet(cluster, options);
    try {
      fleet.wanted.push(...(await fleet.connect(cluster.members)));
      const file = sshRecordFile(cluster.name);
      const local = existsSync(file) ? parseRecord(readFileSync(file, "utf8")) : undefined;
      fleet.readRecord(fleet.wanted, local);

      const isUnknown = ({ address }: SshMachine): boolean =>
        !fleet.hosts.some(({ machine }) => machine.address === address);
      // Former machines have a later record if a different computer has changed the cluster.
      while (fleet.record.machines.some(isUnknown)) {
        fleet.former.push(...(await fleet.connect(fleet.record.machines.filter(isUnknown))));
        fleet.readRecord(fleet.own, local);
      }
      fleet.previousNames = fleet.record.machines.map(({ name }) => name);

      return await use(fleet);
    } finally {
      // Not awaited, because a lost connection takes long to fail.
      for (const lock of fleet.locks) void lock.release();
    }
  }

  get hosts(): Host[] {
    return [...this.wanted, ...this.former];
  }

  /** The machines that are marked as part of this cluster, by the name and ID in their `/etc/etcd/cdktf-etcd.json`. */
  get own(): Host[] {
    return this.hosts.filter((host) => this.isOwn(host));
  }

  /** The cluster's hosts on which etcd was running at the last {@link inspect}. */
  get running(): Host[] {
    return this.own.filter((host) => this.installedOn(host).isRunning);
  }

  /** The deployed members that do not respond to SSH, except those being removed. Empty if no machine responds. */
  get unreachable(): (UnreachableMember & { readonly host: Host })[] {
    return this.wanted.flatMap((host) => {
      const { unreachableCause: cause, command: check } = host.connection;
      // If no machine of the cluster can be used, `preflight` must fail instead of tolerating them all.
      if (cause === undefined || this.own.length === 0 || !this.isRecordedMember(host)) return [];
      return { host, name: host.label, cause, check };
    });
  }

  /** The members whose machines need a repair that only the user can do. */
  get blocked(): BlockedMember[] {
    return this.hosts
      .filter((host) => this.wanted.includes(host) || this.installedOn(host).forcesNewCluster)
      .flatMap((host) => this.blockerOn(host) ?? []);
  }

  /** The wanted machines, and the cluster's former ones, on which users other than root can write to `/etc/etcd`. */
  get withOpenConfig(): Host[] {
    return this.hosts
      .filter((host) => this.wanted.includes(host) || this.isOwn(host))
      .filter((host) => this.facts.get(host)?.["openConfig"] !== undefined);
  }

  /** Whether every machine was inspected, and none can have data of etcd, even outside of this cluster. */
  get hasNoData(): boolean {
    return this.hosts.every((host) => {
      const found = parseInstalled(this.facts.get(host) ?? {}, this.cluster.dataDir);
      const mayHaveData =
        found.data === "kept" || found.isRunning || (found.missingMount ?? found.oldDataDir) !== undefined;
      return host.failure === undefined && !mayHaveData;
    });
  }

  /** Returns the repair that only the user can do on a machine, even on one that leaves; undefined if there is none. */
  blockerOn(host: Host): BlockedMember | undefined {
    const { blocker } = this.installedOn(host);
    return blocker && { ...blocker, name: host.label, message: `${host.label}: ${blocker.message}` };
  }

  isRecordedMember({ machine }: Host): boolean {
    return this.record.members.some(({ peerUrls }) =>
      peerUrls[0]?.includes(`//${urlHost(machine.address)}:`),
    );
  }

  isOwn(host: Host): boolean {
    const { name, id } = this.recordOn(host) ?? {};
    return name === this.record.name && id === this.record.id;
  }

  /**
   * Warnings about invalid or possibly forged copies of `cdktf-etcd.json`, the file on each machine that lists the
   * cluster's machines and members.
   */
  get warnings(): string[] {
    const { record } = this;
    const ignored = this.own.flatMap((host) => {
      const copy = this.recordOn(host)!;
      const start = `warning: ${host.label}: ignoring ${MACHINE.recordFile}`;
      if (copy.serial === 0) return `${start}, which is invalid`;

      const expected = this.unconfirmed.length > 0 ? { ...record, machines: copy.machines } : record;
      // An outdated copy causes no warning, because a machine can miss an update.
      if (isDeepStrictEqual(copy, expected) || copy.serial < record.serial) return [];
      return `${start}, which the other machines do not confirm; unless a run was interrupted, check who changed it`;
    });

    const outside = this.unconfirmed.map(
      ({ name, address }) =>
        `warning: ignoring ${name} (${address}): it is not in the definition, and only one machine names it`,
    );
    return [...ignored, ...outside];
  }

  hasInvalidRecord(host: Host): boolean {
    return this.facts.get(host)?.["record"] !== undefined && this.recordOn(host) === undefined;
  }

  recordOn(host: Host): SshRecord | undefined {
    return parseRecord(this.facts.get(host)?.["record"]);
  }

  /**
   * Returns a machine's etcd release, configuration and data state, as of the last {@link inspect}. A machine that is
   * not part of this cluster is reported as having nothing installed.
   */
  installedOn(host: Host): Installed {
    const facts = this.facts.get(host) ?? {};
    if (this.isOwn(host)) return parseInstalled(facts, this.cluster.dataDir);

    // The drop-ins of an earlier etcd would apply to a new member.
    const { forcedByUnit = "" } = this.wanted.includes(host) ? facts : {};
    return parseInstalled({ forcedByUnit }, this.cluster.dataDir);
  }

  async inspect(hosts: readonly Host[] = this.own): Promise<void> {
    await Promise.all(
      hosts.map(async (host) => this.facts.set(host, await host.run(inspectCalls(this.cluster, host)))),
    );
  }

  /**
   * Saves the cluster's machine list, member list and restore progress as a JSON file, on this computer and on the
   * cluster's reachable machines.
   */
  async save(changes: Partial<Pick<SshRecord, "members" | "restore">> = {}): Promise<void> {
    const machines = this.hosts.map(({ machine }) => machine);
    const record = recordSchema.parse({
      ...this.record,
      dataDir: this.cluster.dataDir,
      machines,
      ...changes,
    });
    if (JSON.stringify(record) !== JSON.stringify(this.record)) record.serial += 1;
    this.record = record;

    const text = JSON.stringify(record, undefined, 2);
    const file = sshRecordFile(record.name);
    makePrivateFolder(dirname(file));
    replaceFile(file, text);

    await Promise.all(
      [...new Set([...this.wanted, ...this.own])].map(async (host) => {
        if (host.connection.unreachableCause !== undefined || this.facts.get(host)?.["record"] === text) {
          return;
        }
        // This file marks the machine as part of the cluster.
        await this.tolerateOnFormerHost(host, host.change(["put", MACHINE.recordFile, "0644", text]));
        this.facts.set(host, { ...this.facts.get(host), record: text });
      }),
    );
  }

  /** Awaits `change`. If it fails on a host that is being removed from the cluster, warns and returns undefined. */
  async tolerateOnFormerHost<T>(host: Host, change: Promise<T>): Promise<T | undefined> {
    try {
      return await change;
    } catch (error) {
      if (!(error instanceof ExternalError) || this.wanted.includes(host)) throw error;
      // A broken disk must not block the removal of a machine that is no longer in the definition.
      if (!this.broken.has(host)) this.options.onLine(`warning: ${error.message}`);
      this.broken.add(host);
      return undefined;
    }
  }

  /** Stops and disables the systemd units for etcd and its backups, so that they stay stopped after a reboot. */
  async stop(host: Host): Promise<void> {
    const units = [BACKUP_TIMER, "etcd-backup.service", "etcd-backup-copy.service", "etcd.service"];
    await host.change(["stop_units", ...units]);
  }

  /**
   * Stops and uninstalls etcd on a machine, and either deletes its data or moves the data aside.
   *
   * @returns a line for the user that says what has become of the data
   */
  async uninstall(host: Host, data: "delete_data" | "set_data_aside"): Promise<string> {
    const { missingMount } = this.installedOn(host);
    await this.stop(host);
    await host.change([data], ["uninstall", ...installedPaths(this.cluster)]);
    this.facts.delete(host);

    const done = `${host.label}: uninstalled etcd`;
    if (missingMount !== undefined) {
      return `${done}; its data remains on the disk of ${missingMount}, which is not mounted`;
    }
    if (data === "delete_data") return `${done}, and deleted its data`;
    return `${done}, and kept its data in ${this.cluster.dataDir}`;
  }

  /** Deletes this computer's saved list of the cluster's machines and members, so that `up` can start from scratch. */
  deleteLocalRecord(): void {
    rmSync(sshRecordFile(this.cluster.name), { force: true });
  }

  private async connect(machines: readonly SshMachine[]): Promise<Host[]> {
    const { signal, onLine, withoutLock = false } = this.options;
    const hosts = (await SshConnection.to(machines, this.cluster.ssh, signal, onLine)).map((connection) => {
      const { name, address } = connection.machine;
      const label = this.hosts.some((host) => host.label === name) ? `${name} (${address})` : name;
      return new Host(label, connection, this.cluster.dataDir, signal, onLine);
    });
    await Promise.all(hosts.map((host) => host.becomeRoot(() => sudoPassword(signal))));

    const usable = hosts.filter(({ failure }) => failure === undefined);
    if (!withoutLock) {
      // All runs lock the same machine first, so that two cannot block each other.
      const [first, ...others] = usable.toSorted((a, b) =>
        a.machine.address.localeCompare(b.machine.address),
      );
      if (first !== undefined) await this.lock(first);
      await Promise.all(others.map((host) => this.lock(host)));
    }

    await this.inspect(usable);
    return hosts;
  }

  /** Locks a machine against other runs. The lock is not in etcd, so that it works even without a quorum. */
  private async lock(host: Host, waitSeconds = 2): Promise<void> {
    try {
      host.lock = await host.hold(["lock", waitSeconds, RUN_NAME]);
      this.locks.push(host.lock);
    } catch (error) {
      if (!(error instanceof HostLockedError)) throw error;
      const { holder } = error;
      if (holder === RUN_NAME && waitSeconds > HOLD_SECONDS) {
        throw new ExternalError(`${host.label}: another address of the cluster leads to the same machine`, {
          remedy: `give each member a machine of its own\nto change an address, remove the member, run ${quotedCommand("up")}, and add it with the new one; the only member needs a second machine meanwhile`,
        });
      }
      if (waitSeconds > HOLD_SECONDS) throw lockedBy(holder);

      if (holder !== RUN_NAME) this.options.onLine(`${error.message}; checking whether that run has ended`);
      await this.lock(host, HOLD_SECONDS + 5);
    }
  }

  private readRecord(hosts: readonly Host[], local: SshRecord | undefined): void {
    const { name } = this.cluster;
    const found = hosts.flatMap((host) => this.recordOn(host) ?? []).filter((copy) => copy.name === name);
    const addresses = this.hosts.map(({ machine }) => machine.address);
    const chosen = chooseRecord(found, local?.name === name ? local : undefined, addresses);
    this.record = chosen?.record ?? this.record;
    this.unconfirmed = chosen?.unconfirmed ?? [];
  }
}

const RUN_NAME = runName();
