import { statSync } from "node:fs";
import {
  backupName,
  parseBackupName,
  type Backup,
  type BackupFacts,
  type BackupStore,
} from "../../backups/backup";
import { ExternalError } from "../../errors";
import { joinAnd } from "../../messages";
import { backupFolderOf } from "../../rendering/backup-files";
import type { Fleet } from "./fleet";
import type { Host } from "./host";
import { problemTable, unusable } from "./preflight";

/** Types of file systems that outlive a machine, as `findmnt` names them. */
const NETWORK_SHARE = /^(nfs|cifs|smb|ceph|lustre|gpfs|9p|virtiofs|fuse\.)/;

interface Listing {
  readonly host: Host;
  readonly isShare: boolean;
  readonly backups: readonly Backup[];
}

/** The backup folders of all machines. They may be one network share, or each machine's own. */
export class SshBackupStore implements BackupStore {
  readonly location: string;
  private readonly folder: string;
  private readonly maxDiskPercent: number;
  private listings: Promise<Listing[]> | undefined;

  constructor(
    private readonly fleet: Fleet,
    private readonly onLine: (line: string) => void,
  ) {
    ({ folder: this.folder, maxDiskPercent: this.maxDiskPercent } = backupFolderOf(fleet.cluster));
    this.location = `${this.folder} on the members' machines`;
  }

  /** Including machines on which etcd is not installed, because `down` keeps backups. */
  private get hosts(): Host[] {
    const { fleet } = this;
    const hosts = fleet.hosts.filter(
      (host) =>
        host.failure === undefined && (fleet.recordOn(host) === undefined || fleet.own.includes(host)),
    );
    if (hosts.length > 0) return hosts;
    throw new ExternalError(`cannot use any machine of this cluster\n${problemTable(unusable(fleet.hosts))}`);
  }

  async list(): Promise<readonly Backup[]> {
    const all = (await this.read()).flatMap(({ backups }) => backups);
    // The longest copy counts, because a shorter one is truncated.
    return [...new Map(all.sort((a, b) => a.sizeBytes - b.sizeBytes).map((one) => [one.id, one])).values()];
  }

  async download({ id, sizeBytes }: Backup, file: string, offsetBytes = 0): Promise<void> {
    const found = (await this.read()).find(({ backups }) =>
      backups.some((one) => one.id === id && one.sizeBytes >= sizeBytes),
    );
    if (found === undefined) throw new ExternalError(`${id} not found in ${this.location}`);
    await found.host.download(`${this.folder}/${id}`, file, offsetBytes);
  }

  /** Each machine with a folder of its own gets a copy. */
  async add(file: string, facts: BackupFacts): Promise<Backup> {
    const backup = { ...facts, id: backupName(facts), sizeBytes: statSync(file).size };
    // Hourly backups fill their share of the disk, which must not prevent a restore.
    const percent = facts.kind === "regular" ? this.maxDiskPercent : 100;
    // A former machine without a record may have a new owner.
    const { wanted, own } = this.fleet;
    const hosts = this.hosts.filter((host) => wanted.includes(host) || own.includes(host));
    const errors: ExternalError[] = [];
    this.listings = undefined;
    for (const host of hosts)
      await host
        .run([["store_backup", this.folder, backup.id, backup.sizeBytes, percent]], file)
        .catch((error: unknown) => {
          if (!(error instanceof ExternalError)) throw error;
          errors.push(error);
        });
    if (errors.length === hosts.length)
      throw errors[0] ?? new ExternalError("cannot use any machine of this cluster");
    for (const { message } of errors) this.onLine(`warning: no copy of the backup on ${message}`);
    return backup;
  }

  async warnings(): Promise<{ message: string; remedy: string }[]> {
    const names = (await this.read()).flatMap(({ host, isShare }) => (isShare ? [] : host.label));
    if (names.length === 0) return [];
    const message = `${this.folder} is on a local disk of ${joinAnd(names)}: losing the machines loses the backups`;
    return [
      {
        message,
        remedy: "Set etcd.backup.folder to a network share, or run `cdktf-etcd backup get` regularly.",
      },
    ];
  }

  async deleteAll(): Promise<void> {
    for (const host of this.hosts) await host.change(["delete_backups", this.folder]);
  }

  private read(): Promise<Listing[]> {
    return (this.listings ??= Promise.all(
      this.hosts.map(async (host) => {
        const { files = "", fileSystem = "" } = await host.run([["list_backups", this.folder]]);
        const backups = files.split("\n").flatMap((line) => {
          const [size, id = ""] = line.split(" ");
          const facts = parseBackupName(id);
          return facts === undefined ? [] : { ...facts, id, sizeBytes: Number(size) };
        });
        return { host, backups, isShare: NETWORK_SHARE.test(fileSystem) };
      }),
    ));
  }
}
