/** Checks a cluster, for `verify` and at the end of a deploy. */
import { isDeepStrictEqual } from "node:util";
import { ClusterClient, isOutOfReach, settle } from "../client";
import { listMembers } from "../client/member-status";
import type { ClusterOutputs } from "../cluster/outputs";
import { labelOf } from "../cluster/traits";
import { commandFor } from "../common/advice";
import { ExternalError } from "../common/errors";
import { printNotice, type Progress } from "../common/print";
import { clientOptions, isAfterDeploy, withEndpoints, type ConnectionOptions } from "../connection/connect";
import { MissingCredentials } from "../project/credentials";
import { definitionOf } from "../project/definition-file";
import { authReminder } from "../project/deploy-warnings";
import { deployedOn } from "../targets";
import {
  verify,
  waitUntilHealthy,
  type ClusterConnection,
  type ExpectedMember,
  type ProgressEvent,
  type VerificationReport,
  type VerifyOptions,
} from "../verification";
import { backupsToVerify, machinesToVerify } from "./target-reports";

export interface Verification {
  /** Whether the checks found the cluster healthy. If not, the CLI exits with an error. */
  readonly isHealthy: boolean;
  readonly report: VerificationReport;
  /** The error to show if a deploy to AWS has succeeded, but this machine cannot reach any member to verify it. */
  readonly notVerified?: ExternalError | undefined;
  /** The cluster's deploy outputs. Undefined if the user gave endpoints instead of selecting a deployed cluster. */
  readonly outputs?: ClusterOutputs | undefined;
  /** Members that were not checked, because they are still joining. */
  readonly joining: readonly ExpectedMember[];
  /** Names of the members whose EC2 instances `roll` must replace to apply a changed definition. */
  readonly outdated: readonly string[];
  /**
   * Earliest expiry date of the certificates in use. Only set after a deploy, and if a member's server certificate
   * could be read.
   */
  readonly earliestExpiry?: Date | undefined;
  /** An `aws ec2 get-console-output` command for each unreachable member, to find out why it did not start. */
  readonly consoleCommands: readonly string[];
}

/** A progress display that shows the members' state while a command waits for the cluster to become healthy. */
export interface WaitDisplay {
  readonly onProgress: (event: ProgressEvent) => void;
  readonly end: () => void;
}

export interface VerifyProgress extends Progress {
  /** Shows progress while waiting for the cluster to become healthy. @default - no progress is shown */
  readonly showWait?: ((connection: ClusterConnection, timeoutMs: number) => WaitDisplay) | undefined;
}

export interface VerifyClusterOptions
  extends ConnectionOptions, Pick<VerifyOptions, "checks" | "skip" | "strict"> {
  /**
   * How long to retry until the cluster is healthy. `"default"` means 1 minute, or 10 minutes for a cluster in a
   * private network.
   * @default - the checks run once
   */
  readonly waitMs?: number | "default" | undefined;
}

/** Default time to wait for a healthy cluster when no EC2 instance has to boot first. */
export const DEFAULT_WAIT_MS = 60_000;
/**
 * Default time to wait for a healthy cluster on AWS, where a new instance boots, waits for its volume and downloads
 * etcd.
 */
const DEFAULT_WAIT_IN_PRIVATE_NETWORK_MS = 600_000;
/**
 * How long to wait for a first response before the cluster counts as unreachable. This allows for EC2 instances that
 * are still booting, which takes under a minute with Amazon Linux 2023.
 */
const UNREACHABLE_AFTER_MS = 90_000;

/**
 * Connects to the cluster and runs the checks. With `waitMs`, retries until the cluster is healthy or the time is up.
 *
 * @throws {ExternalError} if the operator's certificate or key is missing
 */
export function verifyCluster(options: VerifyClusterOptions, io: VerifyProgress): Promise<Verification> {
  return withConnection(options, io, async (connection, outputs) => {
    const checked = await runChecks(connection, outputs, options, io);
    const report = await withPkiCertificates(checked, outputs, options);

    const isUnreachable = report.verdict === "unreachable";
    const aws = isUnreachable && isAfterDeploy(options) ? outputs?.aws : undefined;
    const fix = aws?.sessionManager === true ? "fix Session Manager" : "set aws.sessionManager: true";
    const accessAdvice = `${fix} (see docs/aws.md#your-machine), or use a machine with a route to the members`;
    return {
      isHealthy: report.verdict === "healthy",
      report,
      notVerified: aws && (await notVerifiedError("no member is reachable", accessAdvice, options)),
      outputs,
      joining: connection.expectation?.joining ?? [],
      outdated: outdatedMembers(outputs),
      earliestExpiry: isAfterDeploy(options) ? earliestExpiry(report) : undefined,
      consoleCommands: outputs === undefined ? [] : await consoleCommands(outputs, report),
    };
  });
}

/**
 * Calls `use` with a connection whose expectations suit the occasion.
 *
 * @throws {ExternalError} if the operator's certificate or key is missing
 */
export async function withConnection<T>(
  options: ConnectionOptions,
  { signal }: Progress,
  use: (connection: ClusterConnection, outputs: ClusterOutputs | undefined) => Promise<T>,
): Promise<T> {
  try {
    return await withEndpoints(options, signal, async (all, outputs) => {
      const given = withTolerances(all, options);
      return use(options.occasion === "deploy" ? await withoutJoiningMembers(given) : given, outputs);
    });
  } catch (error) {
    if (!isAfterDeploy(options) || !(error instanceof MissingCredentials)) throw error;
    throw await notVerifiedError(error.message, "copy each missing file from a machine that has it", options);
  }
}

