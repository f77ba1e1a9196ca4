import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { pause } from "../common/poll";
import type { Progress } from "../common/print";
import type { ClusterConnection, MemberStatus, VerificationReport, VerifyOptions } from "../verification";
import type { Check } from "../verification/check";
import { oneLeader, raftTerm } from "../verification/checks/leader";
import { raftLag } from "../verification/checks/raft-lag";
import { raftRequest } from "../verification/checks/raft-request";
import { sameData } from "../verification/checks/same-data";
import { withSession } from "../verification/session";
import { REQUIRED_CHECKS, verifyOnce } from "../verification/verify";
import { rootRoleRemedy } from "./membership";

const QUORUM_CHECKS = [oneLeader, raftTerm, raftLag, raftRequest];
/** Returns a hint to run the `verify` command, for use in error messages. */
export const seeVerify = (): string => `run ${quotedCommand("verify")}, and follow its advice`;
const POLL_MS = 100;
/** How long to wait silently for healthy members before printing a message. Shorter waits are normal after restarts. */
const REPORT_AFTER_MS = 5000;

export interface WaitOptions extends Progress {
  /** How long to wait for the members each time, e.g. until they are healthy or have elected a leader. */
  readonly timeoutMs: number;
}

export interface HealthOptions {
  readonly timeoutMs: number;
  /**
   * Start of the error message if the members stay unhealthy, for example
   * `the other members are not healthy, so etcd-1 is not changed`.
   */
  readonly problem: string;
  /** Whether the health check ignores a CORRUPT alarm, because the pending change repairs its cause. @default false */
  readonly isRepair?: boolean;
  /** Is called while members are unhealthy. Can throw to stop waiting. */
  readonly onUnhealthy?: () => Promise<void>;
}

/**
 * Waits until the members are healthy, so that the next change does not risk the quorum.
 *
 * @param check runs the health checks; simulation tests replace it
 * @returns the members' statuses
 * @throws {ExternalError} on timeout, or immediately on a permanent failure such as denied access
 */
export async function untilHealthy(
  connection: ClusterConnection,
  { signal, onLine, timeoutMs, problem, isRepair = false, onUnhealthy }: HealthOptions & Progress,
  check = runChecks,
): Promise<MemberStatus[]> {
  const began = performance.now();
  let isReported = false;
  const options = { ...connection, signal, evenIfLarge: false, onNotice: onLine };
  const failuresIn = ({ checks }: VerificationReport) =>
    checks
      .flatMap(({ id, results }) => results.map((result) => ({ id, ...result })))
      // A full database does not endanger the quorum, and the way out needs changes.
      .filter(({ outcome, kind }) => outcome === "failed" && kind !== "no-space")
      .filter(({ kind }) => !(isRepair && kind === "corrupt"));

  for (;;) {
    const report = await check(QUORUM_CHECKS, options);
    let failures = failuresIn(report);
    // Hashes block writes, so they are not part of the polling.
    if (failures.length === 0) failures = failuresIn(await check([sameData], options));
    if (failures.length === 0) return report.endpoints.flatMap(({ status }) => status ?? []);

    await onUnhealthy?.();
    const reasons = joinAnd(failures.map(({ endpoint = "", reason }) => `${endpoint} ${reason}`.trim()));
    const waitedMs = performance.now() - began;
    // Waiting does not help, for example, if the user has no access.
    if (waitedMs > timeoutMs || failures.some(({ permanent }) => permanent)) {
      const remedies = failures.flatMap(({ id, kind, permanent, remedy }) => {
        // The right repair for corrupt data depends on all members, and only some of them are checked here.
        if (kind === "different-data" || kind === "corrupt") return seeVerify();
        return id === "authentication" && permanent ? rootRoleRemedy() : (remedy ?? []);
      });
      throw new ExternalError(`${problem}: ${reasons}`, {
        remedy: [...new Set(remedies)].join("\n") || "run the same command again when the cause is fixed",
      });
    }
    if (!isReported && waitedMs > REPORT_AFTER_MS) {
      onLine(`waiting until the members are healthy: ${reasons}`);
      isReported = true;
    }
    await pause(POLL_MS, signal);
    signal.throwIfAborted();
  }
}

const runChecks = (checks: readonly Check[], options: VerifyOptions): Promise<VerificationReport> =>
  withSession(options, (session) => verifyOnce(session, [...REQUIRED_CHECKS, ...checks], options));
