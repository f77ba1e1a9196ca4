/**
 * The command `maintain`: tasks that are safe to run unattended. It never applies the definition, and starts no member.
 */
import { stringify } from "yaml";
import { refuseDuringRestore } from "../backups/restore-record";
import { findNewerPatch, type Patch } from "../binaries/newer-patch";
import { votersOf } from "../changes/cluster-state";
import { defragment } from "../changes/defragment";
import { seeVerify } from "../changes/health";
import { LeaseRiskError } from "../changes/lease-risk";
import { listMembers, type MemberStatus } from "../client/member-status";
import { failureTolerance, hasManagedPki, type Cluster } from "../cluster/cluster";
import { checksumsUrl } from "../cluster/etcd-release";
import { TRAITS } from "../cluster/traits";
import { commandFor, quotedCommand } from "../common/advice";
import { CdktfEtcdError, type Diagnostic } from "../common/errors";
import { withHeartbeat } from "../common/heartbeat";
import { counted, explainSystemError, humanizeBytes, joinAnd, oneLine } from "../common/messages";
import { formatDay, formatTime } from "../common/time";
import { withMembers, type ConnectionOptions } from "../connection/connect";
import { deployedOutputs } from "../connection/deployed";
import { dueForManualRenewal, dueLeaves } from "../pki/due";
import { authoritiesOf, listCertificatesInUse } from "../pki/inventory";
import { reissue } from "../pki/issue";
import { planPki, type LeafPlan } from "../pki/plan";
import { rotationOf } from "../pki/rotation-state";
import { loadCluster } from "../project/definition-file";
import type { Io } from "../project/io";
import { targetOf } from "../targets";
import type { Deployment } from "../targets/target";
import { status } from "../verification";
import { checkFragmentation } from "../verification/checks/database";
import { countsOf, groupResults, verdictOf } from "../verification/printers/summary";
import { drillBackup, listBackups } from "./backups";
import { openOptions, type ClusterOptions } from "./options";
import { verifyCluster } from "./verify";

export interface MaintainOptions
  extends Omit<ClusterOptions, "timeout" | "verbose">, Pick<ConnectionOptions, "via"> {
  /** Treat all warnings of the verification, and a newer etcd patch, as failures. @default false */
  readonly strict?: boolean | undefined;
}

export interface MaintenanceTask {
  readonly task: "certificates" | "defragmentation" | "backup drill" | "verification" | "etcd patches";
  /** Result of the task: `failed` if `problems` is not empty. */
  readonly outcome: "ok" | "skipped" | "failed";
  /** One-line description of the result. */
  readonly summary: string;
  /** Problems that need manual action, each with its remedy. */
  readonly problems: readonly Diagnostic[];
  /** Warnings of the verification, at most one per check, or about a newer patch. They do not make the task fail. */
  readonly warnings: readonly Diagnostic[];
}

export interface MaintainIo extends Io {
  /** Called when a task has ended. */
  readonly onTask?: ((task: MaintenanceTask) => void) | undefined;
}

type Result = Partial<Pick<MaintenanceTask, "problems" | "warnings">> & { summary: string; isSkipped?: true };
type Options = MaintainOptions & Pick<ConnectionOptions, "deployed">;

/** How long to wait for a healthy cluster before each member is defragmented, as in `defrag`. */
const HEALTH_TIMEOUT_MS = 60_000;

/**
 * Runs five maintenance tasks: renews certificates, defragments, test-restores the latest backup, verifies the cluster,
 * and looks for a newer patch of `etcd.release` at `etcd.downloadBaseUrl`. A task that fails does not stop the others.
 *
 * @returns the result of each task; the cluster needs manual action if any has failed
 * @throws {DefinitionError} with all errors in the definition
 * @throws {ExternalError} before any task, if the cluster is not deployed, is locked, or is half restored
 */
export async function maintain(given: MaintainOptions, io: MaintainIo): Promise<MaintenanceTask[]> {
  const cluster = await loadCluster(given);
  // With the outputs, the connections ignore ETCDCTL_ENDPOINTS.
  const options = { ...given, deployed: await deployedOutputs(given) };

  const tasks: MaintenanceTask[] = [];
  const run = async (task: MaintenanceTask["task"], work: () => Promise<Result>): Promise<void> => {
    const result = await work().catch((error: unknown) => failure(error, io));
    const { summary, problems = [], warnings = [] } = result;
    tasks.push({ task, outcome: outcomeOf(result), summary, problems, warnings });
    io.onTask?.(tasks.at(-1)!);
  };

  const open = openOptions(options, io, HEALTH_TIMEOUT_MS);
  const startedAt = new Date();
  const target = await targetOf(cluster);
  // Only these two tasks hold the lock: the others change nothing, and must not delay a repair.
  await target.open("change", open, io, async (deployment) => {
    refuseDuringRestore(await deployment.readRestore());
    await run("certificates", () => renewCertificates(cluster, deployment, options, io));
    await run("defragmentation", () => defragmentIfWorthIt(options, io).catch(skipForLeases));
  });

  await run("backup drill", () => drillLatestBackup(options, io));
  // Certificates that were due at the start should be renewed by now, unless that task has already reported a failure.
  const dueBy = tasks[0]?.outcome === "failed" ? undefined : startedAt;
  await run("verification", () => verify(dueBy, options, io));
  await run("etcd patches", () => reportNewerPatch(cluster, options, io));
  return tasks;
}

