import { EventEmitter, once } from "node:events";
import { prefixRange, settle, timedOut, withDeadline, type MemberClient } from "../../client";
import type { WatchListener } from "../../client/watch";
import { joinAnd } from "../../common/messages";
import {
  checkEach,
  failed,
  passed,
  requestFailure,
  seeLogs,
  skipIfFull,
  skipped,
  type Check,
  type CheckContext,
  type Finding,
} from "../check";

/** A test key that was written successfully, with the client and cluster ID of the member that accepted it. */
interface Written {
  readonly client: MemberClient;
  readonly clusterId: string;
  readonly key: string;
}

/**
 * Checks that writes, watches and reads work on every voting member. Writes one temporary key through each member and
 * waits for its watch event, then reads all of these keys from each member. The reads are linearizable, so that a
 * lagging member does not return old data.
 */
export const writeRead: Check = {
  id: "write-read",
  title: "reads, writes and watches",
  run: async (context) => {
    const written: Written[] = [];
    const failures = await checkEach(context, async ({ client }, status, index) => {
      if (status.isLearner) return skipped("learners do not accept writes");
      const key = `${context.keyPrefix}${index}`;
      const failure = skipIfFull(status) ?? (await writeAndWatch(context, client, key));
      if (failure === undefined) written.push({ client, clusterId: status.clusterId, key });
      return failure ?? [];
    });

    return checkEach(context, ({ client, endpoint }, { clusterId }) => {
      // `same-cluster` reports endpoints of different clusters.
      const expected = written.filter((write) => write.clusterId === clusterId);
      const failure = failures.find((finding) => finding.endpoint === endpoint);
      return failure ?? read(client, context.keyPrefix, expected);
    });
  },
};

/**
 * Tests a member by watching `key`, writing it, and waiting for the watch event.
 *
 * @returns a finding if the write or the watch failed; otherwise `undefined`
 */
async function writeAndWatch(
  { keys, callTimeoutMs }: CheckContext,
  client: MemberClient,
  key: string,
): Promise<Finding | undefined> {
  const replies = new EventEmitter();
  // Without a listener for errors, the end of the stream would be an uncaught exception.
  replies.on("error", () => undefined);
  const created = once(replies, "created");
  const event = once(replies, "event");
  // After a failure, nothing else waits for them.
  void Promise.allSettled([created, event]);

  const inTime = (reply: Promise<unknown>) =>
    settle(withDeadline(reply, callTimeoutMs, () => timedOut(callTimeoutMs)));
  const listener: WatchListener = {
    reply: ({ problem, isCreated }) =>
      problem === undefined ? replies.emit(isCreated ? "created" : "event") : replies.emit("error", problem),
    ended: (problem) => replies.emit("error", problem),
  };

  // `one-leader` checks whether there is a leader.
  const stream = await settle(client.watch(listener, { requiresLeader: false }));
  if (!stream.ok) return requestFailure("watch failed", stream.problem);

  try {
    stream.value.create({ key: Buffer.from(key) });
    const confirmed = await inTime(created);
    const write = await settle(keys.put(client, key));
    if (!write.ok) return requestFailure("write failed", write.problem);

    const seen = confirmed.ok ? await inTime(event) : confirmed;
    // A watch starts at the member's latest revision, which may be compacted before the watch exists:
    // https://github.com/etcd-io/etcd/blob/v3.5.16/server/etcdserver/api/v3rpc/watch.go
    if (seen.ok || seen.problem.kind === "compacted") return undefined;
    return requestFailure("watch failed", seen.problem);
  } finally {
    stream.value.close();
  }
}

async function read(reader: MemberClient, prefix: string, written: readonly Written[]): Promise<Finding> {
  const answer = await settle(reader.call((etcd, options) => etcd.kv.range(prefixRange(prefix), options)));
  if (!answer.ok) return requestFailure("read failed", answer.problem);

  const keys = answer.value.kvs.map(({ key }) => key.toString());
  const missing = written.filter(({ key }) => !keys.includes(key));
  if (missing.length === 0) return passed("read every key that was written");
  return failed(
    `did not return the keys written through ${joinAnd(missing.map(({ client }) => client.endpoint.label))}`,
    `These members do not share one Raft log. Compare their member lists, and check the logs.${seeLogs()}`,
  );
}
