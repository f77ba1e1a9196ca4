/** What a target observes of a cluster. Members are identified by name; each target maps its machines to the names. */
import type { ListedMember, MemberStatus } from "../client/member-status";
import { quorum } from "../cluster/cluster";
import type { Diagnostic } from "../common/errors";
import { largestGroup } from "../verification/group-by";

/** The desired state of a member, according to the definition. */
export interface WantedMember {
  readonly name: string;
  readonly peerUrl: string;
  /** The configuration values that only change with a restart, for example `{ "etcd.release": "3.6.4" }`. */
  readonly settings: Readonly<Record<string, string>>;
}

/** The observed state of a member on its machine: its process, data and settings. */
export interface ActualMember {
  readonly name: string;
  /**
   * The member's peer URL, which identifies it in etcd's member list until its first start gives it a name there.
   *
   * @default - unknown
   */
  readonly peerUrl?: string | undefined;
  readonly isRunning: boolean;
  /**
   * State of the member's data. `kept`: the data exists. `lost`: the member had data, which is now missing. `none`:
   * there is no sign that the member has ever started.
   */
  readonly data: "kept" | "lost" | "none";
  /** The configuration that the member last started with, e.g. `{ "etcd.release": "3.6.4" }`; empty if unknown. */
  readonly settings: Readonly<Record<string, string>>;
  /** The etcd release that last ran with the member's data. @default - unknown */
  readonly dataRelease?: string | undefined;
  /** Size of the member's database file. @default - unknown */
  readonly databaseBytes?: number | undefined;
  /** Path of the member's data directory, for error messages. @default - unknown */
  readonly dataDir?: string | undefined;
  /** Path of the newest data directory that was moved aside on the member's machine. @default - none is known */
  readonly oldDataDir?: string | undefined;
  /** Shell command that stops etcd on the member's machine, and moves its data away, for advice. @default - unknown */
  readonly setAsideCommand?: string | undefined;
  /** ID of the member that wrote the write-ahead log on the machine. @default - unknown */
  readonly logMemberId?: string | undefined;
  /** Why the member must restart, apart from changed settings. @default - it need not */
  readonly restartReason?: string | undefined;
  /**
   * A problem of the machine that keeps the member from starting, and that only the user can fix. The first line of its
   * remedy is a repair that keeps the member's data.
   *
   * @default - none
   */
  readonly blocker?: Diagnostic | undefined;
  /** Whether its next start would remove all other members, which also makes it a `blocker`. @default false */
  readonly forcesNewCluster?: boolean | undefined;
  /** Whether the member has ever seen a leader, which proves that the cluster was formed. @default - unknown */
  readonly wasReady?: boolean | undefined;
  /** The `ETCD_INITIAL_CLUSTER` with which the member was last started. @default - unknown */
  readonly initialCluster?: string | undefined;
}

/** An existing member that should stay in the cluster, but whose machine cannot be reached. */
export interface UnreachableMember {
  readonly name: string;
  /** Why the machine cannot be reached, for example `No route to host`. */
  readonly cause: string;
  /** A shell command with which the user can test whether the machine is reachable again. */
  readonly check: string;
}

export interface ClusterState {
  readonly wanted: readonly WantedMember[];
  readonly actual: readonly ActualMember[];
  /**
   * etcd's member list. Without a quorum, this is the last known list. Empty if no list is known, e.g. because the
   * members have never formed a cluster.
   */
  readonly listed: readonly ListedMember[];
  readonly hasQuorum: boolean;
  /** Member ID of the leader; undefined if no leader was found, or etcd's member list could not be read. */
  readonly leaderId?: string | undefined;
  /**
   * Statuses of the members that respond.
   * @default - unknown: the members were not asked, there is no leader, or the member list cannot be read
   */
  readonly statuses?: readonly MemberStatus[] | undefined;
  /** Names of the members that are meant to stay learners, and so are never promoted. */
  readonly learners: readonly string[];
  /** Names of members to restart even if nothing has changed. @default - none */
  readonly restart?: ReadonlySet<string> | undefined;
  /** Corrupt members and alarms that a comparison of the data has found. @default - none is known */
  readonly corruption?: Corruption | undefined;
  /**
   * Names of the members that the running command has already checked for data corruption, without finding any.
   * @default - none were checked
   */
  readonly compared?: readonly string[] | undefined;
  /**
   * Names of the members whose data hash matched the majority's, and that have not been restarted or changed since.
   *
   * @default - none
   */
  readonly provenSound?: readonly string[] | undefined;
  /**
   * Whether the members must restart all at once, e.g. because members with the old and the new CA could not connect to
   * each other during a rolling restart.
   *
   * @default false
   */
  readonly mustRestartTogether?: boolean | undefined;
  // `actual` lists these members as stopped and without data.
  /**
   * Members whose machines cannot be reached. Their state is unknown, so no changes are planned for them.
   *
   * @default - none
   */
  readonly unreachable?: readonly UnreachableMember[] | undefined;
}

/** The leader, member list and member statuses, as reported by a cluster that has a leader. */
export interface MembersAnswer {
  readonly leaderId: string;
  readonly listed: readonly ListedMember[];
  readonly statuses: readonly MemberStatus[];
}

