import { oneLine } from "../../common/messages";
import type { Outcome } from "../check";
import { groupBy } from "../group-by";
import type { CheckReport, CheckResult, PrinterOptions, VerificationReport } from "../report";
import { subjectOf, verdictOf, worstOutcome } from "./summary";
import { escapeMarkup } from "./text";

/** One check of one member. A test case has one outcome, but may have several results. */
interface TestCase {
  readonly check: CheckReport;
  readonly subject: string | undefined;
  readonly outcome: Outcome;
  /** Only those with this outcome. */
  readonly results: readonly CheckResult[];
}

/**
 * JUnit XML for GitLab, Jenkins and GitHub Actions. The cluster is a test suite, and each check of each member is a
 * test case. A warning is a passed test case with output, and a property of the suite.
 *
 * The output is valid for the schema of Jenkins' xUnit plugin, which does not allow properties in test cases:
 * https://github.com/jenkinsci/xunit-plugin/blob/master/src/main/resources/org/jenkinsci/plugins/xunit/types/model/xsd/junit-10.xsd
 * GitLab shows `classname` as the suite, and the text of `failure` and `system-out`. It ignores test cases with
 * duplicate names: https://docs.gitlab.com/ci/testing/unit_test_reports/
 */
export function renderJunit(report: VerificationReport, { producedBy }: PrinterOptions = {}): string {
  const cases = report.checks.flatMap(testCases);
  const count = (outcome: Outcome): number => cases.filter((one) => one.outcome === outcome).length;
  const name = report.clusterName ?? "etcd";
  const totals = attributes({
    name,
    tests: String(cases.length),
    failures: String(count("failed")),
    errors: "0",
    time: seconds(report.tookMs),
  });
  const suite = attributes({
    skipped: String(count("skipped")),
    // In UTC without a time zone, like Ant's JUnit task.
    timestamp: report.startedAt.toISOString().slice(0, 19),
  });
  const properties = {
    verdict: report.verdict,
    ...(producedBy === undefined ? {} : { producedBy: `${producedBy.name} ${producedBy.version}` }),
  };
  return [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<testsuites${totals}>`,
    `  <testsuite${totals}${suite}>`,
    "    <properties>",
    ...Object.entries(properties).map(([key, value]) => property(key, value)),
    ...cases
      .filter(({ outcome }) => outcome === "warned")
      .map((one) => property(`warning.${one.check.id}`, reasonsOf(one))),
    "    </properties>",
    ...cases.flatMap((one) => caseLines(one, name)),
    `    <system-out>${escapeMarkup(verdictOf(report))}</system-out>`,
    "  </testsuite>",
    "</testsuites>",
  ].join("\n");
}

function testCases(check: CheckReport): TestCase[] {
  return [...groupBy(check.results, subjectOf)].map(([subject, all]) => {
    const outcome = worstOutcome(all.map((result) => result.outcome));
    return { check, subject, outcome, results: all.filter((result) => result.outcome === outcome) };
  });
}

function caseLines(one: TestCase, suite: string): string[] {
  const { check, subject, outcome } = one;
  const opening = `    <testcase${attributes({
    classname: `${suite}.${check.id}`,
    name: subject === undefined ? check.title : `${check.title}: ${subject}`,
    time: seconds(check.tookMs),
  })}`;
  const content = {
    passed: undefined,
    warned: `<system-out>${escapeMarkup(detailsOf(one))}</system-out>`,
    failed: `<failure${attributes({ message: reasonsOf(one), type: check.id })}>${escapeMarkup(detailsOf(one))}</failure>`,
    skipped: `<skipped${attributes({ message: reasonsOf(one) })}/>`,
  }[outcome];
  return content === undefined ? [`${opening}/>`] : [`${opening}>`, `      ${content}`, "    </testcase>"];
}

/** The reasons in one line. */
function reasonsOf({ subject, results }: TestCase): string {
  const reasons = new Set(results.map(({ reason }) => reason));
  return `${subject === undefined ? "" : `${subject}: `}${[...reasons].join("; ")}`;
}

/** Reasons and remedies, one per line. */
function detailsOf({ results }: TestCase): string {
  return results
    .flatMap(({ reason, remedy }) => [reason, ...(remedy === undefined ? [] : [remedy])])
    .map(oneLine)
    .join("\n");
}

function property(name: string, value: string): string {
  return `      <property${attributes({ name, value })}/>`;
}

function attributes(values: Readonly<Record<string, string>>): string {
  return Object.entries(values)
    .map(([name, value]) => ` ${name}="${escapeMarkup(oneLine(value))}"`)
    .join("");
}

function seconds(ms: number): string {
  return (ms / 1000).toFixed(3);
}
