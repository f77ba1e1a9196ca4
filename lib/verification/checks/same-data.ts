import { settle, type Endpoint } from "../../client";
import { getStatus } from "../../client/member-status";
import { hasDefinition, quotedCommand } from "../../common/advice";
import { joinAnd } from "../../common/messages";
import {
  describeGroups,
  groupLabels,
  noResponse,
  notApplicable,
  passed,
  skipped,
  type Check,
  type CheckContext,
  type Finding,
} from "../check";
import { groupBy } from "../group-by";
import { hashRound, isCostlyToHash, lowestRevision, type HashedMember } from "../probes/hashes";

const docs = "https://etcd.io/docs/v3.5/op-guide/data_corruption/";

/** The hash of a member's data. */
interface Hashed {
  readonly endpoint: Endpoint;
  readonly version: string;
  readonly hash: number;
}

/**
 * Checks that all voting members have the same data. This works like etcd's own check
 * (`--experimental-corrupt-check-time`, server/etcdserver/corrupt.go): each member hashes its keys at a revision that
 * all members have.
 */
export const sameData: Check = {
  id: "same-data",
  title: "data consistency",
  run: async (context) => {
    const members: HashedMember[] = [];
    const notAsked: Finding[] = [];
    for (const { endpoint, client, status } of context.members) {
      const answer = await status;
      if (!answer.ok) notAsked.push({ ...noResponse, endpoint });
      // `isRPCSupportedForLearner` in https://github.com/etcd-io/etcd/blob/main/server/etcdserver/api/v3rpc/util.go
      else if (answer.value.isLearner) notAsked.push(skipped("learners do not support hashes", endpoint));
      else members.push({ client, status: answer.value });
    }

    const clusters = groupBy(members, ({ status }) => status.clusterId);
    const compared = [...clusters.values()].map((cluster) => compare(cluster, context));
    return [...(await Promise.all(compared)).flat(), ...notAsked];
  },
};

async function compare(members: readonly HashedMember[], context: CheckContext): Promise<Finding[]> {
  if (groupBy(members, ({ status }) => status.memberId).size === 1) {
    return [notApplicable("no other member to compare with")];
  }

  const isCostly = isCostlyToHash(members);
  if (isCostly && context.evenIfLarge !== true) {
    const reason = `not compared by this check, because requests may pause with a database of this size; to compare now, run ${quotedCommand("verify --checks same-data")}`;
    return [{ ...skipped(reason), kind: "not-compared" }];
  }

  const first = await hashRound(members, lowestRevision(members), context);
  const isCompacted = first.some(({ hash, problem }) =>
    problem === undefined ? hash === undefined : problem.kind === "compacted",
  );
  const differ = new Set(first.flatMap(({ hash }) => hash ?? [])).size > 1;
  if (!isCompacted && !differ) return checkHashes(first, isCostly);

  // Hashes also differ during a compaction.
  const again = await Promise.all(members.map(withLatestStatus));
  // A single write spoils the round of an idle cluster, and would hide a difference.
  const previous = differ ? [] : first;
  return checkHashes(await hashRound(again, lowestRevision(again), { ...context, previous }), isCostly);
}

async function withLatestStatus(member: HashedMember): Promise<HashedMember> {
  const answer = await settle(getStatus(member.client));
  return answer.ok ? { ...member, status: answer.value } : member;
}

export function checkHashes(members: readonly HashedMember[], isCostly = false): Finding[] {
  // The user has asked for this comparison, and a member without a hash may be the one with a bad disk.
  const outcome = isCostly ? "warned" : "skipped";
  const hashed: Hashed[] = [];
  const notCompared: Finding[] = [];
  for (const { client, status, hash, problem } of members) {
    const { endpoint } = client;
    const reason = problem === undefined ? "compacted during the check" : `no hash: ${problem.message}`;
    if (hash !== undefined) hashed.push({ endpoint, version: status.version, hash });
    else notCompared.push({ outcome, reason, endpoint, kind: problem?.kind });
  }
  return [...checkComparable(lowestRevision(members), hashed, isCostly), ...notCompared];
}

