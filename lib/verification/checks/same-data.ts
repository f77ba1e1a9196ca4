import type { ICallable } from "etcd3";
import { settle, type CallOptions, type Endpoint } from "../../client";
import { hasDefinition, quotedCommand } from "../../common/advice";
import { humanizeBytes, joinAnd } from "../../common/messages";
import {
  describeGroups,
  groupLabels,
  noResponse,
  passed,
  skipped,
  type Check,
  type CheckedMember,
  type Finding,
} from "../check";
import { groupBy } from "../group-by";
import { getStatus, type MemberStatus } from "../probes/member-status";

/**
 * etcd's default quota (https://etcd.io/docs/v3.5/dev-guide/limit/). Hashing takes 0.1 to 0.2 s per GB in memory, and
 * much longer from a disk. During this time, etcd 3.4 does not commit writes.
 */
const largestHashedBytes = 2 * 2 ** 30;

const docs = "https://etcd.io/docs/v3.5/op-guide/data_corruption/";

/** A member with its latest status. */
interface ComparedMember extends Pick<CheckedMember, "endpoint" | "client"> {
  readonly status: MemberStatus;
}

/** The hash of a member's data. */
export interface Hashed {
  readonly endpoint: Endpoint;
  readonly version: string;
  readonly hash: number;
  /** Hashes are only comparable if this is the same; -1 if nothing has been compacted. */
  readonly compactRevision: bigint;
}

/** The hashes of all members at the same revision. */
interface Round {
  readonly revision: bigint;
  readonly hashed: readonly Hashed[];
  readonly notHashed: readonly Finding[];
}

/**
 * The same check as etcd's own (`--experimental-corrupt-check-time`, server/etcdserver/corrupt.go): each member hashes
 * its keys at a revision that all members have.
 */
export const sameData: Check = {
  id: "same-data",
  title: "data consistency",
  run: async (context) => {
    const members: ComparedMember[] = [];
    const notAsked: Finding[] = [];
    for (const { endpoint, client, status } of context.members) {
      const answer = await status;
      const finding = answer.ok ? skipIfNotHashed(answer.value) : noResponse;
      if (finding !== undefined) notAsked.push({ ...finding, endpoint });
      else if (answer.ok) members.push({ endpoint, client, status: answer.value });
    }
    const clusters = groupBy(members, ({ status }) => status.clusterId);
    const compared = [...clusters.values()].map(compare);
    return [...(await Promise.all(compared)).flat(), ...notAsked];
  },
};

function skipIfNotHashed({
  isLearner,
  dbSizeBytes,
  dbSizeInUseBytes = dbSizeBytes,
}: MemberStatus): Finding | undefined {
  // `isRPCSupportedForLearner` in https://github.com/etcd-io/etcd/blob/main/server/etcdserver/api/v3rpc/util.go
  if (isLearner) return skipped("learners do not support hashes");
  if (dbSizeInUseBytes <= largestHashedBytes) return undefined;
  const command = quotedCommand("etcdctl endpoint hashkv --command-timeout=10m");
  return skipped(
    `database too large to hash online (${humanizeBytes(dbSizeInUseBytes)}); run ${command} off-peak`,
  );
}

/** Repeats the comparison if the hashes differ, because they also differ during a compaction. */
async function compare(members: readonly ComparedMember[]): Promise<Finding[]> {
  const first = await hashAll(members);
  return checkHashes(needsRepeat(first) ? await hashAgain(members) : first);
}

async function hashAgain(members: readonly ComparedMember[]): Promise<Round> {
  const again = members.map(async (member) => {
    const answer = await settle(getStatus(member.client));
    return answer.ok ? { ...member, status: answer.value } : member;
  });
  return hashAll(await Promise.all(again));
}

async function hashAll(members: readonly ComparedMember[]): Promise<Round> {
  const revision = lowestRevision(members);
  const answers = await Promise.all(
    members.map(async (member) => ({ ...member, answer: await settle(hashKv(member.client, revision)) })),
  );
  const hashed: Hashed[] = [];
  const notHashed: Finding[] = [];
  for (const { endpoint, status, answer } of answers) {
    if (answer.ok) hashed.push({ endpoint, version: status.version, ...answer.value });
    else
      notHashed.push({
        ...skipped(`no hash: ${answer.problem.message}`, endpoint),
        kind: answer.problem.kind,
      });
  }
  return { revision, hashed, notHashed };
}

/** The latest revision that all of these members have. */
export const lowestRevision = (members: readonly { readonly status: MemberStatus }[]): bigint =>
  members.map(({ status }) => status.revision).reduce((lowest, value) => (value < lowest ? value : lowest));

