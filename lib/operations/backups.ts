/** The commands `backup` and `restore`. */
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Operator } from "../backups/authentication";
import { backupName, parseBackupName, type Backup, type BackupTarget } from "../backups/backup";
import { drill } from "../backups/drill";
import { restore, type RestoreRequest } from "../backups/restore";
import type { RestoreContext } from "../backups/review";
import { formatCount, oldestFirst, parseTime, selectBackup, type Selection } from "../backups/select";
import { checksumState, DamagedSnapshotError, withTemporaryFolder } from "../backups/snapshot-file";
import { fetchSnapshot, sourceMembers, takeBackup } from "../backups/take";
import { commonNameOf } from "../client";
import type { Cluster } from "../cluster/cluster";
import { OPERATOR } from "../cluster/pki-layout";
import { ExternalError, UsageError } from "../errors";
import { explainSystemError, joinAnd, quoteForShell } from "../messages";
import { flushToDisk } from "../replace-file";
import type { StepOptions } from "../targets/target";
import { humanizeBytes, humanizeDuration } from "../verification/printers/text";
import type { AwsBackupOptions } from "./aws-backups";
import { withBackupTarget } from "./backup-target";
import { findTools } from "./backup-tools";
import { withMembers, type ConnectionOptions } from "./connection/connect";
import { commandFor, loadCluster } from "./definition-file";
import { loadDeployedCluster } from "./deployed";
import { grantRootToOperator } from "./denied";
import { durationMs } from "./options";

export interface BackupOptions
  extends
    Pick<ConnectionOptions, "cluster" | "target" | "user" | "via" | "cert" | "key" | "callTimeout">,
    StepOptions {
  readonly name?: string | undefined;
  readonly at?: string | undefined;
  /** Over SSH, the machine whose copy of the backup is used. @default - those of the majority */
  readonly machine?: string | undefined;
  /** Refuse an invalid definition, instead of using the deployed cluster. @default false */
  readonly needsDefinition?: boolean;
}

export interface RestoreOptions extends BackupOptions, Pick<AwsBackupOptions, "confirmPlan"> {
  /** A file, or the name of a backup. */
  readonly from?: string | undefined;
  readonly startOver?: boolean | undefined;
  readonly timeout?: string | undefined;
  readonly confirm: (clusterName: string) => Promise<void>;
}

async function withTarget<T>(
  options: BackupOptions,
  use: (target: BackupTarget, cluster: Cluster) => Promise<T>,
): Promise<T> {
  const cluster = await (options.needsDefinition === true
    ? loadCluster(options, "local")
    : loadDeployedCluster(options));
  return withBackupTarget(cluster, { ...options, target: cluster.target, isWarned: true }, (target) =>
    use(target, cluster),
  ).catch((error: unknown) => {
    throw explainSystemError("cannot access the backups", error);
  });
}

function withContext<T>(
  options: BackupOptions,
  use: (context: Omit<RestoreContext, "confirm" | "timeoutMs">) => Promise<T>,
): Promise<T> {
  const { signal, onLine } = options;
  return withTarget(options, (target, cluster) =>
    withTemporaryFolder(async (folder) =>
      use({
        ...target,
        cluster,
        folder,
        signal,
        onLine,
        tools: await findTools(cluster, signal),
        // Without the target, the members could be those of ETCDCTL_ENDPOINTS or of a different deployment.
        withClient: (work) =>
          withMembers({ ...options, target: cluster.target, isWarned: true }, signal, work),
        operator: () => operatorOf(cluster, options),
        command: (words) => commandFor(words, options),
      }),
    ),
  );
}

function operatorOf({ tls }: Cluster, { user, cert, cluster, target }: BackupOptions): Operator {
  const login = user ?? (tls === undefined ? process.env["ETCDCTL_USER"] || undefined : undefined);
  const file = cert ?? tls?.operator.certFile ?? "";
  const commonName = existsSync(file) ? commonNameOf({ cert: readFileSync(file) }) : tls && OPERATOR;
  return {
    name: login?.split(":")[0] ?? commonName,
    hasPassword: login !== undefined,
    grantRoot: (users) =>
      tls?.pkiFolder === undefined ? [] : grantRootToOperator({ cluster, target }, users.includes(OPERATOR)),
  };
}

function selectionOf({ name, at }: BackupOptions): Selection {
  if (name !== undefined && at !== undefined)
    throw new UsageError("--at cannot be combined with the name of a backup");
  return { name, at: at === undefined ? undefined : parseTime(at) };
}

