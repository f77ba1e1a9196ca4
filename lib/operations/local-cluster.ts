import { existsSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { refuseDuringRestore } from "../backups/restore";
import { applyChanges, describe, findCorruption } from "../changes/apply";
import { compare, type Situation, type Step } from "../changes/compare";
import { cancelDowngrade, prepareDowngrade } from "../changes/downgrade";
import { NEEDS_ROOT } from "../changes/membership";
import { saveSnapshot } from "../changes/snapshot";
import { ClusterClient, EndpointProblem, isAboutUser, type UserCredentials } from "../client";
import type { LocalCluster } from "../cluster/cluster";
import { compareReleases, minorVersion } from "../cluster/etcd-release";
import { plainHttpWarning } from "../cluster/plain-http";
import { ExternalError } from "../errors";
import { joinAnd } from "../messages";
import { protectFolder } from "../private-folder";
import { TRIGGER_VARIABLE } from "../targets/deploy-variables";
import { discardPrepared, readRestore } from "../targets/local/backups";
import { withClusterLock } from "../targets/local/cluster-lock";
import { backupsDirOf, outputsFile, snapshotsDirOf, stateDirOf } from "../targets/local/cluster-record";
import { currentEtcd } from "../targets/local/current-etcd";
import { checkForV2Data, findEtcd, preflightMembersOf } from "../targets/local/find-etcd";
import { LocalMachines, operatorTls, stopMembers } from "../targets/local/machines";
import { checkOwnCertificates } from "../targets/local/own-certificates";
import { recordLostProcesses } from "../targets/local/process/lost-processes";
import { hasLog, memberFolder, timestamp } from "../targets/local/process/member-folder";
import { preflight } from "../targets/local/process/preflight";
import { readRecords } from "../targets/local/process/record";
import { refuseDataLoss } from "../targets/local/refusals";
import type { StepOptions } from "../targets/target";
import { ensureCertificates } from "./certificates";
import type { DefinitionOptions } from "./definition-file";

export interface LocalUpOptions extends DefinitionOptions {
  /** How long to wait for the other members before each step. */
  readonly timeoutMs: number;
  readonly user?: UserCredentials | undefined;
  /** Names of members to restart even if nothing has changed. @default - none */
  readonly restart?: readonly string[] | undefined;
  /** Only print the steps. @default false */
  readonly dryRun?: boolean | undefined;
}

/**
 * Changes the members on this machine until they are as defined, one at a time.
 *
 * @returns the steps
 * @throws {UsageError | ExternalError} if they cannot be changed without losing data, or a step fails
 */
export async function upLocal(
  cluster: LocalCluster,
  options: LocalUpOptions,
  { signal, onLine }: StepOptions,
): Promise<readonly Step[]> {
  const { timeoutMs, user, restart, dryRun = false } = options;
  const stateDir = stateDirOf(cluster.name);
  protectFolder(dirname(stateDir));
  const warning = plainHttpWarning(cluster);
  if (warning !== undefined) onLine(`warning: ${warning}`);
  checkOwnCertificates(cluster);
  return withClusterLock(stateDir, async () => {
    refuseDuringRestore(readRestore(stateDir));
    if (!dryRun) discardPrepared(stateDir);
    await findLostMembers(cluster, onLine);
    const current = currentEtcd(cluster, stateDir);
    const etcd = await findEtcd(cluster, { current, signal, onProgress: onLine });
    onLine(etcd.detail);
    if (current !== undefined)
      await checkForV2Data(cluster, stateDir, {
        current,
        release: etcd.release,
        signal,
        onProgress: onLine,
      });
    if (!dryRun) await ensureCertificates(cluster, options, { signal, onLine });
    const machines = new LocalMachines(cluster, { etcd, signal, onLine, user });
    // If nothing seems to have changed, the checks after this find what the members have to say.
    const recalled = machines.recall();
    const corruption = await findCorruption(recalled, machines);
    const isUnchanged = restart === undefined && compare({ ...recalled, corruption }).length === 0;
    const situation = isUnchanged ? recalled : await machines.observe();
    refuseDataLoss(cluster, situation);
    const steps = compare({ ...situation, corruption, restart: new Set(restart) });
    if (steps.length === 0) onLine("no changes");
    else await preflight({ stateDir, members: preflightMembersOf(cluster) });
    if (dryRun) {
      steps.forEach((step) => onLine(describe(step)));
      return steps;
    }
    if (steps.length > 0) {
      const version = minorVersion(etcd.release);
      const change = current === undefined ? 0 : compareReleases(version, minorVersion(current.dataRelease));
      if (situation.hasQuorum && (change !== 0 || runsWithoutFiles(situation)))
        await saveLocalSnapshot(cluster, { user, signal, onLine });
      if (change > 0 && situation.hasQuorum)
        await withRunningMembers(cluster, user, (client) => cancelDowngrade(client, signal));
      if (change < 0) {
        onLine(`preparing the data for etcd ${version}`);
        await withRunningMembers(cluster, user, (client) =>
          prepareDowngrade(client, { version, tls: machines.connection.tls, signal, timeoutMs }),
        );
      }
      machines.remember();
      const onSteps = (all: readonly Step[]): void => {
        // For a new cluster, the lines about the start say enough.
        if (all.some(({ kind }) => kind !== "create")) all.forEach((step) => onLine(describe(step)));
      };
      await applyChanges(machines, { signal, onLine, timeoutMs, restart, corruption, onSteps });
    }
    const trigger = process.env[TRIGGER_VARIABLE];
    machines.finish(trigger === undefined ? undefined : (JSON.parse(trigger) as string));
    return steps;
  });
}

const runsWithoutFiles = ({ actual }: Pick<Situation, "actual">): boolean =>
  actual.some(({ isRunning, data }) => isRunning && data !== "kept");

/**
 * Finds members that still run although their files were deleted.
 *
 * @returns whether there are any
 */
export async function findLostMembers(
  { name: clusterName }: LocalCluster,
  onLine: (line: string) => void,
): Promise<boolean> {
  const stateDir = stateDirOf(clusterName);
  const names = await recordLostProcesses(stateDir);
  if (names.length === 0) return false;
  onLine(
    `${joinAnd(names)} still ${names.length === 1 ? "runs" : "run"}, but the files in ${stateDir} were deleted`,
  );
  return true;
}

/**
 * Saves a snapshot of the running members.
 *
 * @throws {ExternalError} if this fails
 */
async function saveLocalSnapshot(
  cluster: LocalCluster,
  { user, onLine, signal }: Pick<LocalUpOptions, "user"> & StepOptions,
): Promise<void> {
  const file = join(snapshotsDirOf(stateDirOf(cluster.name)), `${timestamp()}.db`);
  try {
    await withRunningMembers(cluster, user, (client) => saveSnapshot(client, file, signal));
    onLine(`saved a snapshot: ${file}`);
  } catch (error) {
    if (!(error instanceof EndpointProblem)) throw error;
    throw new ExternalError(`cannot save a snapshot, so no member was stopped: ${error.message}`, {
      remedy: isAboutUser(error.kind) ? NEEDS_ROOT : "see `cdktf-etcd verify`",
      cause: error,
    });
  }
}

async function withRunningMembers<T>(
  cluster: LocalCluster,
  user: UserCredentials | undefined,
  use: (client: ClusterClient) => Promise<T>,
): Promise<T> {
  const endpoints = [...readRecords(stateDirOf(cluster.name)).values()].flatMap((state) =>
    state.kind === "running" ? [state.record.clientUrl] : [],
  );
  const client = ClusterClient.open({ endpoints, tls: operatorTls(cluster), user, callTimeoutMs: 5000 });
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

interface LocalDownOptions extends StepOptions, Pick<LocalUpOptions, "user"> {
  readonly deleteData: boolean;
  readonly deleteBackups?: boolean;
}

export async function downLocal(cluster: LocalCluster, options: LocalDownOptions): Promise<void> {
  const { deleteData, deleteBackups = false, onLine } = options;
  await stopAll(cluster, options);
  const stateDir = stateDirOf(cluster.name);
  // Without --delete-data, a snapshot that `down` has just saved may be the only copy of the data.
  const folders = {
    backups: backupsDirOf(stateDir),
    ...(deleteData && { snapshots: snapshotsDirOf(stateDir) }),
  };
  for (const [content, folder] of Object.entries(folders).filter(([, path]) => existsSync(path))) {
    if (deleteBackups) rmSync(folder, { recursive: true });
    onLine(`${deleteBackups ? "deleted" : "kept"} the ${content} in ${folder}`);
  }
}

async function stopAll(
  cluster: LocalCluster,
  { deleteData, user, signal, onLine }: LocalDownOptions,
): Promise<void> {
  const stateDir = stateDirOf(cluster.name);
  if (!existsSync(stateDir)) return;
  await withClusterLock(stateDir, async () => {
    const records = readRecords(stateDir);
    const isOnlyCopy = [...records].some(
      ([name, { kind }]) => kind === "running" && !hasLog(memberFolder(stateDir, name)),
    );
    if (isOnlyCopy && !deleteData) await saveLocalSnapshot(cluster, { user, signal, onLine });
    await stopMembers(cluster, (name, { message, data }) =>
      onLine(`${name}: ${message}${deleteData || data === undefined ? "" : `, ${data}`}`),
    );
    rmSync(outputsFile(stateDir), { force: true });
  });
  if (!deleteData) return;
  rmSync(stateDir, { recursive: true });
  onLine(`deleted ${stateDir}`);
}
