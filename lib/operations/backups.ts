/** The commands `backup` and `restore`. */
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Operator } from "../backups/authentication";
import { backupName, type Backup, type BackupStore, type Restore } from "../backups/backup";
import { checksumState } from "../backups/checksum";
import { drill } from "../backups/drill";
import { dryRunRestore, restore as restoreMembers } from "../backups/restore";
import type { RestoreRequest } from "../backups/restore-source";
import type { RestoreContext } from "../backups/review";
import {
  formatCount,
  oldestFirst,
  parseBackupTime,
  selectBackup,
  sourceOf,
  type BackupQuery,
} from "../backups/select";
import { DamagedSnapshotError, withTemporaryFolder } from "../backups/snapshot-file";
import { fetchSnapshot, savedMessage, sourceMembers, takeBackup, type BackupContext } from "../backups/take";
import { checkChecksums } from "../binaries/release-tarball";
import { refuseBlocked } from "../changes/blocked";
import { findLeader } from "../changes/stop-all";
import { requireAllMembers } from "../changes/unreachable";
import { commonNameOf, type ClusterClient } from "../client";
import type { Cluster } from "../cluster/cluster";
import { OPERATOR } from "../cluster/pki-layout";
import { labelOf, TRAITS } from "../cluster/traits";
import { commandFor, quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { withHeartbeat, type StepProgress } from "../common/heartbeat";
import { explainSystemError, joinAnd, quoteForShell } from "../common/messages";
import { flushLargeFile } from "../common/replace-file";
import { humanizeDuration } from "../common/time";
import { clientUrls, withEndpoints, withMembers, type ConnectionOptions } from "../connection/connect";
import { grantRootToOperator } from "../connection/denied";
import { ensureCertificates } from "../project/certificates";
import { explicitDefinition, loadCluster } from "../project/definition-file";
import type { Io } from "../project/io";
import { targetOf } from "../targets";
import type { Deployment, OpenOptions } from "../targets/target";
import { restoredUsers } from "./auth/restored-users";
import { afterMove } from "./next-steps";
import { openOptions, type ClusterOptions } from "./options";
import { trackChanges, type OnChange } from "./track-changes";
import type { UpIo, UpResult } from "./up";
import { DEFAULT_WAIT_MS, verifyCluster } from "./verify";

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

export interface RestoreOptions extends BackupOptions, Pick<ClusterOptions, "lock"> {
  /**
   * What to restore: the name of a backup, or the paths of snapshot files. Of several files, the one with the highest
   * revision is restored; in a tie, the last one.
   * @default - the latest backup, but none within 24 hours of the last restore
   */
  readonly from?: string | readonly string[] | undefined;
  /**
   * Also restore the users, roles and passwords of the backup.
   * @default - only if authentication is off, the quorum is lost, or the cluster has had no users of its own
   */
  readonly withUsers?: boolean | undefined;
  /**
   * Restore from scratch, even if an earlier restore of the same backup is half done or finished.
   * @default false
   */
  readonly startOver?: boolean | undefined;
  /**
   * Do not back up the current data before the restore. The members' old data directories are still kept.
   * @default false
   */
  readonly withoutUndo?: boolean | undefined;
  /**
   * How long to wait for the restored members.
   * @default - 10m (2m for a local cluster), plus 2m per GB of data
   */
  readonly timeout?: string | undefined;
}

function backupOpenOptions({ target }: Cluster, options: BackupOptions, io: Io): OpenOptions {
  if (options.machine !== undefined && !TRAITS[target].hasBackupsPerMachine) {
    throw new UsageError("--machine is only for the target ssh", { remedy: "omit --machine" });
  }
  return openOptions(options, io, TRAITS[target].restoreTimeoutMs);
}

function throwAccessError(error: unknown): never {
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
function connectionTo(options: BackupOptions): ConnectionOptions {
  const { user, via, cert, key, callTimeout } = options;
  return { ...explicitDefinition(options), user, via, cert, key, callTimeout };
}

function withContext<T>(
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

function operatorOf({ tls }: Cluster, options: BackupOptions): Operator {
  const { user, cert } = options;
  const login = user ?? (tls === undefined ? process.env["ETCDCTL_USER"] || undefined : undefined);
  const file = cert ?? tls?.operator.certFile ?? "";
  const commonName = existsSync(file) ? commonNameOf({ cert: readFileSync(file) }) : tls && OPERATOR;
  return {
    name: login?.split(":")[0] ?? commonName,
    hasPassword: login !== undefined,
    grantRoot: (users) => (tls?.pkiFolder === undefined ? [] : grantRootToOperator(users.includes(OPERATOR))),
  };
}

/** Returns the options of this run that a suggested `restore` needs as well, as words for a shell. */
function optionsToRepeat(options: RestoreOptions): Pick<RestoreContext, "loginOptions" | "otherOptions"> {
  const { machine, user, cert, key, callTimeout, timeout } = options;
  const wordsOf = (values: Record<string, string | undefined>): string[] =>
    Object.entries(values).flatMap(([name, value]) => (value ? [`--${name}`, quoteForShell(value)] : []));

  // The password follows the colon.
  const loginOptions = wordsOf({ user: user?.split(":")[0], cert, key });
  const others = wordsOf({ machine, "call-timeout": callTimeout, timeout });
  return { loginOptions, otherOptions: [...loginOptions, ...others] };
}

function queryOf({ name, at }: BackupOptions): BackupQuery {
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

    let folder: string | undefined;
    try {
      folder = mkdtempSync(join(dirname(file), ".backup-"));
      const part = join(folder, "part");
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
      if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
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
      io.onLine(`drill passed: revision ${revision}, ${formatCount(keys, "key")}`);
      return { time: selected.time, revision, keys };
    }),
  );
}

export interface RestoreResult extends Restore, Pick<UpResult, "verification" | "nextSteps"> {}

/**
 * Restores all members from a backup, or continues an interrupted restore, and then verifies the cluster. The members'
 * old data directories are kept.
 *
 * @returns details of the restore. `verification` is missing if the restored cluster denies the caller access.
 * @throws {UsageError} if the backup does not exist, does not fit the cluster or is already restored, if none is named
 * within 24 hours of the last restore, or if the user declines the confirmation prompt
 * @throws {ExternalError} if the cluster is locked, or a step fails
 */
export function restore(options: RestoreOptions, io: UpIo): Promise<RestoreResult> {
  return withRestore("change", options, io, async (request, last, context) => {
    const { cluster, savedMembers } = context;
    const record = await restoreMembers(request, last, context);
    const nextSteps = savedMembers === undefined ? [] : afterMove(cluster, savedMembers);

    // The verification shows its own progress.
    context.onStep?.();
    io.onLine("verifying the cluster");
    const checks = { ...connectionTo(options), afterChange: true, waitMs: DEFAULT_WAIT_MS };
    const verification = await verifyCluster(checks, io);

    const { results = [] } = verification.report.checks.find(({ id }) => id === "authentication") ?? {};
    const denied = results.find(({ permanent }) => permanent);
    if (denied === undefined) return { ...record, nextSteps, verification };
    io.onLine(`warning: cluster ${labelOf(cluster)} is not verified: ${denied.reason}`);
    return { ...record, nextSteps };
  });
}

/**
 * Does a dry run of {@link restore}: tests the backup without changing any member. For an SSH cluster, it also checks
 * the machines and downloads etcd for them.
 *
 * @throws {UsageError | ExternalError} if a check fails
 */
export function rehearseRestore(options: RestoreOptions, io: Io): Promise<void> {
  // An etcd installation that cdktf-etcd does not manage is a warning here, but an error in a real restore.
  return withRestore("read", options, io, dryRunRestore);
}

async function withRestore<T>(
  mode: "read" | "change",
  { from = [], startOver, withUsers, withoutUndo, ...options }: RestoreOptions,
  io: Io,
  work: (request: RestoreRequest, last: Restore | undefined, context: RestoreContext) => Promise<T>,
): Promise<T> {
  const [first, ...others] = [from].flat();
  const source = first === undefined ? queryOf(options) : sourceOf([first, ...others] as const);
  const request = { ...source, startOver };
  const dryRun = mode === "read";
  const cluster = await loadCluster(options);
  const open = backupOpenOptions(cluster, options, io);

  const leader = (): Promise<string | undefined> =>
    withEndpoints(connectionTo(options), io.signal, (connection) =>
      findLeader(clientUrls(connection), connection),
    ).catch(() => undefined);

  const run = async (deployment: Deployment, onChange: OnChange, io: Io): Promise<T> => {
    requireAllMembers("run this command again to restore the others", deployment.unreachable);
    const store = deployment.backups();
    await checkChecksums(cluster.etcd);
    await deployment.preflight(dryRun);
    // This comes second, because the preflight has more exact advice for some causes, such as a closed folder.
    refuseBlocked(deployment.blocked);

    onChange("cluster");
    await ensureCertificates(cluster, { ...options, dryRun }, io);
    const last = await deployment.readRestore();
    return withContext(cluster, store, options, io, (context) =>
      work(request, last, {
        ...context,
        cluster,
        withUsers,
        withoutUndo,
        ...optionsToRepeat(options),
        savedMembers: deployment.savedMembers,
        machines: deployment.restoreMachines(leader),
        timeoutMs: open.timeoutMs,
        isTimeoutGiven: open.isTimeoutGiven,
        operator: () => operatorOf(cluster, options),
        users: restoredUsers(cluster, context),
        confirm: () => io.ask(`To restore ${labelOf(cluster)}, type the cluster's name:`, cluster.name),
      }),
    );
  };

  const target = await targetOf(cluster);
  // A restore stops all members in any case.
  return trackChanges((onChange) =>
    withHeartbeat(io, (progress) =>
      target.open(mode, { ...open, allowDowntime: true }, progress, (deployment) =>
        run(deployment, onChange, progress),
      ),
    ),
  ).catch(throwAccessError);
}