function outcomeOf({ problems = [], isSkipped }: Result): MaintenanceTask["outcome"] {
  if (problems.length > 0) return "failed";
  return isSkipped ? "skipped" : "ok";
}

function failure(cause: unknown, { signal }: Io): Result {
  signal.throwIfAborted();
  const error = explainSystemError("cannot use a file", cause);
  if (!(error instanceof CdktfEtcdError)) throw error;
  const { message, remedy = "" } = error;
  return { summary: "not finished", problems: [{ message, remedy }] };
}

async function renewCertificates(
  cluster: Cluster,
  deployment: Deployment,
  options: Options,
  { signal }: Io,
): Promise<Result> {
  if (!hasManagedPki(cluster)) return { summary: "not managed by cdktf-etcd", isSkipped: true };

  const pki = planPki(cluster);
  const problems = dueForManualRenewal(listCertificatesInUse(cluster), pki);
  const isRotating = rotationOf(pki) !== undefined;
  const copies = isRotating ? undefined : deployment.certificates();
  const due = dueLeaves(pki, copies?.members ?? options.deployed?.members.map(({ name }) => name) ?? []);

  const hasKeys = Object.values(authoritiesOf(pki)).every(({ signer }) => signer !== undefined);
  const canRenew = copies !== undefined && hasKeys;
  if (!canRenew && due.length > 0) {
    const why = copies ? "without the CA keys" : TRAITS[cluster.target].location;
    problems.push(
      isRotating ? notRenewed(due, "during a CA rotation", "pki rotate-ca") : notRenewed(due, why, "up"),
    );
  }

  const renewed = await reissue(pki, canRenew ? due : [], { signal });
  const { installed = [], problems: notInstalled = [] } = (await copies?.install()) ?? {};

  const done = renewalSummary(renewed.length, pki.layout.folder, installed, notInstalled.length);
  const nothing = due.length + problems.length > 0 ? "none renewed" : "none is due";
  return { summary: done || nothing, problems: [...problems, ...notInstalled] };
}

/**
 * Returns the message and remedy for certificates that expire soon, but that `maintain` cannot renew.
 *
 * @param deploy the command that installs renewed certificates
 */
function notRenewed(due: readonly LeafPlan[], why: string, deploy: "up" | "pki rotate-ca"): Diagnostic {
  const owners = joinAnd([...new Set(due.map(({ owner }) => owner))]);
  return {
    message: `the certificates of ${owners} are due, and are not renewed ${why}`,
    remedy: `on a machine with the CA keys, run \`${commandFor("pki renew")}\`, then ${quotedCommand(deploy)}`,
  };
}

function renewalSummary(renewed: number, folder: string, installed: readonly string[], failed: number) {
  const parts: string[] = [];
  if (renewed > 0) parts.push(`renewed ${counted(renewed, "certificate")} in ${folder}`);
  if (installed.length > 0) parts.push(`installed on ${joinAnd(installed)}`);
  if (failed > 0) parts.push(`cannot check or update ${counted(failed, "member")}`);
  return parts.join(", ");
}

/**
 * Defragments the members that are fragmented enough for `verify` to warn. To avoid an outage, this only runs on a
 * healthy cluster with at least three voting members.
 */
function defragmentIfWorthIt(options: Options, io: Io): Promise<Result> {
  return withMembers(options, io.signal, async (client, connection): Promise<Result> => {
    const skip = (summary: string): Result => ({ summary, isSkipped: true });
    const members = (await status(connection)).map((row) => row.status);
    if (!members.every((member) => member?.leaderId !== undefined)) {
      // This is not a failure, because the verification task reports unhealthy members.
      return skip("not all members are healthy");
    }

    const shouldDefragment = (member: MemberStatus): boolean =>
      checkFragmentation(member).outcome === "warned";
    if (!members.some((member) => member && shouldDefragment(member))) return { summary: "not needed" };

    const listed = (await client.hedged(listMembers)).value;
    const voters = votersOf(listed);
    if (failureTolerance(voters.length) === 0) return skip("it needs three or more members");
    // After an edit of the definition, the endpoints may leave a member out.
    if (!listed.every(({ id }) => members.some((member) => member?.memberId === id))) {
      return skip("not all members are in the definition");
    }

    const settings = { ...io, timeoutMs: HEALTH_TIMEOUT_MS, shouldDefragment };
    const noRisks = { allowDowntime: false, allowLeaseExpiry: false };
    const results = await defragment(client, connection, { ...settings, ...noRisks });
    const done = results.filter(({ skipped }) => skipped === undefined);
    const freedBytes = done.reduce((sum, { bytesBefore, bytesAfter }) => sum + bytesBefore - bytesAfter, 0);
    if (done.length === 0) return { summary: "not needed" };
    return { summary: `freed ${humanizeBytes(freedBytes)} on ${joinAnd(done.map(({ name }) => name))}` };
  });
}

