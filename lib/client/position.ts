import type { IResponseHeader } from "etcd3";
import type { MemberClient } from "./member-client";

/** The position in the history of a cluster, which each linearizable read returns. */
export interface Position {
  readonly clusterId: string;
  readonly revision: bigint;
  /** The term of the last applied entry, which never decreases. */
  readonly raftTerm: bigint;
}

export function positionOf({ cluster_id, revision, raft_term }: IResponseHeader): Position {
  return { clusterId: cluster_id, revision: BigInt(revision), raftTerm: BigInt(raft_term) };
}

/**
 * Reads a single key. This is the cheapest request that needs a quorum, so members that are frozen or partitioned do
 * not respond.
 *
 * @throws EndpointProblem
 */
export async function readPosition(member: MemberClient, key: Buffer): Promise<Position> {
  const request = { key, keys_only: true };
  const { header } = await member.call((etcd, options) => etcd.kv.range(request, options));
  return positionOf(header);
}

/**
 * Whether `now` continues the history of `before`. It does not if the cluster was replaced, created again or restored
 * from a snapshot.
 */
export function continues(now: Position, before: Position | undefined): boolean {
  return (
    before === undefined ||
    (now.clusterId === before.clusterId && now.revision >= before.revision && now.raftTerm >= before.raftTerm)
  );
}
