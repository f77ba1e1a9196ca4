import { counted, joinAnd } from "../../common/messages";
import type { Outcome } from "../check";
import { groupBy, type Group } from "../group-by";
import type { MemberStatus } from "../probes/member-status";
import type { CheckReport, CheckResult, VerificationReport } from "../report";

/** `cluster demo is healthy` */
export function verdictOf({ verdict, clusterName }: VerificationReport): string {
  const cluster = clusterName === undefined ? "the cluster" : `cluster ${clusterName}`;
  return {
    healthy: `${cluster} is healthy`,
    unhealthy: `${cluster} is unhealthy`,
    unreachable: `${cluster} is not reachable from this machine`,
  }[verdict];
}

/** The checks with these outcomes, in the order of the outcomes. */
export function checksWith(checks: readonly CheckReport[], ...outcomes: readonly Outcome[]): CheckReport[] {
  return outcomes.flatMap((selected) => checks.filter(({ outcome }) => outcome === selected));
}

/** `1 check failed, 2 warnings, 24 checks passed in 2.0 s`, with the skipped checks if none failed. */
export function countsOf({ checks, tookMs }: VerificationReport): string {
  const count = (outcome: Outcome): number => checksWith(checks, outcome).length;
  const [failed, warned, passed] = [count("failed"), count("warned"), count("passed")];
  // Not those without a member: they do not apply to this cluster. After a failure, they have the same cause.
  const skipped = checksWith(checks, "skipped").filter(({ results }) =>
    results.some((result) => subjectOf(result) !== undefined),
  ).length;
  const counts = [
    ...(failed > 0 ? [`${counted(failed, "check")} failed`] : []),
    ...(warned > 0 ? [counted(warned, "warning")] : []),
    ...(passed > 0 ? [`${counted(passed, "check")} passed`] : []),
    ...(skipped > 0 && failed === 0 ? [`${counted(skipped, "check")} skipped`] : []),
  ].join(", ");
  return `${counts} in ${(tookMs / 1000).toFixed(1)} s`;
}

const worstFirst = ["failed", "warned", "passed"] as const;

/** The worst outcome; `skipped` only if all were skipped. */
export function worstOutcome(outcomes: Iterable<Outcome>): Outcome {
  const given = new Set(outcomes);
  return worstFirst.find((outcome) => given.has(outcome)) ?? "skipped";
}

/** The role as etcd's documentation names it. */
export function roleOf({ isLeader, isLearner }: MemberStatus): "leader" | "learner" | "follower" {
  return isLeader ? "leader" : isLearner ? "learner" : "follower";
}

/** `12`, or `12 (10 applied)` if the member has not applied all entries. */
export function raftIndexOf({ raftIndex, raftAppliedIndex = raftIndex }: MemberStatus): string {
  return raftIndex === raftAppliedIndex ? String(raftIndex) : `${raftIndex} (${raftAppliedIndex} applied)`;
}

/** If there are more members, they are counted instead of named. */
const MAX_NAMED_MEMBERS = 3;

/** The same result for one or more members. */
export interface ResultGroup {
  /** `etcd-1 (http://…)`, `etcd-1, etcd-2 and etcd-3`, `etcd-3 and 41 more`; `undefined`: the cluster as a whole. */
  readonly subject: string | undefined;
  readonly reason: string;
  readonly remedy: string | undefined;
  /** Whether `subject` and `reason` omit details of some results. */
  readonly isAbridged: boolean;
  readonly results: readonly CheckResult[];
}

/**
 * Groups results that only differ in the member and in numbers, so that the same problem of 200 members is one line. Up
 * to three members with different numbers get one line each.
 */
export function groupResults(results: readonly CheckResult[]): ResultGroup[] {
  return [...groupBy(results, similarityKey).values()].flatMap((members) => {
    const isSame = new Set(members.map(({ reason, remedy }) => `${reason}\n${remedy ?? ""}`)).size === 1;
    return isSame || members.length > MAX_NAMED_MEMBERS
      ? [toGroup(members, isSame)]
      : members.map((member) => toGroup([member], true));
  });
}

/** The skipped results of all checks, grouped so that each member that does not respond is named once. */
export function groupSkipped(
  checks: readonly { readonly id: string; readonly results: readonly CheckResult[] }[],
): { readonly subject: string | undefined; readonly reason: string; readonly checkIds: readonly string[] }[] {
  const skipped = checks.flatMap(({ id, results }) =>
    groupResults(results.filter(({ outcome }) => outcome === "skipped")).map((group) => ({ id, group })),
  );
  const groups = groupBy(skipped, ({ group }) => JSON.stringify([group.subject, group.reason]));
  return [...groups.values()].map((same) => {
    const { subject, reason } = same[0].group;
    return { subject, reason, checkIds: same.map(({ id }) => id) };
  });
}

/** The member or endpoint of a result. */
export function subjectOf({ member, endpoint }: CheckResult): string | undefined {
  return member ?? endpoint;
}

function toGroup(results: Group<CheckResult>, isSame: boolean): ResultGroup {
  const [first] = results;
  const names = [...new Set(results.map(subjectOf).filter((name) => name !== undefined))];
  const others = results.length - 1;
  return {
    subject: isSame || results.length === 1 ? namesOf(names, first) : subjectOf(first),
    reason: isSame ? first.reason : `${first.reason}, and ${others} more`,
    remedy: first.remedy,
    isAbridged: !isSame || names.length > MAX_NAMED_MEMBERS,
    results,
  };
}

function namesOf(names: readonly string[], first: CheckResult): string | undefined {
  const [name] = names;
  if (names.length > MAX_NAMED_MEMBERS) return `${name} and ${names.length - 1} more`;
  if (names.length > 1) return joinAnd(names);
  return name !== undefined && first.member !== undefined && first.endpoint !== undefined
    ? `${name} (${first.endpoint})`
    : name;
}

/** The result without names and numbers. */
function similarityKey(result: CheckResult): string {
  const anonymous = (text: string): string =>
    [result.endpoint, result.member]
      .reduce<string>((left, name) => (name === undefined ? left : left.replaceAll(name, "…")), text)
      .replace(/\d+/g, "0");
  return JSON.stringify([result.outcome, anonymous(result.reason), anonymous(result.remedy ?? "")]);
}
