/** When and how members are asked for the hash of their data, which blocks their writes. */
import type { ICallable } from "etcd3";
import { settle, type Answer, type CallOptions, type EndpointProblem, type MemberClient } from "../../client";
import type { MemberStatus } from "../../client/member-status";
import { MAX_HASHED_BYTES } from "../../cluster/etcd-release";
import { withHeartbeat } from "../../common/heartbeat";
import { largestGroup } from "../group-by";

export interface HashOptions {
  /**
   * Whether to compare the members' data hashes even for databases over 64 MiB, where hashing can pause requests.
   * @default - false, unless the user asks for the `same-data` check by name
   */
  readonly evenIfLarge?: boolean | undefined;
  /** Called with progress messages while the members hash a large database. @default - nothing is reported */
  readonly onNotice?: ((line: string) => void) | undefined;
}

export interface HashedMember {
  /** The member's name in progress messages. @default - the label of its endpoint */
  readonly name?: string | undefined;
  readonly client: MemberClient;
  readonly status: MemberStatus;
  /** The hash of the member's data; `undefined` if it was not obtained, or is not comparable with the other hashes. */
  readonly hash?: number | undefined;
  /** Why the request for the hash of the member's data (etcd's HashKV RPC) failed. */
  readonly problem?: EndpointProblem | undefined;
}

type Members = readonly HashedMember[];

interface RoundOptions extends HashOptions {
  /** The timeout of one hash request. Large databases get extra time in proportion to their size. */
  readonly callTimeoutMs: number;
  /**
   * The members' statuses from the previous attempt to compare their data hashes. The revisions in them show whether
   * anything was written since.
   * @default - none
   */
  readonly previous?: Members;
}

interface Hash {
  readonly hash: number;
  /** Revision of the last compaction; -1 if there was none. Hashes are only comparable if this is the same. */
  readonly compactRevision: bigint;
  readonly latestRevision: bigint;
}

export const isLarge = (members: Members): boolean =>
  members.some(({ status }) => (status.dbSizeInUseBytes ?? status.dbSizeBytes) > MAX_HASHED_BYTES);

/**
 * Whether hashing would noticeably pause writes, because a member has more than 64 MiB of data. False during a CORRUPT
 * alarm, because etcd then rejects writes anyway.
 */
export const isCostlyToHash = (members: Members): boolean =>
  isLarge(members) && !members.some(({ status }) => status.alarms.some(({ type }) => type === "CORRUPT"));

/** The latest revision that all of these members have. */
export const lowestRevision = (members: Members): bigint =>
  members.map(({ status }) => status.revision).reduce((lowest, value) => (value < lowest ? value : lowest));

/**
 * Asks each member for the hash of its data at `revision` (etcd's HashKV). Returns the members, each with its hash or
 * its request's error. Hashes that cannot be compared with the others are left out.
 */
export async function hashRound(members: Members, revision: bigint, options: RoundOptions): Promise<Members> {
  const { previous = [] } = options;
  const revisions = new Set([...previous, ...members].map(({ status }) => status.revision));
  const isIdle = revisions.size === 1 && (previous.length > 0 || (await isCompacted(members[0]!)));

  // An idle cluster stays at the revision of its last compaction. For that revision, a member returns a stored hash,
  // which misses later damage, and is not comparable with that of a member that has restarted since. Revision 0 is
  // always hashed anew.
  const answers = await hashEach(members, isIdle ? 0n : revision, options);
  const hashes = answers.flatMap((answer) => (answer.ok ? [answer.value] : []));
  const atRevision = hashes.filter(({ latestRevision }) => !isIdle || latestRevision === revision);
  // Members that compacted at different revisions have different hashes, even for the same data.
  const comparable = largestGroup(atRevision, ({ compactRevision }) => compactRevision);

  return members.map((member, index) => {
    const answer = answers[index]!;
    if (!answer.ok) return { ...member, problem: answer.problem };
    return comparable.includes(answer.value) ? { ...member, hash: answer.value.hash } : member;
  });
}

/** Whether the member's key history is compacted all the way up to its current revision. */
async function isCompacted({ client, status }: HashedMember): Promise<boolean> {
  const request = { key: Buffer.from("health"), revision: String(status.revision - 1n), serializable: true };
  const read = await settle(client.call(({ kv }, call) => kv.range(request, call), { needsQuorum: false }));
  return !read.ok && read.problem.kind === "compacted";
}

/**
 * Requests the hash of each member. Large databases are hashed one at a time, so that the other members keep serving.
 */
async function hashEach(members: Members, revision: bigint, options: RoundOptions): Promise<Answer<Hash>[]> {
  const { onNotice, callTimeoutMs } = options;
  if (!isLarge(members)) {
    return Promise.all(members.map(({ client }) => settle(hashKv(client, revision, { callTimeoutMs }))));
  }

  return withHeartbeat({ onLine: (line) => onNotice?.(line) }, async ({ onLine, onStep }) => {
    const answers: Answer<Hash>[] = [];
    for (const [index, { client, status, name = client.endpoint.label }] of members.entries()) {
      // etcd reads one page of 4 kB at a time, and a network disk can take a millisecond for each.
      const call = { callTimeoutMs: callTimeoutMs + Math.ceil(status.dbSizeBytes / 4096) };

      onLine(`${name}: reading its data (member ${index + 1} of ${members.length})`);
      onStep?.(`reading the data of ${name}`);
      await fillPageCache(client, call);

      onLine(`${name}: comparing its data; requests may pause`);
      onStep?.(`comparing the data of ${name}`);
      answers.push(await settle(hashKv(client, revision, call)));
    }
    return answers;
  });
}

/**
 * Makes a member read its database into the OS page cache. This shortens the HashKV request that follows, which blocks
 * writes while it runs.
 */
async function fillPageCache(client: MemberClient, call: CallOptions): Promise<void> {
  // etcd's Hash RPC reads the same pages as HashKV, but in a separate transaction: `Hash` in
  // server/storage/backend/backend.go. That RPC is meant for tests, so its result and errors are ignored.
  await settle(
    client.call(({ maintenance }, options) => maintenance.hash(options), { ...call, needsQuorum: false }),
  );
}

/** Requests the hash of a member's keys at `revision` (etcd's HashKV RPC). Revision 0 means the latest revision. */
export async function hashKv(client: MemberClient, revision: bigint, call: CallOptions = {}): Promise<Hash> {
  const { hash, compact_revision, header } = await client.call(
    (etcd, options) => {
      // hashKV() of etcd3 fails with a TypeError, because it calls a method that does not exist.
      const { client: calls } = etcd.maintenance as unknown as { client: ICallable<unknown> };
      return calls.exec<HashKvReply>("Maintenance", "hashKv", { revision: String(revision) }, options);
    },
    { ...call, needsQuorum: false },
  );
  return { hash, compactRevision: BigInt(compact_revision), latestRevision: BigInt(header?.revision ?? 0) };
}

interface HashKvReply {
  readonly header: { readonly revision: string } | null;
  readonly hash: number;
  readonly compact_revision: string;
}