/** Whether the hashes differ, or a compaction made them incomparable. */
const needsRepeat = ({ hashed, notHashed }: Round): boolean =>
  new Set(hashed.map(({ hash, compactRevision }) => `${hash} ${compactRevision}`)).size > 1 ||
  notHashed.some(({ kind }) => kind === "compacted");

export function checkHashes({ revision, hashed, notHashed }: Round): Finding[] {
  const compactions = groupLabels(hashed, ({ compactRevision }) => String(compactRevision));
  const [compactRevision] = bySize(compactions)[0] ?? [];
  const isComparable = (member: Hashed): boolean => String(member.compactRevision) === compactRevision;
  const compacted = hashed.filter((member) => !isComparable(member));
  const notCompared = [
    ...notHashed,
    ...compacted.map(({ endpoint }) => skipped("compacted during the check", endpoint)),
  ];
  return [
    ...checkComparable(revision, hashed.filter(isComparable), notCompared.length === 0),
    ...notCompared,
  ];
}

function checkComparable(revision: bigint, hashed: readonly Hashed[], isAll: boolean): Finding[] {
  const groups = bySize(groupLabels(hashed, ({ hash }) => hex(hash)));
  const [largest, second] = groups;
  if (largest === undefined) return [];
  const [hash, labels] = largest;
  if (second === undefined) {
    return hashed.length === 1 && !isAll
      ? [skipped(`no other member to compare ${joinAnd(labels)} with`)]
      : [passed(`hash ${hash} at revision ${revision}`)];
  }
  const hasMajority = labels.length * 2 > hashed.length;
  const { outcome, remedy } = severityOf(hashed, corruptionRemedy(hasMajority));
  if (!hasMajority) {
    const reason = `the members have different data at revision ${revision} (${describeGroups(groups)})`;
    return [{ outcome, kind: "different-data", reason, remedy, lasting: true }];
  }
  return hashed
    .filter((member) => hex(member.hash) !== hash)
    .map((member) => ({
      outcome,
      kind: "different-data",
      endpoint: member.endpoint,
      reason: `data differs from ${joinAnd(labels)}: hash ${hex(member.hash)} instead of ${hash} at revision ${revision}`,
      remedy,
      lasting: true,
    }));
}

/** @param hasMajority whether most members have the same data; `undefined` if that is unknown */
export function corruptionRemedy(hasMajority?: boolean): string {
  // Without a definition, `up` and `restore` would change a different cluster.
  if (!hasDefinition())
    return `If cdktf-etcd deployed this cluster, run \`verify\` with its definition. Otherwise, remove the member whose data differs (${quotedCommand("etcdctl endpoint hashkv")}), run ${quotedCommand("etcdctl alarm disarm")}, and add the member again with an empty data directory: ${docs}.`;
  const [up, take, restore] = ["up", "backup take", "restore"].map((words) => quotedCommand(words));
  const repair = `Run ${up}. It replaces data that differs from the majority's, keeps the old copy, and disarms the alarm CORRUPT.`;
  const goBack = `${take}, which saves each version of the data. Then run ${restore} for the latest regular backup, or add --from NAME for one of these versions.`;
  if (hasMajority === undefined) return `${repair} If no majority has the same data, run ${goBack}`;
  return hasMajority ? repair : `Run ${goBack}`;
}

function severityOf(hashed: readonly Hashed[], remedy: string): Pick<Finding, "outcome" | "remedy"> {
  const versions = new Set(hashed.map(({ version }) => version));
  // Only some releases keep a tombstone at the compacted revision: https://github.com/etcd-io/etcd/pull/18274
  return versions.size > 1
    ? {
        outcome: "warned",
        remedy: `Different releases may hash the same data differently (${joinAnd([...versions])}). Finish the upgrade, compact, and verify again.`,
      }
    : { outcome: "failed", remedy };
}

const bySize = (groups: ReadonlyMap<string, readonly string[]>): (readonly [string, readonly string[]])[] =>
  [...groups].sort(([, one], [, other]) => other.length - one.length);

const hex = (hash: number): string => hash.toString(16).padStart(8, "0");

/** The hash of all keys of this member at a revision; 0 is the latest one. */
export async function hashKv(
  client: CheckedMember["client"],
  revision: bigint,
  call: CallOptions = {},
): Promise<{ hash: number; compactRevision: bigint }> {
  const reply = await client.call(
    (etcd, options) => {
      // hashKV() of etcd3 fails with a TypeError, because it calls a method that does not exist.
      const { client: calls } = etcd.maintenance as unknown as { client: ICallable<unknown> };
      return calls.exec<HashKvReply>("Maintenance", "hashKv", { revision: String(revision) }, options);
    },
    { ...call, needsQuorum: false },
  );
  return { hash: reply.hash, compactRevision: BigInt(reply.compact_revision) };
}

interface HashKvReply {
  readonly hash: number;
  /** -1 if nothing has been compacted yet. */
  readonly compact_revision: string;
}
