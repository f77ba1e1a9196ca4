import { settle, type Endpoint } from "../../client";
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
  type CheckedMember,
  type Finding,
} from "../check";
import { groupBy } from "../group-by";
import { hashEach, isCostlyToHash, lowestRevision } from "../probes/hashes";
import { getStatus, type MemberStatus } from "../probes/member-status";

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
      if (!answer.ok) notAsked.push({ ...noResponse, endpoint });
      // `isRPCSupportedForLearner` in https://github.com/etcd-io/etcd/blob/main/server/etcdserver/api/v3rpc/util.go
      else if (answer.value.isLearner) notAsked.push(skipped("learners do not support hashes", endpoint));
      else members.push({ endpoint, client, status: answer.value });
    }
    const clusters = groupBy(members, ({ status }) => status.clusterId);
    const compared = [...clusters.values()].map((cluster) => compare(cluster, context));
    return [...(await Promise.all(compared)).flat(), ...notAsked];
  },
};

async function compare(members: readonly ComparedMember[], context: CheckContext): Promise<Finding[]> {
  if (groupBy(members, ({ status }) => status.memberId).size === 1) {
    return [notApplicable("no other member to compare with")];
  }

  const isCostly = isCostlyToHash(members);
  if (isCostly && context.evenIfLarge !== true) {
    const reason = `not compared, because requests may pause with a database of this size; to compare now, run ${quotedCommand("verify --checks same-data")}`;
    return [{ ...skipped(reason), kind: "not-compared" }];
  }

  // Hashes also differ during a compaction.
  const first = await hashAll(members, context);
  return checkHashes(needsRepeat(first) ? await hashAgain(members, context) : first, isCostly);
}

async function hashAgain(members: readonly ComparedMember[], context: CheckContext): Promise<Round> {
  const again = members.map(async (member) => {
    const answer = await settle(getStatus(member.client));
    return answer.ok ? { ...member, status: answer.value } : member;
  });
  return hashAll(await Promise.all(again), context);
}

async function hashAll(members: readonly ComparedMember[], context: CheckContext): Promise<Round> {
  const revision = lowestRevision(members);
  const answers = await hashEach(members, revision, context);
  const hashed: Hashed[] = [];
  const notHashed: Finding[] = [];
  for (const [index, { endpoint, status }] of members.entries()) {
    const answer = answers[index]!;
    if (answer.ok) hashed.push({ endpoint, version: status.version, ...answer.value });
    else
      notHashed.push({
        ...skipped(`no hash: ${answer.problem.message}`, endpoint),
        kind: answer.problem.kind,
      });
  }
  return { revision, hashed, notHashed };
}

/** Whether the hashes differ, or a compaction made them incomparable. */
const needsRepeat = ({ hashed, notHashed }: Round): boolean =>
  new Set(hashed.map(({ hash, compactRevision }) => `${hash} ${compactRevision}`)).size > 1 ||
  notHashed.some(({ kind }) => kind === "compacted");

export function checkHashes({ revision, hashed, notHashed }: Round, isCostly = false): Finding[] {
  const compactions = groupLabels(hashed, ({ compactRevision }) => String(compactRevision));
  const [compactRevision] = bySize(compactions)[0] ?? [];
  const isComparable = (member: Hashed): boolean => String(member.compactRevision) === compactRevision;
  const compacted = hashed.filter((member) => !isComparable(member));
  const notCompared = [
    ...notHashed,
    ...compacted.map(({ endpoint }) => skipped("compacted during the check", endpoint)),
  ];
  return [...checkComparable(revision, hashed.filter(isComparable), isCostly), ...notCompared];
}

function checkComparable(revision: bigint, hashed: readonly Hashed[], isCostly: boolean): Finding[] {
  const groups = bySize(groupLabels(hashed, ({ hash }) => hex(hash)));
  const [largest, second] = groups;
  if (largest === undefined) return [{ ...skipped("not compared"), kind: "not-compared" }];
  const [hash, labels] = largest;
  if (second === undefined) {
    return hashed.length === 1
      ? [{ ...skipped(`no other member to compare ${joinAnd(labels)} with`), kind: "not-compared" }]
      : [passed(`hash ${hash} at revision ${revision}`)];
  }
  const hasMajority = labels.length * 2 > hashed.length;
  const { outcome, remedy } = severityOf(
    hashed,
    corruptionRemedy(hasMajority, isCostly ? second[1][0] : undefined),
  );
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

/**
 * @param hasMajority whether most members have the same data; `undefined` if that is unknown
 * @param toRoll a member whose data differs, if an `up` without changes would not compare it
 */
export function corruptionRemedy(hasMajority?: boolean, toRoll?: string): string {
  // Without a definition, `up` and `restore` would change a different cluster.
  if (!hasDefinition())
    return `If cdktf-etcd deployed this cluster, run \`verify\` with its definition. Otherwise, remove the member whose data differs (${quotedCommand("etcdctl endpoint hashkv")}), run ${quotedCommand("etcdctl alarm disarm")}, and add the member again with an empty data directory: ${docs}.`;

  if (hasMajority === false) return noMajorityRemedy(toRoll !== undefined);

  const command = quotedCommand(toRoll === undefined ? "up" : `roll ${toRoll}`);
  const repair = `Run ${command}. It replaces data that differs from the majority's, keeps the old copy, and disarms the alarm CORRUPT.`;
  return hasMajority ? repair : `${repair} If no majority has the same data, run ${saveAndRestore()}`;
}

/** @param isCostly whether backups do not compare the data, so that a new one could save the damage as regular */
export const noMajorityRemedy = (isCostly: boolean): string =>
  isCostly
    ? `Run ${quotedCommand("restore --from NAME")} with a backup from before the damage. Recent backups can contain it: see docs/recovery.md#corrupt-members.`
    : `Run ${saveAndRestore()}`;

const saveAndRestore = (): string =>
  `${quotedCommand("backup take")}, which saves each version of the data. Then run ${quotedCommand("restore")} for the latest regular backup, or add --from NAME for one of these versions.`;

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
