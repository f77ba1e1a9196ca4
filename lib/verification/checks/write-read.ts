import { prefixRange, settle, type MemberClient } from "../../client";
import { joinAnd } from "../../common/messages";
import {
  failed,
  passed,
  requestFailure,
  skipIfFull,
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
  /** `undefined` if the write failed. */
  readonly key?: string;
  /** Why the write failed. */
  readonly finding?: Finding;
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
      context.members.map((member, index) => write(context, member, `${prefix}${index}`)),
    );
    const written = attempts.filter(({ key }) => key !== undefined);
    const findings = await Promise.all(
      attempts.map(async ({ member, finding }) => finding ?? (await read(member, prefix, written))),
    );
    return [...findings, ...(await remove(written, prefix))];
  },
};

async function write(context: CheckContext, member: CheckedMember, key: string): Promise<Attempt> {
  const { endpoint, client } = member;
  const status = await member.status;
  if (!status.ok) return { member, finding: skipped("does not respond", endpoint) };
  if (status.value.isLearner) return { member, finding: skipped("learners do not accept writes", endpoint) };
  const isFull = skipIfFull(status.value, endpoint);
  if (isFull !== undefined) return { member, finding: isFull };
  const lease = await settle(context.scratchLease());
  if (!lease.ok) return { member, finding: requestFailure(endpoint, "write failed", lease.problem) };
  if (lease.value.clusterId !== status.value.clusterId) {
    const reason = `belongs to a different cluster than ${lease.value.by.endpoint.label}`;
    return { member, finding: skipped(reason, endpoint) };
  }
  const answer = await settle(putKey(client, key, endpoint.label, lease.value.id));
  return answer.ok
    ? { member, key }
    : { member, finding: requestFailure(endpoint, "write failed", answer.problem) };
}

async function read(reader: CheckedMember, prefix: string, written: readonly Attempt[]): Promise<Finding> {
  const { endpoint } = reader;
  // Counting is enough if all keys exist. With 200 endpoints, reading the keys would decode 40,000 of them.
  const count = await settle(countKeys(reader.client, prefix));
  if (count.ok && count.value === written.length) return passed("read every key that was written", endpoint);
  const answer = count.ok ? await settle(readKeys(reader.client, prefix)) : count;
  if (!answer.ok) return requestFailure(endpoint, "read failed", answer.problem);
  const missing = written.filter(({ member, key }) => answer.value.get(key ?? "") !== member.endpoint.label);
  return missing.length === 0
    ? passed("read every key that was written", endpoint)
    : failed(
        `did not return the keys written through ${joinAnd(missing.map(({ member }) => member.endpoint.label))}`,
        remedy,
        endpoint,
      );
}

/** Deletes the keys of all members through one of them. */
async function remove(written: readonly Attempt[], prefix: string): Promise<Finding[]> {
  const [first] = written;
  if (first === undefined) return [];
  const { member } = first;
  const answer = await settle(deleteKeys(member.client, prefix));
  if (!answer.ok)
    return [requestFailure(member.endpoint, "the test keys could not be deleted", answer.problem)];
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
