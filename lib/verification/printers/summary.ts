import { counted, joinAnd } from "../../common/messages";
import type { Outcome } from "../check";
import { groupBy, type Group } from "../group-by";
import type { CheckReport, CheckResult, VerificationReport } from "../report";

/** Returns the verdict as a phrase: `cluster shop on AWS is healthy`. */
export function verdictOf({ verdict, clusterName, location = "" }: VerificationReport): string {
  const cluster = clusterName === undefined ? "the cluster" : `cluster ${clusterName} ${location}`.trim();
  return {
    healthy: `${cluster} is healthy`,
    unhealthy: `${cluster} is unhealthy`,
    unreachable: `${cluster} is not reachable from this machine`,
  }[verdict];
}

/** Returns the checks that have one of the given `outcomes`, in the order of `outcomes`. */
export function checksWith(checks: readonly CheckReport[], ...outcomes: readonly Outcome[]): CheckReport[] {
  return outcomes.flatMap((selected) => checks.filter(({ outcome }) => outcome === selected));
}

/**
 * Returns a report's summary line: `1 check failed, 2 warnings, 24 checks passed in 2.0 s`. The line also names the
 * checks that apply to this cluster, but were skipped in whole or in part.
 */
export function countsOf({ checks, omittedChecks = [], tookMs }: VerificationReport): string {
  const count = (outcome: Outcome): number => checksWith(checks, outcome).length;
  const failed = count("failed");
  const warned = count("warned");
  const passed = count("passed");

  const counts: string[] = [];
  if (failed > 0) counts.push(`${counted(failed, "check")} failed`);
  if (warned > 0) counts.push(counted(warned, "warning"));
  if (passed > 0) counts.push(`${counted(passed, "check")} passed`);
  const summary = `${counts.join(", ")} in ${(tookMs / 1000).toFixed(1)} s`;

  const skipped = checksWith(checks, "skipped").filter(({ results }) => results.some(isGap));
  return [
    summary,
    ...named("skipped", [...skipped.map(({ id }) => id), ...omittedChecks]),
    ...named("partly skipped", partlySkipped(checks)),
  ].join("; ");
}

const isGap = ({ outcome, kind }: CheckResult): boolean => outcome === "skipped" && kind !== "not-applicable";

const named = (label: string, ids: readonly string[]): string[] =>
  ids.length === 0 ? [] : [`${label}: ${ids.join(", ")}`];

/** Returns the IDs of the checks that ran, but left something out. Members that have failed a check do not count. */
function partlySkipped(checks: readonly CheckReport[]): string[] {
  // Almost every check skips a member that is down, and the report already names that member.
  const failing = new Set<string | undefined>(
    checks
      .flatMap(({ results }) => results)
      .flatMap(({ outcome, endpoint }) => (outcome === "failed" ? (endpoint ?? []) : [])),
  );
  return checksWith(checks, "passed", "warned", "failed")
    .filter(({ results }) => results.some((result) => isGap(result) && !failing.has(result.endpoint)))
    .map(({ id }) => id);
}

const worstFirst = ["failed", "warned", "passed"] as const;

/** Returns the worst outcome of several results: `failed`, else `warned`, else `passed`, else `skipped`. */
export function worstOutcome(results: readonly CheckResult[]): Outcome {
  return worstFirst.find((worst) => results.some(({ outcome }) => outcome === worst)) ?? "skipped";
}

/** A check result that one or more members have in common, merged so that it is printed only once. */
export interface ResultGroup {
  /**
   * The affected members: `etcd-1 (http://…)` or `etcd-1, etcd-2 and etcd-3`; `undefined` for the cluster as a whole.
   */
  readonly subject: string | undefined;
  readonly reason: string;
  readonly remedy: string | undefined;
  readonly yaml?: readonly string[] | undefined;
}

/** Merges check results with the same reason and remedy into one entry that names the affected members. */
export function groupResults(results: readonly CheckResult[]): ResultGroup[] {
  const groups = groupBy(results, ({ reason, remedy }) => JSON.stringify([reason, remedy]));
  return [...groups.values()].map((same) => {
    const { reason, remedy, yaml } = same[0];
    return { subject: namesOf(same), reason, remedy, yaml };
  });
}

/**
 * Lists which checks were skipped for which members, and why. Checks with the same members and reason share one entry,
 * so that an unresponsive member is reported once instead of once per check.
 */
export function groupSkipped(checks: readonly CheckReport[]): (ResultGroup & { checkIds: string[] })[] {
  const skipped = checks.flatMap(({ id, results }) =>
    groupResults(results.filter(({ outcome }) => outcome === "skipped")).map((group) => ({ id, group })),
  );
  const groups = groupBy(skipped, ({ group }) => JSON.stringify([group.subject, group.reason]));
  return [...groups.values()].map((same) => ({ ...same[0].group, checkIds: same.map(({ id }) => id) }));
}

function namesOf(results: Group<CheckResult>): string | undefined {
  const names = [...new Set(results.flatMap(({ member, endpoint }) => member ?? endpoint ?? []))];
  if (names.length > 1) return joinAnd(names);
  const { member, endpoint } = results[0];
  return member !== undefined && endpoint !== undefined ? `${member} (${endpoint})` : names[0];
}
