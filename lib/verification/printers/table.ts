import { createColors } from "picocolors";
import { escapeText, oneLine } from "../../common/messages";
import type { Outcome } from "../check";
import { groupBy } from "../group-by";
import type { CheckReport, PrinterOptions, VerificationReport } from "../report";
import type { ProgressEvent } from "../wait-until-healthy";
import { renderMembers } from "./status-table";
import { checksWith, countsOf, groupResults, groupSkipped, verdictOf, type ResultGroup } from "./summary";
import { wrap, type Span } from "./text";

const DEFAULT_COLUMNS = 100;

/**
 * Renders a verification report as text: a table of members, the problems with their remedies, and whether the cluster
 * is healthy. By default that verdict comes last, where it stays visible in a terminal.
 */
export function renderTable(
  report: VerificationReport,
  { color = false, columns = 0, verbose = false, verdictFirst = false, notes = [] }: PrinterOptions = {},
): string {
  const lines = new ReportLines(color, columns === 0 ? DEFAULT_COLUMNS : columns);
  const checks = (...outcomes: readonly Outcome[]): CheckReport[] => checksWith(report.checks, ...outcomes);

  const others = [
    ...report.checks.flatMap(passedParts).flatMap((check) => lines.ofCheck(check)),
    ...withSameReason(checks("skipped")).flatMap((check) => lines.ofCheck(check)),
    ...groupSkipped(checks("passed", "warned", "failed")).flatMap((group) => lines.ofSkipped(group)),
  ];
  // "Healthy" must not suggest that the data was compared.
  const notCompared = checks("skipped").filter(({ results }) =>
    results.some(({ kind }) => kind === "not-compared"),
  );
  const details = verbose ? others : notCompared.flatMap((check) => lines.ofCheck(check));

  const members = [renderMembers(report.endpoints)];
  const problems = verdictFirst ? checks("failed", "warned") : checks("warned", "failed");
  const problemLines = problems.flatMap((check) => lines.ofProblem(check));
  const verdict = [...notes.map(oneLine), ...lines.ofVerdict(report)];

  const layout = verdictFirst ? [verdict, problemLines, details] : [members, details, problemLines, verdict];
  return layout
    .filter((paragraph) => paragraph.length > 0)
    .map((paragraph) => paragraph.join("\n"))
    .join("\n\n");
}

/** Returns a health check's rows for the "passed" section of a verbose report; empty if nothing passed. */
function passedParts(check: CheckReport): CheckReport[] {
  const measurements = check.results.filter(({ kind }) => kind === "measurement");
  if (measurements.length === 0) return checksWith([check], "passed");

  // A check with measurements, such as disk latency, gets one row for each member that passed.
  return measurements.map((result) => ({
    ...check,
    title: `${check.title} of ${result.member ?? result.endpoint}`,
    outcome: "passed",
    results: [result],
  }));
}

/** Merges skipped checks that give the same reasons into one entry with all their titles. */
function withSameReason(checks: readonly CheckReport[]): CheckReport[] {
  const groups = groupBy(checks, ({ results }) =>
    [...new Set(results.map(({ reason }) => reason))].join("\n"),
  );
  return [...groups.values()].map((same) => ({
    ...same[0],
    title: same.map(({ title }) => title).join(", "),
  }));
}

class ReportLines {
  private readonly colors: ReturnType<typeof createColors>;

  constructor(
    color: boolean,
    private readonly columns: number,
  ) {
    this.colors = createColors(color);
  }

  /** Returns the lines for a check that passed or was skipped. */
  ofCheck(check: CheckReport): string[] {
    const mark = this.mark(check.outcome);
    const reason = shownReason(check);
    if (reason === undefined) return this.wrapped(mark, 2, [{ text: check.title }]);

    return this.wrapped(mark, 2, [{ text: `${check.title}:` }, { text: reason, paint: this.colors.dim }]);
  }

  /** Returns the lines for a failed check or a warning: every reason with its remedy. */
  ofProblem({ outcome, title, results }: CheckReport): string[] {
    const groups = groupResults(
      results.filter((result) => result.outcome === "failed" || result.outcome === "warned"),
    );
    return [
      ...this.wrapped(this.mark(outcome), 2, [{ text: title, paint: this.colors.bold }]),
      // Members with different figures often have the same remedy, which is printed once.
      ...groups.flatMap((group, index) =>
        this.ofGroup(group, group.remedy === groups[index + 1]?.remedy ? undefined : group.remedy),
      ),
    ];
  }

  ofSkipped({ subject, reason, checkIds }: ReturnType<typeof groupSkipped>[number]): string[] {
    const text = `${describe({ subject, reason })} (skipped by ${checkIds.join(", ")})`;
    return this.wrapped(this.mark("skipped"), 2, [{ text, paint: this.colors.dim }]);
  }

  ofVerdict(report: VerificationReport): string[] {
    const { green, red, yellow } = this.colors;
    const paint = { healthy: green, unhealthy: red, unreachable: yellow }[report.verdict];
    return this.wrapped("", 0, [{ text: `${verdictOf(report)}:`, paint }, { text: countsOf(report) }]);
  }

  private ofGroup(group: ResultGroup, remedy: string | undefined): string[] {
    const reason = this.wrapped("    ", 4, [{ text: describe(group) }], 6);
    if (remedy === undefined) return reason;

    const advice = this.wrapped("      → ", 8, [{ text: remedy, paint: this.colors.dim }], 8);
    // These lines are neither wrapped nor indented, so that they can be copied into the definition.
    return [...reason, ...advice, ...(group.yaml ?? []).map((line) => escapeText(line))];
  }

  private wrapped(first: string, width: number, spans: readonly Span[], hanging = width + 2): string[] {
    return wrap(spans, { columns: this.columns, first, width, hanging });
  }

  private mark(outcome: Outcome): string {
    const { green, yellow, red, dim } = this.colors;
    return { passed: green("✓ "), warned: yellow("! "), failed: red("✗ "), skipped: dim("– ") }[outcome];
  }
}

/**
 * Returns the message to print after the title of a passed or skipped check. Returns `undefined` for a passed check
 * whose message differs between members.
 */
function shownReason({ outcome, results }: CheckReport): string | undefined {
  const groups = groupResults(results.filter((result) => result.outcome === outcome));
  const [group] = groups;
  if (group !== undefined && results.every(({ reason }) => reason === group.reason)) return group.reason;
  return outcome === "skipped" ? groups.map(describe).join("; ") : undefined;
}

function describe({ subject, reason }: Pick<ResultGroup, "subject" | "reason">): string {
  return subject === undefined ? reason : `${subject}: ${reason}`;
}

/** Renders a change in a member's state as one line: `etcd-1: connection refused`. */
export function renderProgress({ member, state }: ProgressEvent): string {
  return oneLine(`${member}: ${state}`);
}
