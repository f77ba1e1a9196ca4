/** The command `backup`, and the access to the backups that `restore` shares with it. */
import { existsSync, renameSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { backupName, type Backup, type BackupStore } from "../backups/backup";
import { checksumState } from "../backups/checksum";
import { drill } from "../backups/drill";
import { oldestFirst, parseBackupTime, selectBackup, type BackupQuery } from "../backups/select";
import { DamagedSnapshotError, withTemporaryFolder } from "../backups/snapshot-file";
import { fetchSnapshot, savedMessage, sourceMembers, takeBackup, type BackupContext } from "../backups/take";
import type { ClusterClient } from "../client";
import type { Cluster } from "../cluster/cluster";
import { TRAITS } from "../cluster/traits";
import { commandFor, quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { withHeartbeat, type StepProgress } from "../common/heartbeat";
import { counted, explainSystemError, joinAnd } from "../common/messages";
import { flushLargeFile } from "../common/replace-file";
import { humanizeDuration } from "../common/time";
import { createWatchedFolder, type WatchedFolder } from "../common/watchdog";
import { withMembers, type ConnectionOptions } from "../connection/connect";
import { explicitDefinition, loadCluster } from "../project/definition-file";
import type { Io } from "../project/io";
import { targetOf } from "../targets";
import type { OpenOptions } from "../targets/target";
import { openOptions } from "./options";

export interface BackupOptions extends Pick<
  ConnectionOptions,
  "cluster" | "stack" | "user" | "via" | "cert" | "key" | "callTimeout"
> {
  /** Name of a backup. @default - the latest one */
  readonly name?: string | undefined;
  /** Selects the latest backup up to this time, e.g. `2026-12-25T14:05Z`. Only a machine in UTC can omit the zone. */
  readonly at?: string | undefined;
  /**
   * The machine to read the backup from. Only for clusters deployed over SSH, where each machine stores backups.
   * @default - any machine that has the backup, if all copies agree
   */
  readonly machine?: string | undefined;
}

interface DrillOptions extends BackupOptions {
  /**
   * Do not fall back to downloading Debian's or Ubuntu's etcd package for the test restore. Ignored for local clusters.
   * @default false
   */
  readonly withoutPackage?: boolean;
}

export function backupOpenOptions({ target }: Cluster, options: BackupOptions, io: Io): OpenOptions {
  if (options.machine !== undefined && !TRAITS[target].hasBackupsPerMachine) {
    throw new UsageError("--machine is only for the target ssh", { remedy: "omit --machine" });
  }
  return openOptions(options, io, TRAITS[target].restoreTimeoutMs);
}

export function throwAccessError(error: unknown): never {
  throw explainSystemError("cannot access the backups", error);
}

async function withStore<T>(
  cluster: Cluster,
  options: BackupOptions,
  io: Io,
  use: (store: BackupStore) => Promise<T>,
): Promise<T> {
  return (await targetOf(cluster))
    .withBackups(backupOpenOptions(cluster, options, io), io, use)
    .catch(throwAccessError);
}

/**
 * Returns the options with which a backup or restore connects to etcd. They override ETCDCTL_ENDPOINTS, which could
 * point to a different cluster.
 */
export function connectionTo(options: BackupOptions): ConnectionOptions {
  const { user, via, cert, key, callTimeout } = options;
  return { ...explicitDefinition(options), user, via, cert, key, callTimeout };
}

export function withContext<T>(
  cluster: Cluster,
  store: BackupStore,
  options: DrillOptions,
  io: StepProgress,
  use: (context: BackupContext) => Promise<T>,
): Promise<T> {
  return withTemporaryFolder((folder) =>
    withHeartbeat(io, async ({ signal, onLine, onStep }) => {
      onStep?.("looking for etcd and etcdutl");
      const tools = await (await targetOf(cluster)).findTools(signal, options.withoutPackage);
      const withClient: BackupContext["withClient"] = (work) =>
        withMembers(connectionTo(options), signal, work);

      onStep?.("waiting for the cluster");
      return use({ store, folder, signal, onLine, onStep, tools, withClient });
    }),
  );
}

export function queryOf({ name, at }: BackupOptions): BackupQuery {
  if (name !== undefined && at !== undefined) {
    throw new UsageError("--at cannot be combined with the name of a backup");
  }
  return { name, at: at === undefined ? undefined : parseBackupTime(at) };
}

/** Returns the cluster's backups, oldest first, and where they are stored. */
export async function listBackups(
  options: BackupOptions,
  io: Io,
): Promise<{ location: string; backups: Backup[] }> {
  return withStore(await loadCluster(options), options, io, async (store) => ({
    location: store.location,
    backups: await oldestFirst(store),
  }));
}

export interface TakeOptions extends BackupOptions {
  /** If the quorum is lost, save the data of the most up-to-date member. @default false */
  readonly withoutQuorum?: boolean | undefined;
}

/**
 * Takes a backup now, and checks it.
 *
 * @returns normally one backup. If the members' data differs and no majority agrees, one backup per distinct copy.
 * @throws {ExternalError} if no member responds, or if the quorum is lost (unless `withoutQuorum` is set)
 */
export async function backup(options: TakeOptions, io: Io): Promise<Backup[]> {
  const cluster = await loadCluster(options);
  return withStore(cluster, options, io, (store) =>
    withContext(cluster, store, options, io, (context) =>
      context.withClient((client) => takeFrom(client, options, context)),
    ),
  );
}

async function takeFrom(
  client: ClusterClient,
  options: TakeOptions,
  context: BackupContext,
): Promise<Backup[]> {
  const members = await sourceMembers(client);
  const [member] = members;
  const { onLine } = context;
  if (!member.hasQuorum && options.withoutQuorum !== true) {
    throw new ExternalError("no reachable member has a quorum, so the backup could be out of date", {
      remedy: `to save the data of ${member.name} anyway, add --without-quorum`,
    });
  }

  const suspects = members.filter(({ isSuspect }) => isSuspect);
  if (suspects.length > 0) {
    const names = joinAnd(suspects.map(({ name }) => name).toSorted());
    const effect = member.isSuspect ? ", so this is not a regular backup" : "";
    onLine(
      `warning: the data of ${names} may be corrupt${effect}; for the repair, run ${quotedCommand("verify")}`,
    );
  }

  // Without a majority, only the user can decide which version of the data is correct.
  const versions = suspects.filter(
    (suspect) => suspect.hash === undefined || suspect === suspects.find(({ hash }) => hash === suspect.hash),
  );
  const taken: Backup[] = [];
  for (const source of member.isSuspect ? versions : [member]) {
    const saved = await takeBackup(source, source.hasQuorum ? "regular" : "no-quorum", context);
    onLine(savedMessage(saved, context.store));
    if (saved.kind !== "regular") {
      onLine(`to restore it, run: ${commandFor("restore")} --from ${backupName(saved)}`);
    }
    taken.push(saved);
  }
  return taken;
}

/**
 * Downloads a backup to the file or folder `to`, and verifies its checksum.
 *
 * @returns the path of the downloaded file
 */
export async function getBackup(options: BackupOptions & { readonly to: string }, io: Io): Promise<string> {
  const { to } = options;
  const { signal } = io;
  const query = queryOf(options);
  return withStore(await loadCluster(options), options, io, async (store) => {
    const backup = await selectBackup(store, query);
    const isFolder = to.endsWith("/") || (existsSync(to) && statSync(to).isDirectory());
    const file = isFolder ? join(to, backupName(backup)) : to;
    if (existsSync(file)) {
      throw new UsageError(`${file} already exists`, { remedy: "choose a different path with --to" });
    }

    let folder: WatchedFolder | undefined;
    try {
      folder = createWatchedFolder(join(dirname(file), ".backup-"));
      const part = join(folder.path, "part");
      await withHeartbeat(io, async ({ onStep }) => {
        onStep?.(`downloading ${backupName(backup)}`);
        await store.download(backup, part);
        if ((await checksumState(part, signal)) !== "whole") {
          throw new DamagedSnapshotError(backupName(backup), "wrong checksum");
        }
        await flushLargeFile(part);
      });
      renameSync(part, file);
      return file;
    } catch (error) {
      throw explainSystemError(`cannot write ${file}`, error);
    } finally {
      folder?.remove();
    }
  });
}

/** Tests a backup by restoring it into a temporary etcd on this machine. */
export async function drillBackup(
  options: DrillOptions,
  io: Io,
): Promise<{ time: string; revision: number; keys: number }> {
  const query = queryOf(options);
  const cluster = await loadCluster(options);
  return withStore(cluster, options, io, (store) =>
    withContext(cluster, store, options, io, async (context) => {
      const selected = await selectBackup(store, query);
      const age = humanizeDuration(Math.max(0, Date.now() - Date.parse(selected.time)));
      io.onLine(
        `restoring ${backupName(selected)} (${age} old) into a temporary etcd ${context.tools.release}`,
      );

      const { revision, keys } = await drill(await fetchSnapshot(selected, context), context);
      io.onLine(`drill passed: revision ${revision}, ${counted(keys, "key")}`);
      return { time: selected.time, revision, keys };
    }),
  );
}
