import { prefixRange, settle, type MemberClient } from "../../client";
import { joinAnd } from "../../common/messages";
import {
  checkAll,
  failed,
  leaseForWrites,
  noResponse,
  passed,
  requestFailure,
  skipped,
  type Check,
  type CheckContext,
  type CheckedMember,
  type Finding,
} from "../check";
import { putKey } from "../temporary-keys";

const remedy = "These members do not share one Raft log. Compare their member lists, and check the logs.";

/** The result of one member's write. */
interface Attempt {
  readonly member: CheckedMember;
  readonly key: string;
  /** Why the write failed; `undefined` if it did not. */
  readonly failure: Finding | undefined;
}

/**
 * Each member writes a key, then each member reads all of them. The reads are linearizable, so that a member that lags
 * behind does not return old data.
 */
export const writeRead: Check = {
  id: "write-read",
  title: "reads and writes",
  run: async (context) => {
    const prefix = `${context.keyPrefix}write/`;
    const attempts = await Promise.all(
      context.members.map(async (member, index): Promise<Attempt> => {
        const key = `${prefix}${index}`;
        return { member, key, failure: await write(context, member, key) };
      }),
    );
    const written = attempts.filter(({ failure }) => failure === undefined);
    const findings = await checkAll(
      context,
      ({ client }, index) => attempts[index]?.failure ?? read(client, prefix, written),
    );
    return [...findings, ...(await remove(written, prefix))];
  },
};

/** @returns why the write failed; `undefined` if it did not */
async function write(
  context: CheckContext,
  member: CheckedMember,
  key: string,
): Promise<Finding | undefined> {
  const status = await member.status;
  if (!status.ok) return noResponse;
  if (status.value.isLearner) return skipped("learners do not accept writes");
  const lease = await leaseForWrites(context, status.value, "write failed");
  if ("outcome" in lease) return lease;
  const answer = await settle(putKey(member.client, key, member.endpoint.label, lease.id));
  return answer.ok ? undefined : requestFailure("write failed", answer.problem);
}

async function read(reader: MemberClient, prefix: string, written: readonly Attempt[]): Promise<Finding> {
  // Counting is enough if all keys exist. With 200 endpoints, reading the keys would decode 40,000 of them.
  const count = await settle(countKeys(reader, prefix));
  if (count.ok && count.value === written.length) return passed("read every key that was written");
  const answer = count.ok ? await settle(readKeys(reader, prefix)) : count;
  if (!answer.ok) return requestFailure("read failed", answer.problem);
  const missing = written.filter(({ member, key }) => answer.value.get(key) !== member.endpoint.label);
  if (missing.length === 0) return passed("read every key that was written");
  const writers = joinAnd(missing.map(({ member }) => member.endpoint.label));
  return failed(`did not return the keys written through ${writers}`, remedy);
}

/** Deletes the keys of all members through one of them. */
async function remove(written: readonly Attempt[], prefix: string): Promise<Finding[]> {
  const [first] = written;
  if (first === undefined) return [];
  const { member } = first;
  const answer = await settle(deleteKeys(member.client, prefix));
  if (!answer.ok)
    return [requestFailure("the test keys could not be deleted", answer.problem, member.endpoint)];
  const reason = `found only ${answer.value} of ${written.length} test keys`;
  // There may be more, because a write that timed out may still have been applied.
  return answer.value >= written.length ? [] : [failed(reason, remedy, member.endpoint)];
}

async function countKeys(member: MemberClient, prefix: string): Promise<number> {
  const request = { ...prefixRange(prefix), count_only: true };
  return Number((await member.call((etcd, options) => etcd.kv.range(request, options))).count);
}

async function readKeys(member: MemberClient, prefix: string): Promise<Map<string, string>> {
  const { kvs } = await member.call((etcd, options) => etcd.kv.range(prefixRange(prefix), options));
  return new Map(kvs.map(({ key, value }) => [key.toString(), value.toString()]));
}

/** @returns the number of deleted keys */
async function deleteKeys(member: MemberClient, prefix: string): Promise<number> {
  const reply = await member.call((etcd, options) => etcd.kv.deleteRange(prefixRange(prefix), options));
  return Number(reply.deleted);
}
