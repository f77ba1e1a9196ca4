import type { ProblemKind } from "../client";
import type { MemberStatus } from "../client/member-status";
import type { FindingKind, Outcome } from "./check";

/**
 * The overall result of a verification. `healthy`: no check failed. `unhealthy`: at least one check failed.
 * `unreachable`: with the option `privateNetwork`, no endpoint could be reached from this machine.
 */
export type Verdict = "healthy" | "unhealthy" | "unreachable";

/** The result of a status request to one endpoint, like a row of `etcdctl endpoint status`. */
export interface EndpointStatus {
  readonly endpoint: string;
  /** The member's name; `undefined` if the cluster was specified only by its endpoint URLs. */
  readonly member: string | undefined;
  /** The member's status; `undefined` if the endpoint did not return it. */
  readonly status: MemberStatus | undefined;
  /** Why the status request failed; `undefined` if it succeeded. */
  readonly problem: StatusProblem | undefined;
  /** How long the status request took to succeed or fail, in milliseconds. */
  readonly tookMs: number;
}

export interface StatusProblem {
  readonly kind: ProblemKind;
  /** A description of the problem for people. The wording may change. */
  readonly message: string;
  readonly remedy: string | undefined;
  /** The underlying technical error, usually the message from the etcd client library. */
  readonly detail: string;
}

/** A finding of one check, about one member or about the cluster. */
export interface CheckResult {
  readonly outcome: Outcome;
  /**
   * The machine-readable category of the result. Match on this instead of `reason`, whose wording may change.
   * @default - no category
   */
  readonly kind?: FindingKind | undefined;
  readonly member: string | undefined;
  readonly endpoint: string | undefined;
  readonly reason: string;
  readonly remedy: string | undefined;
  /** Lines of YAML that follow the remedy, to copy into the definition. @default - none */
  readonly yaml?: readonly string[] | undefined;
  /** Whether the health check failed in a way that waiting and retrying cannot fix. */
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
  /**
   * Who the certificate belongs to: a member's name or endpoint, or a client's common name. For a CA, this is the
   * cluster's name if known, and otherwise the CA's common name.
   */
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
  /** IDs of the checks that the option `skip` has left out. @default - none */
  readonly omittedChecks?: readonly string[] | undefined;
  /**
   * The expiry and renewal dates of the server, peer, client and CA certificates in use. A member with several peer
   * URLs can have several peer entries.
   * @default - none
   */
  readonly certificates?: readonly CertificateExpiry[] | undefined;
  /** When the latest backup was taken. @default - no backup was found, or backups were not checked */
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
   * Width of the terminal in columns, at which messages are wrapped. 0 selects the default.
   * @default - 100 for a verification report, and no wrapping for the status table
   */
  readonly columns?: number | undefined;
  /**
   * Also print checks that passed or were skipped.
   * @default false
   */
  readonly verbose?: boolean | undefined;
  /**
   * Print the overall result first, followed by the problems, and omit the table of members. Meant for deploy logs,
   * whose end may be cut off.
   * @default false
   */
  readonly verdictFirst?: boolean | undefined;
  /**
   * Extra lines to print directly before the line that says whether the cluster is healthy.
   * @default - none
   */
  readonly notes?: readonly string[] | undefined;
}

/** Renders a report in one output format. The text has no line feed at the end. */
export type Printer = (report: VerificationReport, options?: PrinterOptions) => string;
