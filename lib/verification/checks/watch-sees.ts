import { EventEmitter, once } from "node:events";
import { settle, timedOut, withDeadline, type MemberClient } from "../../client";
import {
  checkEach,
  leaseForWrites,
  passed,
  requestFailure,
  skipped,
  type Check,
  type CheckContext,
  type CheckedMember,
  type Finding,
} from "../check";
import type { MemberStatus } from "../probes/member-status";
import { putKey } from "../temporary-keys";

/**
 * A retry is only necessary if a compaction happens in the millisecond between the request and the start of the watch.
 */
const ATTEMPTS = 3;

export const watchSees: Check = {
  id: "watch-sees",
  title: "watches",
  run: (context) => checkEach(context, (member, status, index) => watch(context, member, status, index)),
};

/** The same member writes the key, so that a failure of another member does not affect the result. */
async function watch(
  context: CheckContext,
  { client, endpoint }: CheckedMember,
  status: MemberStatus,
  index: number,
): Promise<Finding> {
  if (status.isLearner) return skipped("learners do not support watches");
  const lease = await leaseForWrites(context, status, "watch failed");
  if ("outcome" in lease) return lease;
  const key = `${context.keyPrefix}watch/${index}`;
  const write = (): Promise<void> => putKey(client, key, endpoint.label, lease.id);
  for (let attempt = 1; ; attempt += 1) {
    const answer = await settle(seeChange(client, key, write, context.budgetMs()));
    if (answer.ok) return passed("received the event");
    // A watch starts at the member's latest revision, which may be compacted before the watch exists:
    // https://github.com/etcd-io/etcd/blob/v3.5.16/server/etcdserver/api/v3rpc/watch.go
    if (answer.problem.kind !== "compacted" || attempt === ATTEMPTS)
      return requestFailure("watch failed", answer.problem);
  }
}

/**
 * Watches a key, changes it when the member has confirmed the watch, and waits for the event.
 *
 * @throws EndpointProblem
 */
async function seeChange(
  member: MemberClient,
  key: string,
  change: () => Promise<void>,
  timeoutMs: number,
): Promise<void> {
  const replies = new EventEmitter();
  // Without a listener for errors, the end of the stream would be an uncaught exception.
  replies.on("error", () => undefined);
  const next = (name: "created" | "event"): Promise<unknown> => once(replies, name);
  const inTime = (reply: Promise<unknown>): Promise<unknown> =>
    withDeadline(reply, timeoutMs, () => timedOut(timeoutMs));
  const stream = await member.watch(
    {
      reply: ({ problem, isCreated }) =>
        problem === undefined
          ? replies.emit(isCreated ? "created" : "event")
          : replies.emit("error", problem),
      ended: (problem) => replies.emit("error", problem),
    },
    // `one-leader` checks whether there is a leader.
    { requiresLeader: false },
  );
  try {
    const created = next("created");
    stream.create({ key: Buffer.from(key), watchId: 1 });
    await inTime(created);
    const event = next("event");
    event.catch(() => undefined);
    await change();
    await inTime(event);
  } finally {
    stream.close();
  }
}
