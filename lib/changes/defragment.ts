import { EndpointProblem, type ClusterClient, type MemberClient } from "../client";
import { getStatus, listMembers, type ListedMember, type MemberStatus } from "../client/member-status";
import { failureTolerance } from "../cluster/cluster";
import { ExternalError } from "../common/errors";
import { DELETE_OLD_DATA, humanizeBytes, joinAnd, quoteForShell } from "../common/messages";
import { humanizeDuration } from "../common/time";
import type { ClusterConnection } from "../verification";
import { haveSameAddress } from "../verification/addresses";
import { votersOf } from "./cluster-state";
import { downtimeError } from "./guards";
import { untilHealthy, type WaitOptions } from "./health";
import { handOver, moveLeader, type Handover } from "./leadership";
import {
  earlierPause,
  requireShortPause,
  requireSmallDatabases,
  shortestLeaseSeconds,
  type Pause,
} from "./lease-risk";

export interface DefragmentedMember {
  readonly name: string;
  readonly bytesBefore: number;
  readonly bytesAfter: number;
  /** Why the member was not defragmented; undefined if it was. */
  readonly skipped?: string | undefined;
}

interface DefragmentOptions extends WaitOptions {
  readonly allowDowntime: boolean;
  /** Whether to defragment even if leases could expire meanwhile. */
  readonly allowLeaseExpiry: boolean;
  /**
   * Whether a member is worth defragmenting.
   *
   * @default - at least 5% of its database is free, or the NOSPACE alarm is active
   */
  readonly shouldDefragment?: (status: MemberStatus) => boolean;
}

/** Timeout for defragmenting one member. etcd copies the whole database, which can take minutes. */
const CALL_TIMEOUT_MS = 3_600_000;
/** Percentage of a database file that must be unused for defragmenting to be worthwhile. */
const MIN_FREE_PERCENT = 5;
/** Size of one etcd write-ahead log file. It is added as a margin to the disk space that defragmenting needs. */
const LOG_FILE_BYTES = 64e6;

/**
 * Defragments one member at a time, the leader last. A member does not respond while it is defragmented, so the leader
 * first hands over to another member.
 *
 * @param client is connected to all members of `connection`
 * @throws {LeaseRiskError} if a lease could expire, by the size of the database or by the last member's pause, and
 * that is not allowed
 * @throws {UsageError} if the quorum needs every member, and downtime is not allowed
 * @throws {ExternalError} if the members stay unhealthy, or an endpoint seems to be a load balancer that hides members
 */
export async function defragment(
  client: ClusterClient,
  connection: ClusterConnection,
  { allowDowntime, allowLeaseExpiry, shouldDefragment = hasFreeSpace, ...wait }: DefragmentOptions,
): Promise<DefragmentedMember[]> {
  const { signal, onLine, timeoutMs } = wait;
  const problem = "members can only be defragmented while all of them are healthy";
  const actions: Omit<Handover, "leader" | "next"> = {
    moveLeader: (to) => moveLeader(client, to),
    untilHealthy: (options) => untilHealthy(connection, { ...options, signal, onLine }),
    onLine,
  };
  const checked = await actions.untilHealthy({ timeoutMs, problem });

  const members = await Promise.all(
    client.all.map(async (member) => ({ member, status: await getStatus(member) })),
  );
  const leaderLast = members.toSorted((a, b) => Number(a.status.isLeader) - Number(b.status.isLeader));

  const voter = leaderLast.findLast(({ status }) => !status.isLearner);
  const due = checked.filter((status) => reasonToSkip(status, shouldDefragment) === undefined);
  const protectsLeases = !allowLeaseExpiry && due.length > 0 && !checked.some(isFull);
  const readTtlSeconds = async (): Promise<number> =>
    protectsLeases && voter !== undefined ? shortestLeaseSeconds(voter) : Infinity;
  let ttlSeconds = await readTtlSeconds();
  // This refusal comes first, because the name of the option that overrides both only suggests an outage.
  requireSmallDatabases(due, ttlSeconds);

  const listed = (await client.hedged(listMembers)).value;
  if (failureTolerance(votersOf(listed).length) === 0) {
    const outage =
      "the cluster is down while a member is defragmented, because the quorum needs every member";
    if (!allowDowntime) throw downtimeError(`${outage}; nothing was changed`);
    onLine(outage);
  }

  const names = new Map(listed.map(({ id, name }) => [id, name]));
  const named = leaderLast.map(({ member, status }) => ({
    member,
    name: names.get(status.memberId) ?? member.endpoint.url,
  }));
  let lastPause = Number.isFinite(ttlSeconds) ? await earlierPause(named, connection) : undefined;

  const results: DefragmentedMember[] = [];
  /** The endpoint at which each member answered, by member ID. Several endpoints can lead to the same member. */
  const reached = new Map<string, string>();
  for (const { member } of leaderLast) {
    const before = await getStatus(member);
    if (reached.has(before.memberId)) continue;
    reached.set(before.memberId, member.endpoint.url);

    const name = names.get(before.memberId) ?? member.endpoint.url;
    const skipped = reasonToSkip(before, shouldDefragment);
    if (skipped !== undefined) {
      onLine(`${name}: skipped, ${skipped}`);
      results.push({ name, bytesBefore: before.dbSizeBytes, bytesAfter: before.dbSizeBytes, skipped });
      continue;
    }

    if (lastPause !== undefined) {
      // Leases may have been granted since. The earlier ones still count, because one that has expired is not listed.
      ttlSeconds = Math.min(ttlSeconds, await readTtlSeconds());
      requireShortPause(lastPause, name, ttlSeconds);
    }
    if (before.isLeader) await handOverFirst(before.memberId, listed, checked, actions);
    lastPause = await defragmentMember(member, name, before);

    const took = humanizeDuration(lastPause.durationMs);
    const { dbSizeBytes } = await getStatus(member);
    onLine(`${name}: ${humanizeBytes(before.dbSizeBytes)} → ${humanizeBytes(dbSizeBytes)} in ${took}`);
    results.push({ name, bytesBefore: before.dbSizeBytes, bytesAfter: dbSizeBytes });
    await actions.untilHealthy({ timeoutMs, problem });
  }

  reportMissed(listed, reached, onLine);
  return results;
}