export function list(options: BackupOptions): Promise<{ location: string; backups: Backup[] }> {
  return withTarget(options, async ({ store }) => ({
    location: store.location,
    backups: await oldestFirst(store),
  }));
}

export function take(options: BackupOptions & { readonly withoutQuorum?: boolean }): Promise<void> {
  return withContext(options, (context) =>
    context.withClient(async (client) => {
      const members = await sourceMembers(client);
      const [member] = members;
      if (!member.hasQuorum && options.withoutQuorum !== true)
        throw new ExternalError("no reachable member has a quorum, so the backup could be out of date", {
          remedy: `to save the data of ${member.name} anyway, add --without-quorum`,
        });
      const suspects = members.filter(({ isSuspect }) => isSuspect);
      if (suspects.length > 0)
        options.onLine(
          `warning: the data of ${joinAnd(suspects.map(({ name }) => name).toSorted())} may be corrupt${member.isSuspect ? ", so this is not a regular backup" : ""}; for the repair, run \`${context.command("verify")}\``,
        );
      // Without a majority, only the user can decide which version of the data is correct.
      const versions = suspects.filter((one) => one === suspects.find(({ hash }) => hash === one.hash));
      for (const source of member.isSuspect ? versions : [member]) {
        const backup = await takeBackup(source, source.hasQuorum ? "regular" : "no-quorum", context);
        options.onLine(
          `saved ${backupName(backup)} (${humanizeBytes(backup.sizeBytes)}) in ${context.store.location}`,
        );
        if (backup.kind !== "regular")
          options.onLine(`to restore it, run: ${context.command("restore")} --from ${backupName(backup)}`);
      }
    }),
  );
}

/** @returns the path of the downloaded file */
export function get(options: BackupOptions & { readonly to: string }): Promise<string> {
  const { to, signal } = options;
  const selection = selectionOf(options);
  return withTarget(options, async ({ store }) => {
    const backup = await selectBackup(store, selection);
    const isFolder = to.endsWith("/") || (existsSync(to) && statSync(to).isDirectory());
    const file = isFolder ? join(to, backupName(backup)) : to;
    if (existsSync(file))
      throw new UsageError(`${file} already exists`, { remedy: "choose a different path with --to" });
    let folder: string | undefined;
    try {
      folder = mkdtempSync(join(dirname(file), ".backup-"));
      const part = join(folder, "part");
      await store.download(backup, part);
      if ((await checksumState(part, signal)) !== "whole")
        throw new DamagedSnapshotError(backupName(backup), "wrong checksum");
      flushToDisk(part);
      renameSync(part, file);
      return file;
    } catch (error) {
      throw explainSystemError(`cannot write ${file}`, error);
    } finally {
      if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
    }
  });
}

export function runDrill(options: BackupOptions): Promise<void> {
  const selection = selectionOf(options);
  return withContext({ ...options, needsDefinition: true }, async (context) => {
    const backup = await selectBackup(context.store, selection);
    const age = humanizeDuration(Math.max(0, Date.now() - Date.parse(backup.time)));
    options.onLine(
      `restoring ${backupName(backup)} (${age} old) into a temporary etcd ${context.tools.release}`,
    );
    const { revision, keys } = await drill(await fetchSnapshot(backup, context), context);
    options.onLine(`drill passed: revision ${revision}, ${formatCount(keys, "key")}`);
  });
}

export function runRestore({ from, startOver, confirm, ...options }: RestoreOptions): Promise<void> {
  const { timeout } = options;
  const request = { ...(from === undefined ? selectionOf(options) : sourceOf(from)), startOver };
  const givenMs = timeout === undefined ? undefined : durationMs("--timeout", timeout);
  return withContext({ ...options, needsDefinition: true }, (context) => {
    const { name, target } = context.cluster;
    const timeoutMs = givenMs ?? (target === "local" ? 120_000 : 600_000);
    return restore(request, { ...context, timeoutMs, confirm: () => confirm(name) });
  });
}

function sourceOf(from: string): RestoreRequest {
  if (existsSync(from) && statSync(from).isFile()) return { file: from };
  if (parseBackupName(from) !== undefined) return { name: from };
  throw new UsageError(`--from ${quoteForShell(from)} is neither a file nor the name of a backup`, {
    remedy: "`cdktf-etcd backup` lists the names; in a data directory, the database is member/snap/db",
  });
}
