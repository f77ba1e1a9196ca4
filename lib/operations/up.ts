/** The commands `up` and `roll`. */
import { openWatchesWarning } from "../access/watch-mark";
import { votersOf } from "../changes/cluster-state";
import { isCorrupt } from "../changes/compare";
import { timeLimitMs } from "../changes/time-limit";
import { failureTolerance, type Cluster } from "../cluster/cluster";
import { labelOf, restartNeedsDowntime, TRAITS } from "../cluster/traits";
import { commandFor, quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { counted } from "../common/messages";
import { printWarning } from "../common/print";
import { refuseClientProblems } from "../users/wanted-clients";
import { loadCluster } from "../project/definition-file";
import { authReminder, uncheckedWarning } from "../project/deploy-warnings";
import type { Io } from "../project/io";
import { selectMembers } from "../project/options";
import { targetOf } from "../targets";
import { isRunByTerraform } from "../terraform/deploy-variables";
import { applyAfterDeploy } from "./auth/after-deploy";
import { openOptions, timeoutOf, type ClusterOptions } from "./options";
import type { ChangeContext, ChangeOptions } from "./phases/phase";
import { change, type ChangeResult } from "./sequence";
import { trackChanges } from "./track-changes";
import {
  DEFAULT_WAIT_MS,
  verifyCluster,
  type Verification,
  type VerifyClusterOptions,
  type VerifyProgress,
} from "./verify";

export interface UpOptions extends ClusterOptions {
  /**
   * Allows restarts that can cause an outage: with fewer than three members, no quorum, or an unreachable machine.
   * Over SSH, it also allows installing different CAs, which locks out existing clients. Always on for local clusters.
   *
   * @default false
   */
  readonly allowDowntime?: boolean | undefined;
  /** Only report what would change, without changing anything. @default false */
  readonly dryRun?: boolean | undefined;
}

export interface RollOptions extends UpOptions {
  /** Members to restart even if they are up to date. @default - none */
  readonly members?: readonly string[] | "all" | undefined;
}

export interface UpResult extends ChangeResult {
  /**
   * Result of verifying the cluster at the end; undefined if that was skipped. `up` and `roll` do not throw if it finds
   * the cluster unhealthy or unreachable, so check `isHealthy`.
   */
  readonly verification?: Verification | undefined;
}

type ChangeRequest = Pick<ChangeOptions, "command" | "restart" | "endsWatches" | "appliesAccess">;

export type UpIo = Io & VerifyProgress;

/**
 * Deploys the cluster, and verifies it. A second run changes nothing.
 *
 * @throws {DefinitionError} with all errors in the definition
 * @throws {UsageError} if the change would harm the cluster, or the user does not agree
 * @throws {ExternalError} if the cluster is locked or cannot be deployed, or the operator's key is missing
 */
export async function up(options: UpOptions, io: UpIo): Promise<UpResult> {
  if (options.stack !== undefined) {
    const command = quotedCommand(options.dryRun === true ? "up --dry-run" : "up");
    throw new UsageError("`up` does not deploy your own stack", { remedy: `run ${command}` });
  }
  return deploy(await loadCluster(options), { command: "up", restart: [], appliesAccess: true }, options, io);
}

/**
 * Restarts the selected members, applies pending member changes, and verifies the cluster. On AWS, a restart replaces
 * the member's EC2 instance.
 *
 * @throws {UsageError} if a member does not exist, or other changes have to be deployed first
 */
export async function roll({ members = [], ...options }: RollOptions, io: UpIo): Promise<UpResult> {
  const cluster = await loadCluster(options);
  // A misspelt name is refused before the lock is taken.
  selectMembers(cluster, members);
  // A restart must not apply an edit of `clients` or `auth` that nobody has asked for.
  const appliesAccess = members !== "all" && members.length === 0;
  return deploy(cluster, { command: "roll", restart: members, appliesAccess }, options, io);
}

function headline(cluster: Cluster): string {
  const { length } = cluster.members;
  const size = `${counted(length, "member")}, tolerates ${counted(failureTolerance(length), "failure")}`;
  return `cluster ${labelOf(cluster)}: ${size}`;
}

async function deploy(
  cluster: Cluster,
  request: ChangeRequest,
  options: UpOptions,
  io: UpIo,
): Promise<UpResult> {
  const { dryRun = false } = options;
  const result = await withCluster(cluster, { ...options, ...request, endsWatches: true }, io, change);
  // Only the check waits for the last member of a roll, and compares the data of members that have started together.
  if (cluster.postDeployCheck || dryRun || request.command === "roll" || result.hasChangedMembers === true) {
    return { ...result, verification: await verifyChanges(result, options, io) };
  }

  await finishUnchecked(cluster, result, options, io);
  return result;
}

/**
 * Ends an `up` that has no check.
 *
 * @throws {ExternalError} if `auth` could not be applied
 * @throws {UsageError} if a client has a problem that only the user can repair
 */
async function finishUnchecked(
  cluster: Cluster,
  result: ChangeResult,
  options: UpOptions,
  io: UpIo,
): Promise<void> {
  const check = checkAfter(result, options);
  const { pending, clients } = result.access ?? {};
  // Only the members of a new cluster are worth the wait.
  const applied = check && pending?.isNew === true ? await applyAfterDeploy(check, pending, io) : undefined;
  if (applied?.hasOpenWatches === true) printWarning(openWatchesWarning(restartNeedsDowntime(cluster)));

  io.onLine(uncheckedWarning(cluster));
  refuseClientProblems(applied?.clientProblems ?? clients?.problems);
  if (pending === undefined || applied?.isPending === false) return;
  throw new ExternalError("the resources exist, but auth was not applied: cannot connect to a quorum", {
    remedy: authReminder(cluster, commandFor("roll")),
  });
}

/**
 * Calls `use` with the context needed to change the cluster. Holds the cluster's lock meanwhile, except in a dry run.
 */
export async function withCluster<T>(
  cluster: Cluster,
  given: UpOptions & ChangeRequest,
  io: Io,
  use: (context: ChangeContext) => Promise<T>,
): Promise<T> {
  const { asks, stepTimeoutMs } = TRAITS[cluster.target];
  const open = openOptions(given, io, stepTimeoutMs);
  const { dryRun = false, allowDowntime = false } = given;
  const options = { ...open, ...given, dryRun, allowDowntime: allowDowntime || !asks };

  io.onLine(headline(cluster));
  const target = await targetOf(cluster);
  return trackChanges((onChange) =>
    target.open(dryRun ? "read" : "change", open, io, (deployment) => {
      const backUp: ChangeContext["backUp"] = async (kind, etcd, clusterState) => {
        const context = { ...io, tools: await target.findTools(io.signal), store: deployment.backups() };
        const { backUpFirst } = await import("../backups/take.js");
        // The backup itself does not compare large databases.
        const sound = votersOf(clusterState.listed).filter((voter) => !isCorrupt(voter, clusterState));
        return etcd.withClient(sound, (client) => backUpFirst(client, kind, context));
      };
      return use({ cluster, deployment, options, io, onChange, backUp });
    }),
  );
}

/**
 * Applies `clients` and `auth` if that is still pending, waits for the cluster to become healthy, and returns the
 * result of the checks. Returns undefined without checking if `result.outputs` is not set, e.g. after a dry run.
 */
export async function verifyChanges(
  result: ChangeResult,
  options: UpOptions,
  io: UpIo,
): Promise<Verification | undefined> {
  const check = checkAfter(result, options);
  if (check === undefined) return undefined;

  const pending = result.access?.pending;
  const { waitMs } = pending === undefined ? check : await applyAfterDeploy(check, pending, io);
  return verifyCluster({ ...check, waitMs }, io);
}

/** Returns how to connect after a change, and how long to wait; undefined if there is nothing to check. */
function checkAfter(result: ChangeResult, options: UpOptions): VerifyClusterOptions | undefined {
  const { outputs: deployed, resources, access } = result;
  if (deployed === undefined) return undefined;

  const isBooting = resources.some(
    ({ type, action }) => type === "aws_volume_attachment" && action !== "delete",
  );
  const limit = timeoutOf(options, isBooting ? TRAITS[deployed.target].stepTimeoutMs : DEFAULT_WAIT_MS);
  const waitMs = timeLimitMs(limit, result.databaseBytes ?? 0);

  const { cluster, stack, user } = options;
  const occasion = isRunByTerraform() ? "deploy" : "change";
  const ofAccess = { appliesAccess: access !== undefined, knownUsers: access?.clients?.found };
  return { cluster, stack, user, deployed, waitMs, occasion, ...ofAccess };
}
