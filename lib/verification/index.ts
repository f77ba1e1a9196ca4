/// <reference types="node" preserve="true" />
/**
 * Checks a running etcd cluster. Works with any etcd cluster, and does not load CDKTF.
 *
 * @example
 * ```ts
 * import { renderTable, verify } from "cdktf-etcd/verification";
 *
 * const report = await verify({ endpoints: ["http://127.0.0.1:2379"] });
 * console.log(renderTable(report));
 * process.exit(report.verdict === "healthy" ? 0 : 1); // an open gRPC connection can keep the process running
 * ```
 */
export type { TlsOptions } from "../client";
export type { FindingKind, Outcome } from "./check";
export type { ClusterConnection, ClusterExpectation, ExpectedMember } from "./options";
export { renderTable } from "./printers/table";
export type { MemberStatus } from "../client/member-status";
export type { CheckReport, CheckResult, EndpointStatus, PrinterOptions, VerificationReport } from "./report";
export { status } from "./status";
export { verify, type VerifyOptions } from "./verify";
export { waitUntilHealthy, type ProgressEvent, type WaitOptions } from "./wait-until-healthy";

export { CdktfEtcdError, ExternalError, UsageError } from "../common/errors";
