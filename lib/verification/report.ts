import type { ProblemKind } from "../client";
import type { MemberStatus } from "../client/member-status";
import type { FindingKind, Outcome } from "./check";

/**
 * The overall result of a verification. `healthy`: no check failed. `unhealthy`: at least one check failed.
 * `unreachable`: with the option `privateNetwork`, no endpoint could be reached from this machine.
 */
export type Verdict = "healthy" | "unhealthy" | "unreachable";

/** One row of the status table. */
export interface EndpointStatus {
  readonly endpoint: string;
  /** Name of the member, if the expectation gave one. */
  readonly member: string | undefined;
  /** The member's status; `undefined` if the endpoint did not return it. */
  readonly status: MemberStatus | undefined;
  /** Why there is no status. */
  readonly problem: StatusProblem | undefined;
  /** Time until the response or the error. */
  readonly tookMs: number;
}

export interface StatusProblem {
  readonly kind: ProblemKind;
  /** A description of the problem for people. The wording may change. */
  readonly message: string;
  readonly remedy: string | undefined;
  /** The original error message of the client. */
  readonly detail: string;
}

/** A finding of one check, about one member or about the cluster. */
export interface CheckResult {
  readonly outcome: Outcome;
  /**
   * The machine-readable category. Programs should use it, because the texts may change.
   * @default - the check and the outcome say enough
   */
  readonly kind?: FindingKind | undefined;
  readonly member: string | undefined;
  readonly endpoint: string | undefined;
  readonly reason: string;
  readonly remedy: string | undefined;
  /** Whether this is a failure that waiting cannot fix. */
  readonly permanent: boolean;
}

export interface CheckReport {
  readonly id: string;
  readonly title: string;
  /** The worst outcome of the results; `skipped` if all were skipped. */
  readonly outcome: Outcome;
  readonly results: readonly CheckResult[];
  readonly tookMs: number;
}

export interface CertificateExpiry {
  readonly purpose: "server" | "peer" | "client" | "client CA" | "peer CA";
  /** Name of the member or the client; for a CA, of the cluster. Without names, the endpoint or the common name. */
  readonly owner: string;
  readonly expiresAt: Date;
  /** When the certificate is due for renewal. */
  readonly renewAt: Date;
}

export interface VerificationReport {
  readonly verdict: Verdict;
  readonly clusterName: string | undefined;
  /** Where the cluster runs, as given in `expectation.location`, e.g. `on AWS`. */
  readonly location?: string | undefined;
  /** The status of each endpoint, in the given order. */
  readonly endpoints: readonly EndpointStatus[];
  /** The report of each selected check, in the order of `allChecks`. */
  readonly checks: readonly CheckReport[];
  /** The certificates in use. An owner can have several for one purpose. @default - none */
  readonly certificates?: readonly CertificateExpiry[] | undefined;
  /** When the latest backup was taken. @default - there is none, or backups were not checked */
  readonly latestBackupAt?: Date | undefined;
  readonly startedAt: Date;
  readonly tookMs: number;
}

/** Options for printing a report as a table. */
export interface PrinterOptions {
  /**
   * Use ANSI colors, for a terminal.
   * @default false
   */
  readonly color?: boolean | undefined;
  /**
   * Width of the terminal in columns; 0 if unknown.
   * @default 100
   */
  readonly columns?: number | undefined;
  /**
   * Also print checks that passed or were skipped.
   * @default false
   */
  readonly verbose?: boolean | undefined;
  /**
   * Print the verdict, then the problems, and no table of members: for the log of a deploy, whose end may be cut off.
   * @default false
   */
  readonly verdictFirst?: boolean | undefined;
  /**
   * Lines to print directly before the verdict.
   * @default - none
   */
  readonly notes?: readonly string[] | undefined;
}

/** Renders a report in one output format. The text has no line feed at the end. */
export type Printer = (report: VerificationReport, options?: PrinterOptions) => string;