function checkComparable(revision: bigint, hashed: readonly Hashed[], isCostly: boolean): Finding[] {
  const groups = bySize(groupLabels(hashed, ({ hash }) => hex(hash)));
  const [largest, second] = groups;
  if (largest === undefined) return [{ ...skipped("not compared"), kind: "not-compared" }];

  const [hash, labels] = largest;
  if (second === undefined) {
    if (hashed.length > 1) return [passed(`hash ${hash} at revision ${revision}`)];
    return [{ ...skipped(`no other member to compare ${joinAnd(labels)} with`), kind: "not-compared" }];
  }

  const hasMajority = labels.length * 2 > hashed.length;
  const toRoll = isCostly ? second[1][0] : undefined;
  const severity = severityOf(hashed, corruptionRemedy(hasMajority, toRoll));
  const difference = { ...severity, kind: "different-data", permanent: true } as const;
  if (!hasMajority) {
    const reason = `the members have different data at revision ${revision} (${describeGroups(groups)})`;
    return [{ ...difference, reason }];
  }

  return hashed
    .filter((member) => hex(member.hash) !== hash)
    .map((member) => ({
      ...difference,
      endpoint: member.endpoint,
      reason: `data differs from ${joinAnd(labels)}: hash ${hex(member.hash)} instead of ${hash} at revision ${revision}`,
    }));
}

/**
 * Returns advice for repairing a cluster whose members have different data.
 *
 * @param hasMajority whether most members have the same data; `undefined` if that is unknown
 * @param toRoll the corrupt member's name; pass it only if the database is too large for automatic repair
 */
export function corruptionRemedy(hasMajority?: boolean, toRoll?: string): string {
  // Without a definition, `up` and `restore` would change a different cluster.
  if (!hasDefinition()) {
    return `If cdktf-etcd deployed this cluster, run \`verify\` with its definition. Otherwise, remove the member whose data differs (${quotedCommand("etcdctl endpoint hashkv")}), run ${quotedCommand("etcdctl alarm disarm")}, and add the member again with an empty data directory: ${docs}.`;
  }

  if (hasMajority === false) return noMajorityRemedy(toRoll !== undefined);

  // `up` does not check a large database for corruption, so the user must name the member with `roll`.
  const command = quotedCommand(toRoll === undefined ? "up" : `roll ${toRoll}`);
  const repair = `Run ${command}. It replaces data that differs from the majority's, keeps the old copy, and disarms the alarm CORRUPT.`;
  return hasMajority ? repair : `${repair} If no majority has the same data, run ${saveAndRestoreRemedy()}`;
}

/**
 * Returns advice to restore a backup, for a corrupt cluster in which no majority of members has the same data.
 *
 * @param isCostly whether the database is too large to check for corruption at each backup
 */
export const noMajorityRemedy = (isCostly: boolean): string =>
  // Unchecked backups may be corrupt too. `backup take` is omitted, as it could save the damage as a regular backup.
  isCostly
    ? `Run ${quotedCommand("restore --from NAME")} with a backup from before the damage. Recent backups can contain it: see docs/recovery.md#corrupt-members.`
    : `Run ${saveAndRestoreRemedy()}`;

const saveAndRestoreRemedy = (): string =>
  `${quotedCommand("backup take")}, which saves each version of the data. Then run ${quotedCommand("restore")} for the latest regular backup, or add --from NAME for one of these versions.`;

function severityOf(hashed: readonly Hashed[], remedy: string): Pick<Finding, "outcome" | "remedy"> {
  const versions = new Set(hashed.map(({ version }) => version));
  if (versions.size <= 1) return { outcome: "failed", remedy };

  // Only some releases keep a tombstone at the compacted revision: https://github.com/etcd-io/etcd/pull/18274
  return {
    outcome: "warned",
    remedy: `Different releases may hash the same data differently (${joinAnd([...versions])}). Finish the upgrade, compact, and verify again.`,
  };
}

const bySize = (groups: ReadonlyMap<string, readonly string[]>): (readonly [string, readonly string[]])[] =>
  [...groups].sort(([, a], [, b]) => b.length - a.length);

const hex = (hash: number): string => hash.toString(16).padStart(8, "0");
