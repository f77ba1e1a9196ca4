/** How a learner becomes a voting member. */
import { settle, type ClusterClient } from "../client";
import { getStatus, listAlarms, listMembers, type ListedMember } from "../client/member-status";
import { ExternalError } from "../common/errors";
import { pollUntil } from "../common/poll";
import { decimal, send, untilAccepted, type EtcdRequest } from "./membership";
import { WAIT_LONGER } from "./time-limit";

const POLL_MS = 100;

interface Promotion {
  readonly learner: ListedMember;
  /** A client for the cluster's members, excluding the learner that is being promoted. */
  readonly others: ClusterClient;
  readonly withClient: <T>(via: ListedMember[], use: (client: ClusterClient) => Promise<T>) => Promise<T>;
  /** How long the learner may take to catch up with the leader. */
  readonly catchUpMs: number;
  /** Is called while the learner is not ready. Can throw to stop waiting. */
  readonly onWait: () => Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * Promotes a learner to a voter, after checking that it applies new Raft entries.
 *
 * etcd's own check only requires 90 % of the leader's log (`isLearnerReady` in etcdserver), so a learner with a hung
 * disk can pass it. Promoting such a learner in a cluster with one voter would lose the quorum.
 *
 * @throws {ExternalError} if the learner does not catch up in time, or the members reject the request
 */
export async function promote(promotion: Promotion): Promise<void> {
  const { learner, others, catchUpMs, onWait, signal } = promotion;
  const purpose = `give ${learner.name} a vote`;

  // Learners reject the requests of `passThroughRaft`, which explains why one entry is not enough.
  const untilStoring = async (): Promise<void> => {
    await untilNewEntryApplied(purpose, promotion);
    await untilNewEntryApplied(purpose, promotion);
    signal.throwIfAborted();
  };
  const request: EtcdRequest = {
    purpose,
    call: ({ cluster }, call) => cluster.memberPromote({ ID: decimal(learner.id) }, call),
    // A follower forwards it without the user of our certificate: https://github.com/etcd-io/etcd/issues/20757
    needsLeader: true,
    done: /can only promote a learner member$/,
    catchUpMs,
    onWait: () => onWait().then(untilStoring),
  };

  await untilStoring();
  await send(others, request, signal);
}

async function untilNewEntryApplied(purpose: string, promotion: Promotion): Promise<void> {
  const { others, catchUpMs, onWait, signal } = promotion;
  const index = await untilAccepted({ purpose, onWait }, signal, () => appendEntry(others));

  let reason: string | undefined;
  const isApplied = async (): Promise<boolean> => {
    const answer = await settle(whyNotApplied(index, promotion));
    reason = answer.ok ? answer.value : answer.problem.message;
    if (reason !== undefined) await onWait();
    return reason === undefined;
  };
  if (await pollUntil(isApplied, { signal, timeoutMs: catchUpMs, intervalMs: POLL_MS })) return;

  throw new ExternalError(`cannot ${purpose}: ${reason}`, {
    remedy: `check its disk and its network, then run the same command again\n${WAIT_LONGER}`,
  });
}

/** Appends an entry to the Raft log without writing a key, and returns a Raft index at or after that entry. */
async function appendEntry(client: ClusterClient): Promise<bigint> {
  const { value: status } = await client.hedged(async (member) => {
    await listAlarms(member);
    return getStatus(member);
  });
  return status.raftIndex;
}

/**
 * Returns why a learner has not applied the Raft entry at `index` yet, e.g. "it has not caught up with the leader".
 *
 * @returns undefined if it has applied the entry. Also undefined if we cannot check, because we log in with a password
 * and learners reject logins.
 */
async function whyNotApplied(index: bigint, promotion: Promotion): Promise<string | undefined> {
  const { learner, others, withClient } = promotion;
  // A new member publishes its client URL some time after its start.
  const { value: listed } = await others.hedged(listMembers);
  const entry = listed.find(({ id }) => id === learner.id);
  if (entry?.clientUrls[0] === undefined) return "it has not joined the others";

  const status = await withClient([entry], ({ all: [member] }) => settle(getStatus(member!)));
  // A learner rejects logins, so a user with a password has to rely on etcd's check.
  if (!status.ok) return status.problem.kind === "learner" ? undefined : status.problem.message;

  const { raftAppliedIndex = 0n } = status.value;
  return raftAppliedIndex >= index ? undefined : "it has not caught up with the leader";
}
