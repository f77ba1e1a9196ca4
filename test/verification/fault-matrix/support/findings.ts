import { expect } from "vitest";
import type { ProblemKind } from "../../../../lib/client";
import type { ClusterExpectation, VerificationReport, VerifyOptions } from "../../../../lib/verification";
import type { Verdict } from "../../../../lib/verification/report";

export interface InjectedFault {
  /** Options for `verify`. @default - those for a healthy cluster */
  readonly options?: VerifyOverrides | undefined;
  /** Findings that must be reported. */
  readonly expected: readonly ExpectedFinding[];
  /** Findings that may be reported as consequences of the fault. All others fail the test. */
  readonly allowed?: readonly ExpectedFinding[] | undefined;
  /** @default - unhealthy if an expected finding is a failure, else healthy */
  readonly verdict?: Verdict | undefined;
  /**
   * Repairs the cluster. Members that are frozen or killed are restarted anyway.
   * @default - the cluster was not changed
   */
  readonly undo?: (() => Promise<void>) | undefined;
}

export type VerifyOverrides = Partial<Omit<VerifyOptions, "expectation" | "endpoints">> & {
  readonly expectation?: ClusterExpectation | undefined;
  /** Checks these endpoints without a definition. */
  readonly endpoints?: readonly string[] | undefined;
};

/** A failure or a warning. */
export interface ExpectedFinding {
  /** ID of the check. */
  readonly check: string;
  /** @default "failed" */
  readonly outcome?: "failed" | "warned";
  /** Name of the member, or its endpoint without a definition; `null` for the whole cluster. @default - any */
  readonly member?: string | null | undefined;
  readonly reason: RegExp;
  /** Kind of the member's problem. @default - any */
  readonly kind?: ProblemKind;
}

/** A failure or a warning of a report. */
export interface ReportedFinding {
  readonly check: string;
  readonly outcome: "failed" | "warned";
  readonly member: string | undefined;
  readonly reason: string;
  readonly remedy: string | undefined;
  readonly kind: string | undefined;
}

/** All failures and warnings of a report. */
export function reportedFindings(report: VerificationReport): ReportedFinding[] {
  return report.checks.flatMap(({ id, results }) =>
    results.flatMap(({ outcome, member, endpoint, reason, remedy }) =>
      outcome === "failed" || outcome === "warned"
        ? [{ check: id, outcome, member: member ?? endpoint, reason, remedy, kind: kindOf(report, endpoint) }]
        : [],
    ),
  );
}

function kindOf(report: VerificationReport, endpoint: string | undefined): string | undefined {
  return report.endpoints.find((row) => row.endpoint === endpoint)?.problem?.kind;
}

/**
 * Fails if an expected finding is missing or has no remedy, or if there are other findings.
 *
 * @returns the findings that were expected
 */
export function expectFindings(
  report: VerificationReport,
  { expected, allowed = [], verdict }: InjectedFault,
  always: readonly ExpectedFinding[],
): ReportedFinding[] {
  const all = reportedFindings(report);
  const unexpected = all.filter(
    (one) => ![...expected, ...allowed, ...always].some((each) => matches(one, each)),
  );
  const findings = expected.map((each) => all.find((one) => matches(one, each)));
  const missing = expected.filter((_, index) => findings[index] === undefined);
  if (missing.length + unexpected.length > 0) {
    const notFound = missing.map(
      ({ check, member, reason, kind }) => `${check} ${member ?? ""} ${reason} ${kind ?? ""}`,
    );
    throw new Error(
      [
        `missing: ${notFound.join("; ") || "none"}`,
        `skipped: ${skippedReasons(report, missing).join("; ") || "none"}`,
        `unexpected: ${describeFindings(unexpected)}`,
        `all: ${describeFindings(all)}`,
      ].join("\n"),
    );
  }
  const fails = expected.some(({ outcome = "failed" }) => outcome === "failed");
  expect(report.verdict).toBe(verdict ?? (fails ? "unhealthy" : "healthy"));
  const found = findings.filter((finding) => finding !== undefined);
  for (const { reason, remedy } of found) {
    expect(remedy, reason).toMatch(/\.$/);
    expect(reason).not.toMatch(/\.$/);
  }
  return found;
}

/** Why checks that should have found something were skipped. */
function skippedReasons(report: VerificationReport, missing: readonly ExpectedFinding[]): string[] {
  return report.checks
    .filter(({ id }) => missing.some(({ check }) => check === id))
    .flatMap(({ results }) => results.filter(({ outcome }) => outcome === "skipped"))
    .map(({ member, endpoint, reason }) => `${member ?? endpoint ?? ""} ${reason}`);
}

export function describeFindings(all: readonly ReportedFinding[]): string {
  const lines = all.map(
    ({ check, outcome, member = "", reason, kind = "" }) =>
      `  ${check} ${outcome} ${member}: ${reason} ${kind}`,
  );
  return lines.length === 0 ? "none" : `\n${lines.join("\n")}`;
}

export function matches(
  one: ReportedFinding,
  { check, outcome = "failed", member, reason, kind }: ExpectedFinding,
): boolean {
  return (
    one.check === check &&
    one.outcome === outcome &&
    (member === undefined || one.member === (member ?? undefined)) &&
    reason.test(one.reason) &&
    (kind === undefined || one.kind === kind)
  );
}
