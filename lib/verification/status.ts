import { untilAborted, type Endpoint, type EndpointProblem } from "../client";
import type { StatusAnswer } from "../client/member-status";
import type { ClusterConnection, ClusterExpectation } from "./options";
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

/** Converts the response of an endpoint to its row in the status table. */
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
    problem: answer.ok ? undefined : plainProblem(answer.problem),
    tookMs: answer.tookMs,
  };
}

function plainProblem({ kind, message, remedy, detail }: EndpointProblem): EndpointStatus["problem"] {
  return { kind, message, remedy, detail };
}
