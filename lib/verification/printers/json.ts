import type { MemberStatus } from "../../client/member-status";
import { escapeText } from "../../common/messages";
import type { EndpointStatus, VerificationReport } from "../report";

export type VerificationJson = ReturnType<typeof reportJson>;

/**
 * The version of the JSON output. It increases when a field is removed or changes its meaning, but not for new fields.
 */
export const jsonSchemaVersion = 2;

/**
 * Formats a verification report as JSON, with `null` for unknown values. Member and cluster IDs are hexadecimal
 * strings, as in etcdctl's table. Revisions and Raft counters are decimal strings.
 */
export function renderJson(report: VerificationReport): string {
  return stringify(reportJson(report));
}

/** Formats the status of each endpoint as JSON. */
export function renderStatusJson(endpoints: readonly EndpointStatus[]): string {
  return stringify({ schemaVersion: jsonSchemaVersion, endpoints: endpoints.map(endpointJson) });
}

const stringify = (json: object): string => escapeText(JSON.stringify(json, null, 2));

function reportJson(report: VerificationReport) {
  return {
    schemaVersion: jsonSchemaVersion,
    verdict: report.verdict,
    clusterName: report.clusterName ?? null,
    startedAt: report.startedAt.toISOString(),
    tookMs: Math.round(report.tookMs),
    endpoints: report.endpoints.map(endpointJson),
    checks: report.checks.map(({ id, title, outcome, tookMs, results }) => ({
      id,
      title,
      outcome,
      tookMs: Math.round(tookMs),
      results: results.map((result) => ({
        outcome: result.outcome,
        kind: result.kind ?? null,
        member: result.member ?? null,
        endpoint: result.endpoint ?? null,
        reason: result.reason,
        remedy: result.remedy === undefined ? null : [result.remedy, ...(result.yaml ?? [])].join("\n"),
        permanent: result.permanent,
      })),
    })),
  };
}

function endpointJson({ endpoint, member, tookMs, status, problem }: EndpointStatus) {
  return {
    endpoint,
    member: member ?? null,
    tookMs: Math.round(tookMs),
    status: status === undefined ? null : statusJson(status),
    problem: problem === undefined ? null : { ...problem, remedy: problem.remedy ?? null },
  };
}

function statusJson(status: MemberStatus) {
  return {
    ...status,
    leaderId: status.leaderId ?? null,
    dbSizeInUseBytes: status.dbSizeInUseBytes ?? null,
    // 64-bit numbers are strings, as in etcd's HTTP gateway, because JSON numbers lose digits above 2^53.
    raftTerm: String(status.raftTerm),
    raftIndex: String(status.raftIndex),
    raftAppliedIndex: status.raftAppliedIndex?.toString() ?? null,
    revision: String(status.revision),
  };
}
