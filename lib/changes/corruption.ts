/** Finds members with corrupt data. Pages of the database have no checksums, so only a comparison shows the damage. */
import { settle, type MemberClient } from "../client";
import { getStatus, listMembers } from "../client/member-status";
import { quorum } from "../cluster/cluster";
import { pause } from "../common/poll";
import { largestGroup } from "../verification/group-by";
import {
  hashRound,
  isCostlyToHash,
  isLarge,
  lowestRevision,
  type HashedMember,
  type HashOptions,
} from "../verification/probes/hashes";
import { leaderAndFollowers, type Corruption } from "./cluster-state";

const HASH_TIMEOUT_MS = 30_000;
/**
 * How many times the members' data is hashed before a mismatch counts as real, for small and for large databases.
 * Hashing is repeated because a running compaction can cause a temporary mismatch.
 */
const ROUNDS = { small: 3, large: 2 };
const ROUND_PAUSE_MS = 200;

export interface DataComparison {
  /** The voting members that responded, each with its data hash if one is available. */
  readonly members: readonly HashedMember[];
  readonly differ: boolean;
  /** The voters that have the same data hash, if they form a quorum; otherwise empty. */
  readonly majority: readonly HashedMember[];
  /**
   * The voting members whose data is presumed intact: their data hash matches the majority's, and they have no CORRUPT
   * alarm. If too few hashes are known for a majority, every responding voter is included, provided that no hashes
   * differ and there is no CORRUPT alarm.
   */
  readonly sound: readonly HashedMember[];
  /** IDs of the members that a CORRUPT alarm names. The ID is `0` if etcd could not tell which member is corrupt. */
  readonly alarms: readonly string[];
  readonly voterIds: readonly string[];
}

/**
 * Compares the voters' data by their hashes at the same revision.
 *
 * @param describe reads a member's status and member list; simulation tests replace it
 */
export async function compareData(
  clients: readonly MemberClient[],
  { evenIfLarge = false, onNotice }: HashOptions = {},
  describe = (client: MemberClient) => Promise.all([getStatus(client), listMembers(client)]),
): Promise<DataComparison> {
  let previous: readonly HashedMember[] = [];
  for (let round = 1; ; round += 1) {
    const answers = await Promise.all(clients.map((client) => settle(describe(client))));
    const found = answers.flatMap((answer, index) =>
      answer.ok ? [{ client: clients[index]!, status: answer.value[0], listed: answer.value[1] }] : [],
    );

    const { listed = [] } = leaderAndFollowers(found)[0] ?? found[0] ?? {};
    const voterIds = listed.flatMap(({ id, isLearner }) => (isLearner ? [] : id));
    const voters = voterIds.flatMap((id) => {
      const member = found.find(({ status }) => status.memberId === id);
      return member === undefined ? [] : { ...member, name: listed.find((entry) => entry.id === id)?.name };
    });
    const raised = voters.flatMap(({ status }) => status.alarms).filter(({ type }) => type === "CORRUPT");
    const alarms = [...new Set(raised.map(({ memberId }) => memberId))];
    if (voters.length < 2 || (isCostlyToHash(voters) && !evenIfLarge)) return judge(voters, alarms, voterIds);

    // A member that is cut off may be at a revision that the others have compacted.
    const connected = voters.filter(({ status }) => status.leaderId !== undefined);
    const revision = lowestRevision(connected.length > 0 ? connected : voters);
    const members = await hashRound(voters, revision, { previous, onNotice, callTimeoutMs: HASH_TIMEOUT_MS });
    const isSettled = largestGroup(members, ({ hash }) => hash).length === members.length;
    if (isSettled || round >= ROUNDS[isLarge(voters) ? "large" : "small"]) {
      return judge(members, alarms, voterIds);
    }

    previous = voters;
    await pause(ROUND_PAUSE_MS, undefined);
  }
}

function judge(
  members: readonly HashedMember[],
  alarms: readonly string[],
  voterIds: readonly string[],
): DataComparison {
  const same = voterIds.length === 1 ? members : largestGroup(members, ({ hash }) => hash);
  const majority = same.length >= quorum(voterIds.length) ? same : [];
  const differ = members.some((member) => member.hash !== undefined && !same.includes(member));
  const trusted = majority.length > 0 || differ || alarms.length > 0 ? majority : members;
  const sound = trusted.filter(({ status }) => !alarms.includes(status.memberId));
  return { members, differ, majority, sound, alarms, voterIds };
}

/**
 * Whether the members' data hashes differ, and no majority shows which data is correct. False if the members run
 * different etcd releases, which may hash the same data differently.
 */
export const isUndecided = ({ differ, majority, members }: DataComparison): boolean =>
  differ && majority.length === 0 && new Set(members.map(({ status }) => status.version)).size === 1;

/**
 * Plans the repair of corrupt data: returns the members to replace and the CORRUPT alarms to disarm. Undefined if no
 * repair is needed or possible.
 */
export function repairOf({ members, majority, alarms, voterIds }: DataComparison): Corruption | undefined {
  const isAlone = voterIds.length === 1 && voterIds.some((id) => alarms.includes(id));
  if (majority.length === 0 || isAlone) return undefined;

  const memberIds = voterIds.filter((id) => {
    const member = members.find(({ status }) => status.memberId === id);
    // A member with the majority's hash stays even if an alarm names it, because a corrupt leader blames a follower:
    // `PeriodicCheck` in https://github.com/etcd-io/etcd/blob/main/server/etcdserver/corrupt.go
    if (member !== undefined && majority.includes(member)) return false;
    // Different releases may hash the same data differently. But after an alarm, this may be a copy of corrupt data.
    const hasSameRelease = majority.some(({ status }) => status.version === member?.status.version);
    return alarms.includes(id) || (member?.hash !== undefined && (hasSameRelease || alarms.length > 0));
  });
  return memberIds.length + alarms.length === 0 ? undefined : { memberIds, alarms };
}
