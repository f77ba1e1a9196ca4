/** How a restore of a prefix talks to the running cluster: one request at a time, within the cluster's limits. */
import {
  EndpointProblem,
  isOutOfReach,
  isTimeout,
  readRevision,
  settle,
  untilAborted,
  type ClusterClient,
  type MemberClient,
  type MemberRequest,
  type ProblemKind,
} from "../client";
import { pause } from "../common/poll";
import type { StoredKey } from "./stored-keys";
import { PROBE_KEY } from "./take";

/** etcd's default for `--max-txn-ops`. Larger transactions would delay the writes of applications. */
const MAX_OPERATIONS = 128;
/** Size of a batch, unless a single key is larger. It passes through a slow tunnel within the timeout of a call. */
export const BATCH_BYTES = 256 * 2 ** 10;
/** Size that every cluster accepts: the minimum of `maxRequestBytes`, less the header that a member adds. */
const SAFE_BYTES = 15 * 2 ** 10;
/** Upper bound for the protobuf tags, lengths and revision of one conditional write. */
const FRAMING_BYTES = 64;

/** How long a request is retried. This covers an election, and the restart of a member. */
const RETRY_FOR_MS = 30_000;
const RETRY_PAUSE_MS = 200;
/** Problems that pass, or that a different member may not have. `unknown` includes etcd's `too many requests`. */
const TRANSIENT: readonly ProblemKind[] = [
  "refused",
  "disconnected",
  "no-leader",
  "learner",
  "invalid-token",
  "unknown",
];

const isTransient = (error: unknown): boolean =>
  error instanceof EndpointProblem &&
  (TRANSIENT.includes(error.kind) || isTimeout(error.kind) || isOutOfReach(error.kind));

/** Sends requests to one member that has a quorum, and changes to a different one when a request fails. */
export class Session {
  private member: MemberClient | undefined;

  constructor(
    readonly client: ClusterClient,
    private readonly signal: AbortSignal,
  ) {}

  /**
   * Sends a request that is safe to repeat. It is not hedged, because copies would add to the load of a slow cluster.
   *
   * @throws {EndpointProblem} if the cluster refuses the request, or still fails after `retryForMs`
   */
  async send<T>(request: (member: MemberClient) => Promise<T>, retryForMs = RETRY_FOR_MS): Promise<T> {
    const { client, signal } = this;
    const deadlineMs = performance.now() + retryForMs;

    for (;;) {
      signal.throwIfAborted();
      try {
        this.member ??= (await client.hedged((member) => readRevision(member, PROBE_KEY), { signal })).member;
        return await untilAborted(request(this.member), signal);
      } catch (error) {
        if (!isTransient(error) || performance.now() >= deadlineMs) throw error;
        this.member = undefined;
        await pause(RETRY_PAUSE_MS, signal);
      }
    }
  }
}

type Txn = Parameters<MemberRequest<unknown>>[0]["kv"]["txn"];
export type Transaction = Parameters<Txn>[0];

export const transact = (member: MemberClient, transaction: Transaction): ReturnType<Txn> =>
  member.call(({ kv }, call) => kv.txn(transaction, call));

/** Returns an upper bound for the size of a key's conditional write, which has the key twice. */
export const requestBytes = ({ key, valueBytes }: StoredKey): number =>
  2 * key.length + valueBytes + FRAMING_BYTES;

export interface BatchLimits {
  readonly keys: number;
  readonly bytes: number;
}

/** Returns the keys from the index `start` that fit into one request, and at least one. */
export function batchAt<Key extends StoredKey>(
  keys: readonly Key[],
  start: number,
  limits: BatchLimits,
): Key[] {
  let bytes = 0;
  const batch = keys.slice(start, start + limits.keys);
  const firstExcess = batch.findIndex((key) => (bytes += requestBytes(key)) > limits.bytes);
  return firstExcess === -1 ? batch : batch.slice(0, Math.max(firstExcess, 1));
}

// etcd does not report its limits, and the definition may have an edit that is not applied. So they are tried out.

/** Returns a number of operations that the cluster accepts in one transaction. */
export async function findMaxOperations(session: Session): Promise<number> {
  const read = { request_range: { key: PROBE_KEY, count_only: true } };
  let count = MAX_OPERATIONS;
  while (count > 1 && !(await accepts(session, { success: Array.from({ length: count }, () => read) }))) {
    count /= 2;
  }
  return count;
}

/** Returns the largest of these request sizes that the cluster accepts, or else a smaller size that it accepts. */
export async function findMaxBytes(session: Session, sizes: readonly number[]): Promise<number> {
  const candidates = [...new Set(sizes)].filter((bytes) => bytes > SAFE_BYTES).sort((a, b) => a - b);
  let accepted = -1;
  let refused = candidates.length;

  // The search starts with the largest size, which usually fits.
  for (let index = refused - 1; index > accepted; index = Math.floor((accepted + refused) / 2)) {
    if (await accepts(session, paddedTransaction(candidates[index]!))) accepted = index;
    else refused = index;
  }
  return candidates[accepted] ?? SAFE_BYTES;
}

/**
 * Returns a transaction of at least this size that changes nothing. etcd applies its limit only to what goes through
 * Raft, which a nested transaction does: `IsTxnReadonly` in its server/etcdserver/txn/txn.go.
 */
const paddedTransaction = (bytes: number): Transaction => ({
  compare: [{ key: PROBE_KEY, target: "Value", result: "Equal", value: Buffer.alloc(bytes) }],
  success: [{ request_txn: {} }],
});

async function accepts(session: Session, transaction: Transaction): Promise<boolean> {
  const answer = await settle(session.send((member) => transact(member, transaction)));
  if (!answer.ok && answer.problem.kind !== "too-large") throw answer.problem;
  return answer.ok;
}
