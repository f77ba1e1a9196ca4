/** The commands `up` and `roll`. */
import { findTools } from "../binaries/tools";
import { wantedReleaseIn } from "../changes/releases";
import { votersOf } from "../changes/situation";
import { failureTolerance, type Cluster } from "../cluster/cluster";
import { DEFAULT_RELEASE } from "../cluster/etcd-release";
import { TRAITS, type Traits } from "../cluster/traits";
import { UsageError } from "../common/errors";
import { counted } from "../common/messages";
import { ensureCertificates } from "../project/certificates";
import { commandFor, loadCluster } from "../project/definition-file";
import type { Io } from "../project/io";
import { selectMembers } from "../project/options";
import { STACK_TRAITS, stackOf, targetOf } from "../targets";
import type { ChangeableCluster, Openable, OpenOptions } from "../targets/target";
import { openOptions, timeoutOf, type ClusterOptions } from "./options";
import { change, isEmpty, type ChangeContext, type ChangeRequest, type ChangeResult } from "./sequence";
import { verifyDeploy, type Verification, type VerifyProgress } from "./verify";

export interface UpOptions extends ClusterOptions {
  /** Restart members even if there is only one, or no quorum. @default false */
  readonly allowDowntime?: boolean | undefined;
  /** Only report what would change. This leaves nothing behind. @default false */
  readonly dryRun?: boolean | undefined;
}

export interface RollOptions extends UpOptions {
  /** Members to restart even if they are up to date. @default - none */
  readonly members?: readonly string[] | "all" | undefined;
  /** `[NAME=]FOLDER` of a synthesized stack with an `EtcdCluster`. @default - the cluster in the definition */
  readonly stack?: string | undefined;
}

export interface UpResult extends ChangeResult {
  /** The check at the end. An unhealthy cluster is not an error, so see `isHealthy`. Undefined without `outputs`. */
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
 * @throws {ExternalError} if the cluster is locked or cannot be deployed
 */
export async function up(options: UpOptions, io: UpIo): Promise<UpResult> {
  const cluster = await loadCluster(options, "local");
  return deploy(await targetOf(cluster), cluster, {}, options, io);
}

/**
 * Like {@link up}, but restarts members, and changes no infrastructure.
 *
 * @throws {UsageError} if a member does not exist, or other changes have to be deployed first
 */
export async function roll({ members = [], stack, ...options }: RollOptions, io: UpIo): Promise<UpResult> {
  const request = { restart: members, membersOnly: true };
  if (stack !== undefined) {
    if ((options.cluster ?? options.target) !== undefined)
      throw new UsageError("--stack cannot be combined with --cluster or --target");
    return deploy(await stackOf(stack), undefined, request, options, io);
  }
  const cluster = await loadCluster(options, "local");
  if (selectMembers(cluster, members).length === 0 && !TRAITS[cluster.target].rollFinishesDeploy)
    throw new UsageError("name the members to restart, or use --all");
  return deploy(await targetOf(cluster), cluster, request, options, io);
}

function headline({ name, target, members: { length } }: Cluster): string {
  const size = `${counted(length, "member")}, tolerates ${counted(failureTolerance(length), "failure")}`;
  return `cluster ${name} ${TRAITS[target].location}: ${size}`;
}

async function deploy(
  target: Openable<ChangeableCluster>,
  cluster: Cluster | undefined,
  request: ChangeRequest,
  options: UpOptions,
  io: UpIo,
): Promise<UpResult> {
  const { dryRun = false } = options;
  const traits = cluster === undefined ? STACK_TRAITS : TRAITS[cluster.target];
  const open = openOptions(options, io, traits.stepTimeoutMs);
  if (cluster !== undefined) io.onLine(headline(cluster));
  const result = await target.open(dryRun ? "read" : "change", open, (deployment) =>
    change(deployment, { ...request, dryRun }, changeContext(deployment, cluster, traits, open)),
  );
  return { ...result, verification: await verifyChanges(result, options, io) };
}

/** @param cluster undefined for a stack, whose app issues the certificates */
export function changeContext(
  deployment: ChangeableCluster,
  cluster: Cluster | undefined,
  traits: Traits,
  options: OpenOptions,
): ChangeContext {
  const { signal } = options;
  return {
    ...options,
    traits,
    command: (words) => commandFor(words, options),
    ensureCertificates: async (dryRun) =>
      cluster ? ensureCertificates(cluster, { ...options, dryRun }, options) : [],
    backUp: async (kind, etcd, situation) => {
      const tools = await (cluster === undefined
        ? findTools({ release: wantedReleaseIn(situation) ?? DEFAULT_RELEASE }, signal)
        : (await targetOf(cluster)).findTools(signal));
      const { backUpFirst } = await import("../backups/take.js");
      return etcd.withClient(votersOf(situation.listed), (client) =>
        backUpFirst(client, kind, { ...options, tools, store: deployment.backups() }),
      );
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
  const timeoutMs = timeoutOf(options, isBooting ? TRAITS[target].stepTimeoutMs : VERIFY_TIMEOUT_MS);
  return verifyDeploy({ ...options, target, deployed, timeoutMs, isUnchanged: isEmpty(result) }, io);
}
