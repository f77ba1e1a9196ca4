import { untilAborted, type Endpoint } from "../client";
import type { ClusterConnection, ClusterExpectation } from "./options";
import type { StatusAnswer } from "../client/member-status";
import type { EndpointStatus } from "./report";
import { withSession } from "./session";

/**
 * Requests the status of all endpoints in parallel, like `etcdctl endpoint status`.
 *
 * @returns one row per endpoint, in the given order, including endpoints that did not respond
 * @throws UsageError if the options are wrong
 */
export async function status(options: ClusterConnection): Promise<EndpointStatus[]> {
  return withSession(options, (session) => {
    const rows = session.members.map(async (member) =>
      statusRow(member.endpoint, await session.askStatus(member), options.expectation),
    );
    return untilAborted(Promise.all(rows), options.signal);
  });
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
          remedy: answer.problem.remedy,
          detail: answer.problem.detail,
        },
    tookMs: answer.tookMs,
  };
}
