/** Finds members with corrupt data. Pages of the database have no checksums, so only a comparison shows the damage. */
import { pause, settle, type MemberClient } from "../client";
import { MAX_HASHED_BYTES } from "../cluster/bucket";
import { quorum } from "../cluster/cluster";
import { hashKv, lowestRevision } from "../verification/checks/same-data";
import { getStatus, listMembers, type MemberStatus } from "../verification/probes/member-status";
import type { Corruption } from "./situation";

/** Allows for a disk that reads 20 MB/s. */
const hashTimeoutMs = ({ dbSizeBytes }: MemberStatus): number => Math.ceil(30_000 + dbSizeBytes / 20_000);
/** Hashes also differ while the members compact their history. */
const ROUNDS = 3;
const ROUND_PAUSE_MS = 200;

interface HashedMember {
  readonly client: MemberClient;
  readonly status: MemberStatus;
  /** `undefined` if its data could not be compared. */
  readonly hash?: number | undefined;
}

export interface DataComparison {
  /** The voting members that respond. */
  readonly members: readonly HashedMember[];
  readonly differ: boolean;
  /** A quorum of members with the same data; empty if there is none. */
  readonly majority: readonly HashedMember[];
  /** Members that no alarm names, and that belong to the majority if there is any doubt. */
  readonly sound: readonly HashedMember[];
  /** IDs of the members that the alarm CORRUPT names; `0` if etcd does not know the member. */
  readonly alarms: readonly string[];
  readonly voterIds: readonly string[];
}

/** @param options.evenIfLarge hash large databases even without an alarm */
export async function compareData(
  clients: readonly MemberClient[],
  { evenIfLarge = false } = {},
): Promise<DataComparison> {
  for (let round = 1; ; round += 1) {
    const answers = await Promise.all(
      clients.map((client) => settle(Promise.all([getStatus(client), listMembers(client)]))),
    );
    const found = answers.flatMap((answer, index) =>
      answer.ok ? [{ client: clients[index]!, status: answer.value[0], listed: answer.value[1] }] : [],
    );
    const { listed = [] } = found.find(({ status }) => status.isLeader) ?? found[0] ?? {};
    const voterIds = listed.flatMap(({ id, isLearner }) => (isLearner ? [] : id));
    const voters = voterIds.flatMap((id) => found.find(({ status }) => status.memberId === id) ?? []);
    const raised = voters.flatMap(({ status }) => status.alarms).filter(({ type }) => type === "CORRUPT");
    const alarms = [...new Set(raised.map(({ memberId }) => memberId))];
    const isLarge = voters.some(
      ({ status }) => (status.dbSizeInUseBytes ?? status.dbSizeBytes) > MAX_HASHED_BYTES,
    );
    const isHashed = voters.length > 1 && (!isLarge || evenIfLarge || alarms.length > 0);
    const { members, isSettled } = isHashed ? await hashAll(voters) : { members: voters, isSettled: true };
    if (isSettled || round === ROUNDS) return judge(members, alarms, voterIds);
    await pause(ROUND_PAUSE_MS, undefined);
  }
}

async function hashAll(
  voters: readonly HashedMember[],
): Promise<{ members: HashedMember[]; isSettled: boolean }> {
  // A member that is cut off may be at a revision that the others have compacted.
  const connected = voters.filter(({ status }) => status.leaderId !== undefined);
  const revision = lowestRevision(connected.length > 0 ? connected : voters);
  const answers = await Promise.all(
    voters.map(({ client, status }) =>
      settle(hashKv(client, revision, { callTimeoutMs: hashTimeoutMs(status) })),
    ),
  );
  const hashes = answers.map((answer) => (answer.ok ? answer.value : undefined));
  const comparable = largestGroup(hashes, (one) => one?.compactRevision);
  const members = voters.map((member, index) => ({
    ...member,
    hash: comparable.includes(hashes[index]) ? hashes[index]?.hash : undefined,
  }));
  return { members, isSettled: largestGroup(members, ({ hash }) => hash).length === members.length };
}

/** Items whose key is `undefined` belong to no group. */
function largestGroup<T>(items: readonly T[], key: (item: T) => unknown): T[] {
  const groups = items.map((item) => items.filter((one) => key(one) !== undefined && key(one) === key(item)));
  return groups.sort((a, b) => b.length - a.length)[0] ?? [];
}

export function judge(
  members: readonly HashedMember[],
  alarms: readonly string[],
  voterIds: readonly string[],
): DataComparison {
  const same = voterIds.length === 1 ? members : largestGroup(members, ({ hash }) => hash);
  const majority = same.length >= quorum(voterIds.length) ? same : [];
  const differ = members.some((member) => member.hash !== undefined && !same.includes(member));
  const trusted = majority.length > 0 || differ || alarms.includes("0") ? majority : members;
  const sound = trusted.filter(({ status }) => !alarms.includes(status.memberId));
  return { members, differ, majority, sound, alarms, voterIds };
}

/** Whether members of the same release differ, and no majority shows which data is correct. */
export const isUndecided = ({ differ, majority, members }: DataComparison): boolean =>
  differ && majority.length === 0 && new Set(members.map(({ status }) => status.version)).size === 1;

/**
 * Hashes count more than alarms: if the leader is corrupt, its alarm names a follower (`PeriodicCheck` in
 * https://github.com/etcd-io/etcd/blob/main/server/etcdserver/corrupt.go).
 */
export function repairOf({ members, majority, alarms, voterIds }: DataComparison): Corruption | undefined {
  const isAlone = voterIds.length === 1 && voterIds.some((id) => alarms.includes(id));
  if (majority.length === 0 || isAlone) return undefined;
  const memberIds = voterIds.filter((id) => {
    const member = members.find(({ status }) => status.memberId === id);
    if (member !== undefined && majority.includes(member)) return false;
    // Different releases may hash the same data differently.
    const hasSameRelease = majority.some(({ status }) => status.version === member?.status.version);
    return alarms.includes(id) || (member?.hash !== undefined && hasSameRelease);
  });
  return memberIds.length + alarms.length === 0 ? undefined : { memberIds, alarms };
}
