import type { Endpoint } from "./endpoint";
import { requestStatus } from "./etcd3-fixes";
import type { CallOptions, MemberClient } from "./member-client";
import { EndpointProblem, isAboutUser, restate, settle, type Answer } from "./problem";

/** The status of a member. IDs are hexadecimal, as etcdctl prints them. */
export interface MemberStatus {
  readonly clusterId: string;
  readonly memberId: string;
  /** ID of the leader; `undefined` while the member has no leader. */
  readonly leaderId: string | undefined;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly version: string;
  /** Version of the member's storage format, e.g. `3.5.0`. `undefined` before etcd 3.6. */
  readonly storageVersion?: string | undefined;
  /** Target version of the cluster's downgrade, e.g. `3.5.0`, if one is enabled. `undefined` before etcd 3.6. */
  readonly downgradeTarget?: string | undefined;
  readonly dbSizeBytes: number;
  /** Size of the database without its free pages; `undefined` before etcd 3.4. */
  readonly dbSizeInUseBytes: number | undefined;
  readonly raftTerm: bigint;
  readonly raftIndex: bigint;
  /** Index of the last applied Raft entry; `undefined` before etcd 3.4. */
  readonly raftAppliedIndex: bigint | undefined;
  readonly revision: bigint;
  /** All alarms that this member knows, including those of other members. Empty before etcd 3.4. */
  readonly alarms: readonly Alarm[];
  /** Errors that the member reports in its status, e.g. `etcdserver: no leader`. Active alarms are listed too. */
  readonly errors: readonly string[];
}

export interface Alarm {
  /** ID of the affected member; `0` if the alarm does not belong to a member. */
  readonly memberId: string;
  /** Type of the alarm: `NOSPACE` or `CORRUPT`, as etcdctl spells them. */
  readonly type: string;
}

/** One row of `etcdctl member list`. */
export interface ListedMember {
  readonly id: string;
  /** Name of the member; empty until it has started for the first time. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** The outcome of a status request, with its response time. */
export type StatusAnswer = Answer<MemberStatus> & { readonly tookMs: number };

/** The results of asking one endpoint for its status and its member list. Either request may have failed. */
export interface MemberFacts {
  readonly endpoint: Endpoint;
  readonly status: StatusAnswer;
  readonly memberList: Answer<readonly ListedMember[]>;
}

/** Converts a 64-bit ID from decimal text to hexadecimal. It uses BigInt, because a number is inexact beyond 2^53. */
const hex = (id: string): string => BigInt(id).toString(16);

/** Whether the member runs etcd 3.3 or older, whose status lacks `raftAppliedIndex`, `dbSizeInUse` and `errors`. */
export const hasShortStatus = ({ version }: Pick<MemberStatus, "version">): boolean =>
  // The fields themselves cannot be tested, because gRPC decodes a missing number as 0.
  /^3\.[0-3]\./.test(version);

/**
 * Requests the status of a member.
 *
 * @throws EndpointProblem
 */
export async function getStatus(member: MemberClient): Promise<MemberStatus> {
  const reply = await callWithoutUser((call) => member.call(requestStatus, call)).catch((error: unknown) => {
    if (!(error instanceof EndpointProblem) || error.kind !== "permission-denied") throw error;
    throw restate(error, error.kind, "permission denied: the status requires a user with the role root", {
      remedy: "Use a user with the role root.",
    });
  });

  return {
    clusterId: hex(reply.header.cluster_id),
    memberId: hex(reply.header.member_id),
    leaderId: reply.leader === "0" ? undefined : hex(reply.leader),
    isLeader: reply.leader === reply.header.member_id,
    isLearner: reply.isLearner,
    version: reply.version,
    storageVersion: reply.storageVersion,
    downgradeTarget: reply.downgradeTarget,
    dbSizeBytes: Number(reply.dbSize),
    dbSizeInUseBytes: hasShortStatus(reply) ? undefined : Number(reply.dbSizeInUse),
    raftTerm: BigInt(reply.raftTerm),
    raftIndex: BigInt(reply.raftIndex),
    raftAppliedIndex: hasShortStatus(reply) ? undefined : BigInt(reply.raftAppliedIndex),
    revision: BigInt(reply.header.revision),
    // Unlike `listAlarms`, this works without a quorum.
    alarms: reply.errors.flatMap((error) => parseAlarm(error) ?? []),
    errors: reply.errors,
  };
}

/**
 * Returns the member list as this member knows it. The request works even without a quorum.
 *
 * @throws EndpointProblem
 */
export async function listMembers(member: MemberClient): Promise<ListedMember[]> {
  const { members } = await callWithoutUser((call) =>
    member.call((etcd, options) => etcd.cluster.memberList({ linearizable: false }, options), call),
  );
  return members.map(({ ID, name, peerURLs, clientURLs, isLearner }) => ({
    id: hex(ID),
    name,
    peerUrls: peerURLs,
    clientUrls: clientURLs,
    isLearner,
  }));
}

/**
 * Returns the active alarms of all members. Unlike a status request, this needs a quorum.
 *
 * @throws EndpointProblem
 */
export async function listAlarms(member: MemberClient): Promise<Alarm[]> {
  const { alarms } = await member.call((etcd, options) => etcd.maintenance.alarm({ action: "Get" }, options));
  return alarms.map(({ memberID, alarm }) => ({ memberId: hex(memberID), type: alarm.toUpperCase() }));
}

/**
 * Checks that the member can persist and apply a new Raft entry, without writing a key.
 *
 * @throws EndpointProblem
 */
export async function passThroughRaft(member: MemberClient): Promise<void> {
  // Listing the alarms goes through Raft, needs no role, and works while an alarm is active.
  await listAlarms(member);
  // A second request is needed, because a member can apply the first entry before it has persisted it: `raftNode.start`
  // in https://github.com/etcd-io/etcd/blob/main/server/etcdserver/raft.go
  await listAlarms(member);
}

/**
 * Sends a request anonymously, and retries with a login if etcd requires a user. The anonymous attempt comes first
 * because logging in needs a quorum.
 */
async function callWithoutUser<T>(ask: (options: CallOptions) => Promise<T>): Promise<T> {
  const answer = await settle(ask({ needsQuorum: false, isAnonymous: true }));
  if (answer.ok) return answer.value;
  if (!isAboutUser(answer.problem.kind)) throw answer.problem;
  // Only etcd 3.4.42, 3.5.28, 3.6.0 and later require a user: https://etcd.io/blog/2026/mar20-patch-release/
  return ask({ needsQuorum: false });
}

/**
 * Parses an alarm from an error string in a member's status, e.g. `memberID:10276657743932975437 alarm:NOSPACE`.
 *
 * @returns `undefined` if the error is not an alarm
 */
export function parseAlarm(error: string): Alarm | undefined {
  // The text is in Go's protobuf format, in which the white space varies and fields with the value 0 are missing.
  const type = /\balarm\s*:\s*(\w+)/.exec(error)?.[1];
  // The ID is 0 if etcd does not know whose data is corrupt (`CompactHashCheck` in server/etcdserver/corrupt.go).
  const memberId = /\bmemberID\s*:\s*(\d+)/.exec(error)?.[1] ?? "0";
  return type === undefined ? undefined : { memberId: hex(memberId), type };
}
