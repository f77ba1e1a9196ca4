/** The commands `up` and `roll`. */
import { votersOf } from "../changes/situation";
import { failureTolerance, type Cluster } from "../cluster/cluster";
import { TRAITS, type Traits } from "../cluster/traits";
import { commandFor, quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { counted } from "../common/messages";
import { withMembers } from "../connection/connect";
import { ensureCertificates } from "../project/certificates";
import { loadCluster } from "../project/definition-file";
import { authReminder, uncheckedWarning } from "../project/deploy-warnings";
import type { Io } from "../project/io";
import { selectMembers } from "../project/options";
import { targetOf } from "../targets";
import type { Deployment, OpenOptions } from "../targets/target";
import { TRIGGER_VARIABLE } from "../terraform/deploy-variables";
import { applyAuth, planAuth } from "./authentication";
import { openOptions, timeoutOf, type ClusterOptions } from "./options";
import {
  change,
  type AuthChange,
  type ChangeContext,
  type ChangeRequest,
  type ChangeResult,
} from "./sequence";
import { verifyCluster, type Verification, type VerifyProgress } from "./verify";

export interface UpOptions extends ClusterOptions {
  /** Restart members even if there are fewer than three, no quorum, or a dead machine. @default false */
  readonly allowDowntime?: boolean | undefined;
  /** Only report what would change. This leaves nothing behind. @default false */
  readonly dryRun?: boolean | undefined;
}

export interface RollOptions extends UpOptions {
  /** Members to restart even if they are up to date. @default - none */
  readonly members?: readonly string[] | "all" | undefined;
}

export interface UpResult extends ChangeResult {
  /** The check at the end, if it has run. An unhealthy or unreachable cluster is not an error, so see `isHealthy`. */
  readonly verification?: Verification | undefined;
}

export type UpIo = Io & VerifyProgress;

/** For the check at the end, if no instance has to boot. */
const VERIFY_TIMEOUT_MS = 60_000;

/**
 * Deploys the cluster, and verifies it. A second run changes nothing.
 *
 * @throws {DefinitionError} with all errors in the definition
 * @throws {UsageError} if the change would harm the cluster, or the user does not agree
 * @throws {ExternalError} if the cluster is locked or cannot be deployed, or the operator's key is missing
 */
export async function up(options: UpOptions, io: UpIo): Promise<UpResult> {
  if (options.stack !== undefined)
    throw new UsageError("`up` does not deploy your own stack", {
      remedy: `run ${quotedCommand("up")}`,
    });
  return deploy(await loadCluster(options, "local"), {}, options, io);
}

/**
 * Like {@link up}, but restarts members, and changes no infrastructure.
 *
 * @throws {UsageError} if a member does not exist, or other changes have to be deployed first
 */
export async function roll({ members = [], ...options }: RollOptions, io: UpIo): Promise<UpResult> {
  const cluster = await loadCluster(options, "local");
  const finishesDeploy = TRAITS[cluster.target].rollFinishesDeploy || cluster.auth !== undefined;
  if (selectMembers(cluster, members).length === 0 && !finishesDeploy)
    throw new UsageError("name the members to restart, or use --all");
  return deploy(cluster, { restart: members, membersOnly: true }, options, io);
}

function headline({ name, target, members: { length } }: Cluster): string {
  const size = `${counted(length, "member")}, tolerates ${counted(failureTolerance(length), "failure")}`;
  return `cluster ${name} ${TRAITS[target].location}: ${size}`;
}

async function deploy(
  cluster: Cluster,
  request: ChangeRequest,
  options: UpOptions,
  io: UpIo,
): Promise<UpResult> {
  const { dryRun = false } = options;
  const traits = TRAITS[cluster.target];
  const open = openOptions(options, io, traits.stepTimeoutMs);
  io.onLine(headline(cluster));
  const target = await targetOf(cluster);
  const result = await target.open(dryRun ? "read" : "change", open, (deployment) =>
    change(deployment, { ...request, dryRun }, changeContext(deployment, cluster, traits, open)),
  );
  // Only the check waits for the last member of a roll, and compares the data of members that have started together.
  if (cluster.postDeployCheck || dryRun || request.membersOnly === true || result.hasChangedMembers === true)
    return { ...result, verification: await verifyChanges(result, options, io) };
  io.onLine(uncheckedWarning(cluster.name));
  if (cluster.auth === undefined || result.isAuthPending !== true) return result;
  throw new ExternalError("the resources exist, but auth was not applied: cannot connect to a quorum", {
    remedy: authReminder(cluster.auth, commandFor("roll", { target: cluster.target })),
  });
}

export function changeContext(
  deployment: Deployment,
  cluster: Cluster,
  traits: Traits,
  options: OpenOptions,
): ChangeContext {
  const { signal } = options;
  return {
    ...options,
    traits,
    command: commandFor,
    ensureCertificates: (dryRun) => ensureCertificates(cluster, { ...options, dryRun }, options),
    auth: authChange(cluster, options),
    backUp: async (kind, etcd, situation) => {
      const tools = await (await targetOf(cluster)).findTools(signal);
      const { backUpFirst } = await import("../backups/take.js");
      return etcd.withClient(votersOf(situation.listed), (client) =>
        backUpFirst(client, kind, { ...options, tools, store: deployment.backups() }),
      );
    },
  };
}

/** `cdktf deploy` runs `up` for local clusters. */
const isRunByTerraform = (): boolean => process.env[TRIGGER_VARIABLE] !== undefined;

function authChange(cluster: Cluster, options: OpenOptions): AuthChange | undefined {
  if (cluster.auth === undefined) return undefined;
  const apply: AuthChange["apply"] = (client) => applyAuth(client, cluster, options);
  return {
    isWanted: cluster.auth,
    onlyIfNew: isRunByTerraform(),
    plan: (client) => planAuth(client, cluster, options),
    apply,
    async applyAfterBoot(deployed) {
      const connection = { cluster: options.cluster, target: cluster.target, deployed, afterDeploy: true };
      const wait = { ...connection, checks: ["one-leader"], waitMs: options.timeoutMs };
      const { report } = await verifyCluster(wait, options);
      const hasLeader = report.endpoints.some(({ status }) => status?.isLeader);
      if (hasLeader) await withMembers(connection, options.signal, apply);
      return hasLeader;
    },
  };
}

/** The check at the end of a change. */
export async function verifyChanges(
  result: ChangeResult,
  options: UpOptions,
  io: UpIo,
): Promise<Verification | undefined> {
  const { outputs: deployed, resources = [] } = result;
  if (deployed === undefined) return undefined;
  const { target } = deployed;
  const isBooting = resources.some(
    ({ type, action }) => type === "aws_volume_attachment" && action !== "delete",
  );
  const waitMs = timeoutOf(options, isBooting ? TRAITS[target].stepTimeoutMs : VERIFY_TIMEOUT_MS);
  const { cluster, stack, user } = options;
  const connection = { cluster, stack, target, user, deployed, afterDeploy: true };
  return verifyCluster({ ...connection, postDeploy: isRunByTerraform(), waitMs }, io);
}
