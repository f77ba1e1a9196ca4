import { statSync } from "node:fs";
import {
  backupName,
  parseBackupName,
  type Backup,
  type BackupFacts,
  type BackupProblem,
  type BackupStore,
} from "../../backups/backup";
import { missingDataProblem } from "../../backups/empty-cluster";
import { sha256OfFile } from "../../binaries/tarball";
import { ExternalError } from "../../common/errors";
import { joinAnd, joinOr } from "../../common/messages";
import { printNotice, type Progress } from "../../common/print";
import { ignoreOwnError } from "../../project/definition-file";
import { backupFolderOf } from "../../rendering/backup-files";
import type { OpenOptions } from "../target";
import { copyProblems } from "./backup-copy";
import type { Fleet } from "./fleet";
import type { Call, Facts, Host } from "./host";
import { startCopy } from "./installation";
import { problemTable, unusable } from "./preflight";

/** Matches network and shared file system types, as `findmnt` names them. Backups there survive a lost machine. */
const NETWORK_SHARE = /^(nfs|cifs|smb|ceph|lustre|gpfs|9p|virtiofs|fuse\.)/;

interface Listing {
  readonly host: Host;
  readonly isShare: boolean;
  readonly facts: Facts;
  readonly backups: readonly Backup[];
}

interface Copy {
  readonly host: Host;
  /** SHA-256 of one machine's copy of a backup; undefined if that copy is damaged or unreadable. */
  readonly sha256: string | undefined;
}

interface StoreOptions extends OpenOptions {
  /**
   * Whether to refuse a routine backup that would leave too little disk space for etcd. Restores of all keys leave this
   * off, so that it cannot block them.
   *
   * @default false
   */
  readonly leavesReserve?: boolean;
}

/** Keeps backups in a folder on each member's machine, accessed over SSH. The folder may be a network share. */
export class SshBackupStore implements BackupStore {
  readonly location: string;
  private readonly folder: string;
  private listings: Promise<Listing[]> | undefined;

  /** Gives access to the backups on an SSH cluster's machines. `options.machine` selects one to download from. */
  constructor(
    private readonly fleet: Fleet,
    // `options.machine` is a machine's name or address.
    private readonly options: StoreOptions,
    private readonly io: Progress,
  ) {
    this.folder = backupFolderOf(fleet.cluster).folder;
    this.location = `${this.folder} on the members' machines`;
  }