function outdatedMembers(outputs: ClusterOutputs | undefined): string[] {
  return (outputs?.members ?? [])
    .filter(({ aws }) => !isDeepStrictEqual(aws?.settings, aws?.definedSettings))
    .map(({ name }) => name);
}

function earliestExpiry({ certificates = [] }: VerificationReport): Date | undefined {
  if (!certificates.some(({ purpose }) => purpose === "server")) return undefined;
  return new Date(Math.min(...certificates.map(({ expiresAt }) => +expiresAt)));
}

function withTolerances(connection: ClusterConnection, options: ConnectionOptions): ClusterConnection {
  const { occasion, appliesAccess = false, knownUsers } = options;
  if (connection.expectation === undefined) return connection;
  const clients = connection.expectation.clients && {
    ...connection.expectation.clients,
    knownUsers,
    toleratesDifferences: occasion !== undefined && !appliesAccess,
    toleratesUndeclared: occasion !== undefined,
  };
  // The command may be a repair, so problems of the disks must not fail it.
  const tolerances = { isRollPending: occasion === "deploy", toleratesDiskProblems: occasion !== undefined };
  return { ...connection, expectation: { ...connection.expectation, ...tolerances, clients } };
}

async function notVerifiedError(reason: string, accessAdvice: string, options: ConnectionOptions) {
  const deployed = await (await import("../connection/deployed.js")).deployedOutputs(options);
  const { auth, clients, postDeployCheck = true } = (await definitionOf(deployed, options)) ?? {};

  const remedy = [
    "the resources exist, and only the check is missing",
    `${accessAdvice}; then run the same command again`,
  ];
  // A machine that cannot verify the cluster cannot have applied `auth` either.
  if (auth !== undefined || clients !== undefined) {
    remedy.push(authReminder({ auth, clients }, commandFor("roll")));
  }
  if (postDeployCheck) remedy.push("to deploy without the check, set postDeployCheck: false");

  return new ExternalError(`cluster ${labelOf(deployed)} is not verified: ${reason}`, {
    remedy: remedy.join("\n"),
  });
}

/**
 * Adds the expiry dates of the CA and client certificates in `pki/` to a verification report. Adds nothing if the
 * verification is part of a deploy.
 */
async function withPkiCertificates(
  report: VerificationReport,
  outputs: ClusterOutputs | undefined,
  options: ConnectionOptions,
): Promise<VerificationReport> {
  if (outputs === undefined || isAfterDeploy(options)) return report;
  const cluster = await definitionOf(outputs, options);
  if (cluster?.tls?.pkiFolder === undefined) return report;

  // The report already has the certificates that the members actually serve.
  const { listExpiries } = await import("../pki/inventory.js");
  return { ...report, certificates: [...(report.certificates ?? []), ...listExpiries(cluster)] };
}

/**
 * Returns `connection` with the members that are not voters yet excluded from the health checks. Applies only on AWS.
 */
async function withoutJoiningMembers(connection: ClusterConnection): Promise<ClusterConnection> {
  const { expectation, signal } = connection;
  // On AWS, Terraform creates new members, but does not promote them.
  if (expectation === undefined || connection.privateNetwork !== true) return connection;

  const answer = await ClusterClient.with(clientOptions(connection), (client) =>
    settle(client.hedged(listMembers, { signal })),
  );
  const voters = answer.ok ? answer.value.value.filter(({ isLearner }) => !isLearner) : [];
  const members = expectation.members.filter(({ name, peerUrls }) =>
    voters.some((voter) => voter.name === name || voter.peerUrls.some((url) => peerUrls.includes(url))),
  );
  // If no member responds, as at the first deploy, none is skipped.
  if (members.length === 0) return connection;

  const joining = expectation.members.filter((member) => !members.includes(member));
  return { ...connection, expectation: { ...expectation, members, joining } };
}

async function consoleCommands(
  outputs: ClusterOutputs,
  { endpoints }: VerificationReport,
): Promise<string[]> {
  const { consoleCommand } = await deployedOn(outputs.target);
  return endpoints
    .filter(({ problem }) => problem?.kind === "refused" || isOutOfReach(problem?.kind))
    .flatMap(({ member = "" }) => consoleCommand?.(outputs, member) ?? []);
}

/** Runs the checks, and with `waitMs` repeats them until the cluster is healthy. */
export async function runChecks(
  connection: ClusterConnection,
  outputs: ClusterOutputs | undefined,
  options: VerifyClusterOptions,
  { signal, showWait }: VerifyProgress,
): Promise<VerificationReport> {
  const { checks, skip, strict, waitMs } = options;
  const backups = outputs && backupsToVerify(options, outputs, signal);
  const machines = outputs && machinesToVerify(options, outputs, signal);
  const all = { ...connection, checks, skip, strict, backups, machines };
  if (waitMs === undefined) return verify({ ...all, onNotice: printNotice });

  const defaultMs = connection.privateNetwork === true ? DEFAULT_WAIT_IN_PRIVATE_NETWORK_MS : DEFAULT_WAIT_MS;
  const timeoutMs = waitMs === "default" ? defaultMs : waitMs;
  const display = showWait?.(connection, timeoutMs);
  try {
    return await waitUntilHealthy({
      ...all,
      timeoutMs,
      // Until an EC2 instance responds, a booting machine and a firewall look the same.
      // Session Manager does not depend on the network of this machine.
      unreachableAfterMs: connection.connectTo === undefined ? UNREACHABLE_AFTER_MS : undefined,
      onProgress: display?.onProgress,
      onNotice: (line) => {
        // The wait is over, and its display would overwrite the line.
        display?.end();
        printNotice(line);
      },
    });
  } finally {
    display?.end();
  }
}