/** Reports a refusal because of short leases as a skip. It does not make the file grow, as etcd reuses free pages. */
function skipForLeases(error: unknown): Result {
  if (!(error instanceof LeaseRiskError)) throw error;
  const summary = `${error.message}; to accept this, run ${quotedCommand("defrag --allow-downtime")}`;
  return { summary, isSkipped: true };
}

/**
 * Tests the latest regular backup with a trial restore. If there is no backup, the task is skipped rather than failed,
 * because `verify` already reports that.
 */
async function drillLatestBackup(options: Options, io: Io): Promise<Result> {
  const { backups } = await listBackups(options, io);
  if (!backups.some(({ kind }) => kind === "regular")) return { summary: "no backup yet", isSkipped: true };

  // Only the heartbeat is printed.
  const { time, revision, keys } = await withHeartbeat(io, (progress) =>
    drillBackup({ ...options, withoutPackage: true }, { ...progress, onLine: () => undefined }),
  );
  return {
    summary: `restored the backup of ${formatTime(time)}: revision ${revision}, ${counted(keys, "key")}`,
  };
}

/**
 * Runs the cluster's health checks, and returns a summary with the problems and warnings that they found.
 *
 * @param dueBy if set, each certificate whose renewal date is earlier than this is also reported as a problem
 */
async function verify(dueBy: Date | undefined, options: Options, io: Io): Promise<Result> {
  const { report, isHealthy } = await verifyCluster(options, io);
  const problems: Diagnostic[] = [];
  const warnings: Diagnostic[] = [];

  for (const { id, title, outcome, results } of report.checks) {
    const findings = (selected: typeof outcome): Diagnostic[] =>
      groupResults(results.filter((result) => result.outcome === selected)).map(
        ({ subject, reason, remedy = "", yaml = [] }) => ({
          message: [title, subject ?? [], reason].flat().join(": "),
          remedy: [remedy, ...yaml].join("\n"),
        }),
      );
    problems.push(...findings("failed"));
    // A warning about the quota ends in an outage if it is ignored.
    if (id === "database-size") problems.push(...findings("warned"));
    else if (outcome === "warned") warnings.push(...findings("warned").slice(0, 1));
  }

  for (const { purpose, owner, renewAt, expiresAt } of report.certificates ?? []) {
    if (dueBy !== undefined && renewAt < dueBy) {
      problems.push({
        message: `the ${purpose} certificate of ${oneLine(owner)} is valid only until ${formatDay(expiresAt)}`,
        remedy: purpose.endsWith("CA") ? "replace the CA before then" : seeVerify(),
      });
    }
  }

  if (!isHealthy && problems.length === 0) problems.push({ message: verdictOf(report), remedy: seeVerify() });
  return { summary: `${verdictOf(report)}: ${countsOf(report)}`, problems, warnings };
}

/** Looks for a newer patch of the definition's release. It is a warning, or with `strict`, a problem. */
async function reportNewerPatch({ etcd }: Cluster, { strict }: Options, { signal }: Io): Promise<Result> {
  const { release, isDefaultRelease, downloadBaseUrl } = etcd;
  if (release === undefined || isDefaultRelease) {
    return { summary: "etcd.release is not set", isSkipped: true };
  }

  const { newest, problem } = await findNewerPatch(release, downloadBaseUrl, signal);
  if (newest === undefined) {
    if (problem !== undefined) return { summary: `cannot search: ${oneLine(problem)}`, isSkipped: true };
    return { summary: `none after ${release} at ${downloadBaseUrl}` };
  }

  const incomplete = problem === undefined ? "" : `; later ones may exist (${oneLine(problem)})`;
  const summary = `found the newer ${newest.release}${incomplete}`;
  const finding = {
    message: `etcd ${newest.release} is available, and etcd.release is ${release}`,
    remedy: upgradeAdvice(newest, downloadBaseUrl),
  };
  return strict ? { summary, problems: [finding] } : { summary, warnings: [finding] };
}

/** Returns the advice to install a patch, with the YAML to paste into the definition. */
function upgradeAdvice({ release, sha256 }: Patch, downloadBaseUrl: string): string {
  const lines = [
    `to upgrade, set these keys in the definition, keep the others, and run ${quotedCommand("up")}:`,
    stringify({ etcd: { release, sha256 } }).trimEnd(),
  ];

  const official = checksumsUrl(release);
  if (checksumsUrl(release, downloadBaseUrl) !== official) {
    lines.unshift(
      `these checksums come from the mirror ${downloadBaseUrl}: first compare them with ${official}`,
    );
  }
  return lines.join("\n");
}
