import { pause, untilAborted, type Endpoint } from "../client";
import { withLogsCommand } from "./check";
import type { ClusterConnection, ClusterExpectation } from "./options";
import type { StatusAnswer } from "./probes/member-status";
import type { EndpointStatus } from "./report";
import { withSession, type Session } from "./session";

/**
 * Requests the status of all endpoints in parallel, like `etcdctl endpoint status`.
 *
 * @returns one row per endpoint, in the given order, including endpoints that did not respond
 * @throws UsageError if the options are wrong
 */
export async function status(options: ClusterConnection): Promise<EndpointStatus[]> {
  return withSession(options, (session) => askRound(session, options));
}

export type WatchStatusOptions = ClusterConnection & {
  /**
   * Pause between two rounds, in milliseconds.
   * @default 2000
   */
  readonly intervalMs?: number | undefined;
  /** Called with the rows of every round. */
  readonly onRound: (rows: readonly EndpointStatus[]) => void;
};

/**
 * Polls the status of all endpoints, over connections that stay open.
 *
 * @returns never: rejects with the signal's reason
 * @throws UsageError if the options are wrong
 */
export async function watchStatus(options: WatchStatusOptions): Promise<never> {
  const { intervalMs = 2000, onRound, signal } = options;
  return withSession(options, async (session) => {
    for (;;) {
      onRound(await askRound(session, options));
      await pause(intervalMs, signal);
      signal?.throwIfAborted();
    }
  });
}

function askRound(session: Session, { expectation, signal }: ClusterConnection): Promise<EndpointStatus[]> {
  const rows = session.members.map(async (member) =>
    statusRow(member.endpoint, await session.askStatus(member), expectation),
  );
  return untilAborted(Promise.all(rows), signal);
}

/** The row of one endpoint. */
export function statusRow(
  endpoint: Endpoint,
  answer: StatusAnswer,
  expectation: ClusterExpectation | undefined,
): EndpointStatus {
  const { url, label } = endpoint;
  return {
    endpoint: url,
    member: expectation === undefined ? undefined : label,
    status: answer.ok ? answer.value : undefined,
    problem: answer.ok
      ? undefined
      : {
          kind: answer.problem.kind,
          message: answer.problem.message,
          remedy: withLogsCommand(answer.problem.remedy, expectation?.command),
          detail: answer.problem.detail,
        },
    tookMs: answer.tookMs,
  };
}
