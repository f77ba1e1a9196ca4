import { isAboutUser, isOutOfReach, untilAborted, type Endpoint } from "../client";
import type { StatusAnswer } from "../client/member-status";
import { pause } from "../common/poll";
import type { VerificationReport } from "./report";
import { withSession, type Session } from "./session";
import { selectChecks, verifyOnce, type VerifyOptions } from "./verify";

/** A change in the state of a member during `waitUntilHealthy`. */
export interface ProgressEvent {
  /** Name of the member, or its endpoint if it has none. */
  readonly member: string;
  readonly endpoint: string;
  /** The member's state as display text: `"healthy"`, or a problem such as `"connection refused"`. */
  readonly state: string;
  readonly healthy: boolean;
  readonly elapsedMs: number;
}

export type WaitOptions = VerifyOptions & {
  /**
   * How long to wait, in milliseconds. After the timeout, a last verification runs and reports what is wrong.
   * @default 60000
   */
  readonly timeoutMs?: number | undefined;
  /**
   * With `privateNetwork`, gives up after this many milliseconds if no endpoint has been reached. This avoids waiting
   * for the full `timeoutMs` on a machine without access to that network.
   * @default - as long as `timeoutMs`
   */
  readonly unreachableAfterMs?: number | undefined;
  /** Called when the state of a member changes. @default - nothing is reported */
  readonly onProgress?: ((event: ProgressEvent) => void) | undefined;
};

/** Delay between status requests. It is short, because the user is waiting, and a status request is cheap. */
const pollIntervalMs = 200;
/** Delay before a failed verification is repeated. It doubles each time. */
const firstRetryMs = 1000;
/** Longest delay between verifications, so that the wait ends soon after the cluster is healthy. */
const longestRetryMs = 15_000;

/**
 * Waits until the cluster is healthy. Polls the members until each has a leader, then runs the health checks. Repeats
 * this until the checks pass, the timeout expires, or a failure occurs that waiting cannot fix. The expensive data
 * consistency check runs only in the last attempt, or again if a member refuses a connection in that attempt.
 *
 * @returns the last report, healthy or not
 * @throws UsageError if the options are wrong
 */
export async function waitUntilHealthy(options: WaitOptions): Promise<VerificationReport> {
  const checks = selectChecks(options);
  return withSession(options, async (session) => {
    const deadlines = deadlinesOf(options);
    const { until } = deadlines;
    const report = progressReporter(options.onProgress);

    for (let retryMs = firstRetryMs; ; retryMs = Math.min(2 * retryMs, longestRetryMs)) {
      await pollUntil(session, report, deadlines, options);

      const attempt = { isLast: false };
      const verified = await verifyOnce(session, checks, options, (cheap) => {
        const deadline = cheap.verdict === "unreachable" ? deadlines.unreachableUntil : until;
        attempt.isLast = cheap.verdict === "healthy" || performance.now() >= deadline || isPermanent(cheap);
        return attempt.isLast;
      });
      // A refusal is only found at the very end, and the member may be restarting.
      const mayRecover = hasRefusal(verified) && !isPermanent(verified) && performance.now() < until;
      if (attempt.isLast && !mayRecover) return verified;

      await pause(Math.max(0, Math.min(retryMs, until - performance.now())), options.signal);
    }
  });
}

interface Deadlines {
  readonly until: number;
  /** The `performance.now()` time at which to give up if no endpoint has been reached by then. */
  unreachableUntil: number;
}

function deadlinesOf(options: WaitOptions): Deadlines {
  const now = performance.now();
  const timeoutMs = options.timeoutMs ?? 60_000;
  const until = now + timeoutMs;
  if (options.privateNetwork !== true) return { until, unreachableUntil: until };

  return { until, unreachableUntil: now + Math.min(timeoutMs, options.unreachableAfterMs ?? timeoutMs) };
}

/** Polls the members' status until each reports a leader or an authentication error, or the deadline passes. */
async function pollUntil(
  session: Session,
  report: Reporter,
  deadlines: Deadlines,
  options: WaitOptions,
): Promise<void> {
  for (;;) {
    const round = session.members.map(async (member) => {
      const answer = await session.askStatus(member);
      return {
        // Waiting does not help against a wrong user, which `authentication` reports.
        healthy: report(member.endpoint, answer) || (!answer.ok && isAboutUser(answer.problem.kind)),
        reached: answer.ok || !isOutOfReach(answer.problem.kind),
      };
    });
    const answers = await untilAborted(Promise.all(round), options.signal);
    // Once an endpoint has been reached, only the overall deadline applies.
    if (answers.some(({ reached }) => reached)) deadlines.unreachableUntil = deadlines.until;

    const left = deadlines.unreachableUntil - performance.now();
    if (answers.every(({ healthy }) => healthy) || left <= 0) return;
    await pause(Math.min(pollIntervalMs, left), options.signal);
  }
}

const isPermanent = (report: VerificationReport): boolean =>
  report.checks.some(({ results }) =>
    results.some(({ outcome, permanent }) => outcome === "failed" && permanent),
  );

const hasRefusal = (report: VerificationReport): boolean =>
  report.checks.some(({ results }) =>
    results.some(({ outcome, kind }) => outcome === "failed" && kind === "refused"),
  );

/** Takes a member's status response, emits a progress event if its state changed, and returns whether it is healthy. */
type Reporter = (endpoint: Endpoint, answer: StatusAnswer) => boolean;

function progressReporter(onProgress: WaitOptions["onProgress"]): Reporter {
  const began = performance.now();
  const last = new Map<string, string>();

  return (endpoint, answer) => {
    const state = stateOf(answer);
    const healthy = state === "healthy";
    if (last.get(endpoint.url) !== state) {
      last.set(endpoint.url, state);
      const { url, label: member } = endpoint;
      onProgress?.({ member, endpoint: url, state, healthy, elapsedMs: performance.now() - began });
    }
    return healthy;
  };
}

function stateOf(answer: StatusAnswer): string {
  if (!answer.ok) return answer.problem.message;
  return answer.value.leaderId === undefined ? "no leader" : "healthy";
}