  /**
   * The machines to search for backups: those where SSH and sudo work, unless they belong to a different cluster. This
   * includes machines without etcd, because `down` keeps backups.
   *
   * @throws {ExternalError} if no machine can be searched
   */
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
    // The largest copy counts, because a shorter one may be truncated.
    all.sort((a, b) => a.sizeBytes - b.sizeBytes);
    return [...new Map(all.map((backup) => [backup.id, backup])).values()];
  }

  async download({ id, sizeBytes }: Backup, file: string, offsetBytes = 0): Promise<void> {
    const { machine } = this.options;
    const copies = (await this.read())
      .filter(({ host }) => machine === undefined || [host.label, host.machine.address].includes(machine))
      .flatMap(({ host, backups }) =>
        backups.filter((copy) => copy.id === id).map((copy) => ({ ...copy, host })),
      );
    if (copies.length === 0) {
      const location = machine === undefined ? this.location : `${this.folder} on ${machine}`;
      throw new ExternalError(`${id} not found in ${location}`);
    }

    const path = `${this.folder}/${id}`;
    // `verify` reads only the end of a large backup, and must not make the machines read all of it.
    if (copies.length === 1 || offsetBytes !== 0) {
      const { host } = copies.find((copy) => copy.sizeBytes === sizeBytes) ?? copies[0]!;
      return host.download(path, file, offsetBytes);
    }

    const hosts = copies.map(({ host }) => host);
    const valid = await this.validCopies(id, hosts);
    // The caller reports the damage.
    if (valid.length === 0) return hosts[0]!.download(path, file);

    for (const { host, sha256 } of valid) {
      await host.download(path, file);
      if ((await sha256OfFile(file)) === sha256) return;
      printNotice(`warning: ${host.label} sent a copy of ${id} that does not have the checksum it reported`);
    }
    throw new ExternalError(`no machine has sent an intact copy of ${id}`, {
      remedy: "run the same command again",
    });
  }

  /**
   * Hashes a backup on each machine, and returns the copies that are intact.
   *
   * @throws {ExternalError} if intact copies differ, because a compromised machine may have forged one
   */
  private async validCopies(id: string, hosts: readonly Host[]): Promise<Copy[]> {
    const hash = async (host: Host): Promise<Copy> => {
      const facts = await host.run([["hash_backup", `${this.folder}/${id}`]]).catch(ignoreOwnError);
      const sha256 = facts?.["sha256"]?.match(/^[0-9a-f]{64}/)?.[0];
      if (sha256 === undefined) {
        printNotice(`warning: the copy of ${id} on ${host.label} is damaged or unreadable`);
      }
      return { host, sha256 };
    };

    const valid = (await Promise.all(hosts.map(hash))).filter(({ sha256 }) => sha256 !== undefined);
    if (valid.every(({ sha256 }) => sha256 === valid[0]!.sha256)) return valid;

    const names = valid.map(({ host, sha256 }) => `${host.label} (SHA-256 ${sha256?.slice(0, 16)})`);
    const machines = valid.map(({ host }) =>
      this.fleet.wanted.includes(host) ? host.label : host.machine.address,
    );
    const options = machines.map((machine) => `--machine ${machine}`);
    throw new ExternalError(`the copies of ${id} on ${joinAnd(names)} differ`, {
      remedy: `one may be forged; to choose the machine that you trust, add ${joinOr(options)} to your command (\`restore\`, \`backup get\` or \`backup drill\`)`,
    });
  }

  /** Uploads a backup to the backup folder of each usable machine. Never deletes older backups to make room. */
  async add(file: string, facts: BackupFacts): Promise<Backup> {
    const backup = { ...facts, id: backupName(facts), sizeBytes: statSync(file).size };
    // These kinds are the first step of a recovery.
    const leavesReserve =
      this.options.leavesReserve === true && !["no-quorum", "suspect"].includes(facts.kind);
    // The space that is reserved for etcd is the same as for hourly backups.
    const store: Call = ["store_backup", this.folder, backup.id, backup.sizeBytes, String(leavesReserve)];
    // The mark is a file of its own, so that the backup's name stays that of a regular backup.
    const mark: Call[] = facts.kind === "regular" ? [["mark_backup", this.folder, backup.id]] : [];

    // A former machine without a record may have a new owner.
    const { wanted, own: installed } = this.fleet;
    const hosts = this.hosts.filter((host) => wanted.includes(host) || installed.includes(host));
    const errors: ExternalError[] = [];
    this.listings = undefined;
    for (const host of hosts) {
      await host.run([store, ...mark, ...startCopy(this.fleet.cluster)], file).catch((error: unknown) => {
        if (!(error instanceof ExternalError)) throw error;
        errors.push(error);
      });
    }

    if (errors.length === hosts.length) {
      throw errors[0] ?? new ExternalError("cannot use any machine of this cluster");
    }
    for (const { message } of errors) this.io.onLine(`warning: no copy of the backup on ${message}`);
    return backup;
  }

  async problems(): Promise<BackupProblem[]> {
    const { cluster, wanted, hasNoData, record } = this.fleet;
    const missingData = hasNoData ? await missingDataProblem(this, record.restore) : undefined;
    if (missingData !== undefined) return [missingData];

    const listings = await this.read();
    if (cluster.etcd.backup?.copyCommand !== undefined) {
      return copyProblems(
        listings.flatMap(({ host, backups, facts }) =>
          wanted.includes(host) ? { name: host.label, backups, facts } : [],
        ),
      );
    }

    const names = listings.flatMap(({ host, isShare }) => (isShare ? [] : host.label));
    if (names.length === 0) return [];
    const message = `${this.folder} is on a local disk of ${joinAnd(names)}: losing the machines loses the backups`;
    return [
      {
        message,
        remedy: "Set etcd.backup.copyCommand, or set etcd.backup.folder to a network share.",
      },
    ];
  }

  async deleteAll(): Promise<void> {
    for (const host of this.hosts) await host.change(["delete_backups", this.folder]);
  }

  private read(): Promise<Listing[]> {
    return (this.listings ??= Promise.all(
      this.hosts.map(async (host) => {
        const facts = await host.run([["list_backups", this.folder], ["inspect_copy"]]);
        const { files = "", fileSystem = "" } = facts;
        const backups = files.split("\n").flatMap((line) => {
          const [size, id = ""] = line.split(" ");
          const parsed = parseBackupName(id);
          return parsed === undefined ? [] : { ...parsed, id, sizeBytes: Number(size) };
        });
        return { host, backups, facts, isShare: NETWORK_SHARE.test(fileSystem) };
      }),
    ));
  }
}