async function defragmentMember(member: MemberClient, name: string, status: MemberStatus): Promise<Pause> {
  const startedAt = performance.now();
  // The free disk space cannot be checked in advance, because etcd does not report it.
  await member
    .call((etcd, call) => etcd.maintenance.defragment(call), {
      callTimeoutMs: CALL_TIMEOUT_MS,
      needsQuorum: false,
    })
    .catch((error: unknown) => explainFullDisk(error, name, status));
  return { name, durationMs: performance.now() - startedAt };
}

/**
 * Rethrows a defragmentation error. If the disk is full, it adds the advice to delete the incomplete database copy,
 * which etcd keeps until it restarts.
 */
function explainFullDisk(cause: unknown, name: string, status: MemberStatus): never {
  if (!(cause instanceof EndpointProblem) || !/no space left|disk quota exceeded/.test(cause.detail)) {
    throw cause;
  }

  const [, file = "member/snap/db.tmp.* in its data directory"] =
    /^write (.*\/db\.tmp\.\d+): /.exec(cause.message) ?? [];
  const needed = humanizeBytes((status.dbSizeInUseBytes ?? status.dbSizeBytes) + LOG_FILE_BYTES);
  throw new ExternalError(`the disk of ${name} is full: defragmenting needs ${needed} of free space`, {
    remedy: `on ${name}, delete the incomplete copy now: ${file}\nthen make room, and run the same command again\nto make room, ${DELETE_OLD_DATA}`,
    cause,
  });
}

/**
 * Warns about voting members that were not defragmented because none of the given endpoints leads to them.
 *
 * @throws {ExternalError} instead of warning, if an endpoint looks like a load balancer. A user who passes a load
 * balancer expects all members to be defragmented.
 */
function reportMissed(
  listed: readonly ListedMember[],
  reached: ReadonlyMap<string, string>,
  onLine: WaitOptions["onLine"],
): void {
  const voters = listed.filter(({ isLearner, name }) => !isLearner && name !== "");
  const missed = voters.filter(({ id }) => !reached.has(id));
  if (missed.length === 0) return;

  const were = missed.length === 1 ? "was" : "were";
  const message = `${joinAnd(missed.map(({ name }) => name))} ${were} not defragmented`;

  const ownersOf = (endpoint: string): string[] =>
    listed
      .filter(({ clientUrls }) => clientUrls.some((url) => haveSameAddress(url, endpoint)))
      .map(({ id }) => id);
  const [, indirect] = [...reached].find(([id, endpoint]) => ownersOf(endpoint).join() !== id) ?? [];
  if (indirect === undefined) {
    const count = voters.length - missed.length;
    onLine(`warning: ${message}: the endpoints lead to only ${count} of ${voters.length} members`);
    return;
  }

  const urls = new Set(voters.flatMap(({ clientUrls }) => clientUrls.slice(0, 1)));
  const example = urls.size === voters.length ? `: --endpoints ${quoteForShell([...urls].join(","))}` : "";
  throw new ExternalError(
    `${message}: ${indirect} may be a load balancer, and leads to one member at a time`,
    {
      remedy: `use the client URL of each member${example}`,
    },
  );
}

function reasonToSkip(
  status: MemberStatus,
  shouldDefragment: (status: MemberStatus) => boolean,
): string | undefined {
  if (status.isLearner) return "a learner cannot be defragmented";
  if (shouldDefragment(status)) return undefined;
  return `${Math.floor(freePercent(status))}% of ${humanizeBytes(status.dbSizeBytes)} is free`;
}

/** Returns the percentage of a database file that is unused; 100 before etcd 3.4, which does not report the usage. */
const freePercent = ({ dbSizeBytes, dbSizeInUseBytes = 0 }: MemberStatus): number =>
  (100 * (dbSizeBytes - dbSizeInUseBytes)) / dbSizeBytes;

/**
 * Whether a member is worth defragmenting: at least 5% of its database is free, or the NOSPACE alarm is active. At the
 * quota, even a little reclaimed space lets writes continue.
 */
const hasFreeSpace = (status: MemberStatus): boolean =>
  freePercent(status) >= MIN_FREE_PERCENT || isFull(status);

const isFull = ({ alarms }: MemberStatus): boolean => alarms.some(({ type }) => type === "NOSPACE");

/** Moves the leadership to another voter, if there is one, before the leader is defragmented. Throws if that fails. */
async function handOverFirst(
  leaderId: string,
  listed: readonly ListedMember[],
  checked: readonly MemberStatus[],
  actions: Omit<Handover, "leader" | "next">,
): Promise<void> {
  const leader = listed.find(({ id }) => id === leaderId);
  const isChecked = ({ id }: ListedMember): boolean => checked.some(({ memberId }) => memberId === id);
  // With --endpoints, the others may not have been checked. If the next leader does not respond, etcd reports an error.
  const others = votersOf(listed).filter(({ id }) => id !== leaderId);
  const next = others.find(isChecked) ?? others[0];
  if (leader === undefined || next === undefined) return;

  const cause = await handOver({ ...actions, leader, next });
  if (cause === undefined) return;
  throw new ExternalError(`the leader was not defragmented, because it cannot hand over to ${next.name}`, {
    remedy: `check ${next.name}, and run the same command again`,
    cause,
  });
}