export const findByName = <T extends { name: string }>(members: readonly T[], name: string): T | undefined =>
  members.find((member) => member.name === name);

export const votersOf = (listed: readonly ListedMember[]): ListedMember[] =>
  listed.filter(({ isLearner }) => !isLearner);

/**
 * Returns the largest group of members that report the same leader. In a tie, the higher Raft term wins.
 *
 * @returns the group, sorted with the leader first, then from most to least up to date; empty if no member has a leader
 */
export function leaderAndFollowers<T extends { readonly status: MemberStatus }>(members: readonly T[]): T[] {
  const latestFirst = members
    .filter(({ status }) => status.leaderId !== undefined)
    .sort((a, b) => Number(b.status.raftTerm - a.status.raftTerm));
  // Group size counts first: a leader whose disk hangs still reports itself after it was replaced, and a member that
  // has formed its own cluster can have any term.
  const group = largestGroup(latestFirst, ({ status }) => status.leaderId);
  // Lagging followers come last, because they may not have applied the latest change yet.
  const applied = ({ status }: T): number => Number(status.raftAppliedIndex ?? status.raftIndex);
  return group.sort(
    (a, b) => Number(b.status.isLeader) - Number(a.status.isLeader) || applied(b) - applied(a),
  );
}

/**
 * Returns etcd's member list, the leader, and whether the cluster has a quorum.
 *
 * @param actual the members found on the machines
 * @param answer the member list and statuses that etcd reported; undefined if no member responded
 * @param recorded the member list that was last saved, used as a fallback if there is no quorum
 */
export function membershipOf(
  actual: readonly ActualMember[],
  answer: MembersAnswer | undefined,
  recorded: readonly ListedMember[],
): Pick<ClusterState, "listed" | "hasQuorum" | "leaderId" | "statuses"> {
  if (answer === undefined) {
    // An interrupted first deploy may have saved no list. The cluster may have accepted writes, so it is not new.
    return { listed: recorded.length > 0 ? recorded : initialMembers(actual), hasQuorum: false };
  }

  const { leaderId, listed, statuses } = answer;
  const voters = votersOf(listed);
  // After a leader has failed, the others name it until the next election. Members that were added by hand cannot be
  // asked.
  const following = voters.filter(
    ({ id, name }) =>
      statuses.some((status) => status.memberId === id && status.leaderId === leaderId) ||
      (name !== "" && !actual.some((machine) => machine.name === name)),
  );
  if (following.length >= quorum(voters.length)) return { listed, statuses, hasQuorum: true, leaderId };

  // The answer may come from a member whose disk hangs, and which has missed the last changes.
  return { listed: recorded.length > 0 ? recorded : listed, statuses, hasQuorum: false };
}

/**
 * Reconstructs the member list from the `ETCD_INITIAL_CLUSTER` with which the members were started. Returns an empty
 * list if too few of them have started to form a cluster.
 */
function initialMembers(actual: readonly ActualMember[]): ListedMember[] {
  const started = actual.filter(({ data }) => data !== "none");
  const isQuorumStarted = (peers: string): boolean =>
    started.filter(({ initialCluster }) => initialCluster === peers).length >=
    quorum(peers.split(",").length);
  const founder = started.find(
    ({ initialCluster: peers, wasReady = false }) =>
      peers !== undefined && (wasReady || isQuorumStarted(peers)),
  );

  return (founder?.initialCluster?.split(",") ?? []).map((entry) => {
    const [name = "", peerUrl = ""] = entry.split("=");
    return placeholderMember(actual.find((machine) => machine.peerUrl === peerUrl)?.name ?? name, peerUrl);
  });
}

/** Creates a member list entry for a voter whose ID etcd has not reported yet. Its name serves as the ID. */
export const placeholderMember = (name: string, peerUrl: string): ListedMember => ({
  id: name,
  name,
  peerUrls: [peerUrl],
  clientUrls: [],
  isLearner: false,
});

export const isRunning = (name: string, { actual }: ClusterState): boolean =>
  actual.some((machine) => machine.name === name && machine.isRunning);

export const isUnreachable = (name: string, { unreachable = [] }: ClusterState): boolean =>
  unreachable.some((member) => member.name === name);

/** Whether a member is not running, or is a voter that does not respond or does not follow the current leader. */
export function isUnavailable(name: string, state: ClusterState): boolean {
  const { listed, statuses, leaderId } = state;
  if (!isRunning(name, state)) return true;

  const voter = findByName(votersOf(listed), name);
  if (voter === undefined || statuses === undefined || leaderId === undefined) return false;
  return !statuses.some((status) => status.memberId === voter.id && status.leaderId === leaderId);
}

/** The corrupt members to replace and the CORRUPT alarms to disarm, in a cluster whose majority has intact data. */
export interface Corruption {
  /** IDs of the corrupt members, which have to be replaced. */
  readonly memberIds: readonly string[];
  /** IDs of the members that the alarm CORRUPT names. */
  readonly alarms: readonly string[];
}
