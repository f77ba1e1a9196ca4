/** The command `restore`. */
import { existsSync, readFileSync } from "node:fs";
import type { Operator } from "../backups/authentication";
import type { Backup, Restore } from "../backups/backup";
import { dryRunRestore, restore as restoreMembers } from "../backups/restore";
import type { RestoreRequest } from "../backups/restore-source";
import type { RestoreContext } from "../backups/restore-context";
import { isPending } from "../backups/restore-record";
import { sourceOf } from "../backups/select";
import type { BackupContext } from "../backups/take";
import { checkChecksums } from "../binaries/release-tarball";
import { refuseBlocked } from "../changes/blocked";
import { findLeader } from "../changes/stop-all";
import { requireAllMembers } from "../changes/unreachable";
import { commonNameOf } from "../client";
import { hasOwnCertificates, type Cluster } from "../cluster/cluster";
import { OPERATOR } from "../cluster/pki-layout";
import { labelOf } from "../cluster/traits";
import { quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { withHeartbeat } from "../common/heartbeat";
import { quoteForShell } from "../common/messages";
import { clientUrls, withEndpoints } from "../connection/connect";
import { grantRootToOperator } from "../connection/denied";
import { ensureCertificates } from "../project/certificates";
import { loadCluster } from "../project/definition-file";
import type { Io } from "../project/io";
import { targetOf } from "../targets";
import type { Deployment } from "../targets/target";
import { administratorsOf } from "../users/administrators";
import { refuseOtherServedNames, refuseUnfitFiles, refuseUnfitOperator } from "../users/own-certificates";
import { bringsUsers, restoredUsers } from "../users/restored-users";
import {
  backupOpenOptions,
  connectionTo,
  queryOf,
  throwAccessError,
  withContext,
  type BackupOptions,
} from "./backups";
import { afterMove } from "./next-steps";
import type { ClusterOptions } from "./options";
import { refuseUnsetAccess } from "./phases/new-cluster";
import { trackChanges, type OnChange } from "./track-changes";
import type { UpIo, UpResult } from "./up";
import { DEFAULT_WAIT_MS, verifyCluster } from "./verify";

const AS_IN_BACKUP = "to leave authentication as it is in the backup, add: auth: keep";

export interface RestoreOptions extends BackupOptions, Pick<ClusterOptions, "lock"> {
  /**
   * What to restore: the name of a backup, or the paths of snapshot files. Of several files, the one with the highest
   * revision is restored; in a tie, the last one.
   * @default - the latest backup, but none within 24 hours of the last restore
   */
  readonly from?: string | readonly string[] | undefined;
  /**
   * Also restore the users, roles and passwords of the backup.
   * @default - only if the members' databases have no users of their own: see docs/backups.md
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

export interface RestoreResult extends Pick<UpResult, "verification" | "nextSteps"> {
  /** The backup that was restored. A file is first added to the cluster's backups. */
  readonly backup: Backup;
  /** The revision at which the restored cluster has started. */
  readonly revision: number;
  /** The options with which `restore` undoes this one; undefined if no data was saved. */
  readonly undo: { readonly from: string; readonly withUsers: boolean } | undefined;
}

/**
 * Restores all members from a backup, or continues an interrupted restore, and then verifies the cluster. The members'
 * old data directories are kept.
 *
 * @returns details of the restore. `verification` is missing if the restored cluster denies the caller access.
 * @throws {UsageError} if the backup does not exist, does not fit the cluster or is already restored, if none is named
 * within 24 hours of the last restore, or if the user declines the confirmation prompt
 * @throws {ExternalError} if the cluster is locked, or a step fails
 */
export async function restore(options: RestoreOptions, io: UpIo): Promise<RestoreResult> {
  refuseNarrowerRequest(options);
  return withRestore("change", options, io, async (request, last, context) => {
    const { cluster, savedMembers } = context;
    const record = await restoreMembers(request, last, context);
    const nextSteps = savedMembers === undefined ? [] : afterMove(cluster, savedMembers);

    const { backup, revision, undo: from, replacesUsers: withUsers = true } = record;
    const result = {
      backup,
      revision,
      undo: from === undefined ? undefined : { from, withUsers },
      nextSteps,
    };

    // The verification shows its own progress.
    context.onStep?.();
    io.onLine("verifying the cluster");
    const checks = { ...connectionTo(options), occasion: "restore", waitMs: DEFAULT_WAIT_MS } as const;
    const verification = await verifyCluster({ ...checks, appliesAccess: bringsUsers(record) }, io);

    const { results = [] } = verification.report.checks.find(({ id }) => id === "authentication") ?? {};
    const denied = results.find(({ permanent }) => permanent);
    if (denied === undefined) return { ...result, verification };
    io.onLine(`warning: cluster ${labelOf(cluster)} is not verified: ${denied.reason}`);
    return result;
  });
}

/** Throws for options that only `restorePrefix` has. Without types, a program would otherwise lose all other keys. */
function refuseNarrowerRequest(options: object): void {
  const name = ["prefix", "overwrite", "dryRun"].find(
    (key) => (Reflect.get(options, key) ?? false) !== false,
  );
  if (name === undefined) return;
  throw new UsageError(`restore() replaces all keys, and has no option ${name}`, {
    remedy: name === "dryRun" ? `run ${quotedCommand("restore --dry-run")}` : "call restorePrefix()",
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
    const last = await deployment.readRestore();
    if (!isPending(last)) refuseUnsetAccess(cluster, deployment, AS_IN_BACKUP);

    onChange("cluster");
    await ensureCertificates(cluster, { ...options, dryRun }, io);
    return withContext(cluster, store, options, io, async (context) => {
      // A refusal must not keep the members of an unfinished restore stopped.
      if (!isPending(last)) await checkOwnCertificates(cluster, deployment, context);
      return work(request, last, {
        ...context,
        cluster,
        administrators: administratorsOf(cluster),
        withUsers,
        withoutUndo,
        ...optionsToRepeat(options),
        savedMembers: deployment.savedMembers,
        machines: deployment.restoreMachines(leader),
        timeoutMs: open.timeoutMs,
        isTimeoutGiven: open.isTimeoutGiven,
        operator: () => operatorOf(cluster, options),
        users: restoredUsers(cluster, context, () => deployment.markClientsDue?.()),
        confirm: () => io.ask(`To restore ${labelOf(cluster)}, type the cluster's name:`, cluster.name),
      });
    });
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

/** @throws {UsageError} if the members would start with authentication, but their certificates are not safe for it */
async function checkOwnCertificates(
  cluster: Cluster,
  { readTlsFiles }: Deployment,
  { withClient }: BackupContext,
): Promise<void> {
  if (!hasOwnCertificates(cluster)) return;
  refuseUnfitOperator(cluster, true);
  if (cluster.auth !== true) return;

  await refuseUnfitFiles(cluster, readTlsFiles);
  await withClient((client) => refuseOtherServedNames(client, cluster)).catch((error: unknown) => {
    // The members may be down, or not deployed yet.
    if (!(error instanceof ExternalError)) throw error;
  });
}

function operatorOf({ tls }: Cluster, options: BackupOptions): Operator {
  const { user, cert } = options;
  const login = user ?? (tls === undefined ? process.env["ETCDCTL_USER"] || undefined : undefined);
  const file = cert ?? tls?.operator.certFile ?? "";
  const commonName = existsSync(file) ? commonNameOf({ cert: readFileSync(file) }) : tls && OPERATOR;
  return {
    name: login?.split(":")[0] ?? commonName,
    hasPassword: login !== undefined,
    isCertificateGiven: cert !== undefined,
    grantRoot: (users) => (tls?.pkiFolder === undefined ? [] : grantRootToOperator(users.includes(OPERATOR))),
  };
}

/** Returns the options of this run that a suggested `restore` needs as well, as words for a shell. */
export function optionsToRepeat(
  options: RestoreOptions,
): Pick<RestoreContext, "loginOptions" | "otherOptions"> {
  const { machine, user, cert, key, callTimeout, timeout } = options;
  const wordsOf = (values: Record<string, string | undefined>): string[] =>
    Object.entries(values).flatMap(([name, value]) => (value ? [`--${name}`, quoteForShell(value)] : []));

  // The password follows the colon.
  const loginOptions = wordsOf({ user: user?.split(":")[0], cert, key });
  const others = wordsOf({ machine, "call-timeout": callTimeout, timeout });
  return { loginOptions, otherOptions: [...loginOptions, ...others] };
}
