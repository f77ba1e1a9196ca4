import { escapeText } from "../../common/messages";
import type { EndpointStatus, PrinterOptions, VerificationReport } from "../report";
import type { StatusJson, VerificationJson } from "./report-schema";

export type { StatusJson, VerificationJson };

/** Increases when a field is removed or changes its meaning, but not for new fields. */
export const jsonSchemaVersion = 2;

/**
 * A report as JSON: {@link VerificationJson}. IDs are hexadecimal strings, as in etcdctl's table. 64-bit numbers are
 * decimal strings, as in etcd's HTTP gateway, because JSON numbers lose digits above 2^53. Unknown values are `null`.
 */
export function renderJson(report: VerificationReport, { producedBy }: PrinterOptions = {}): string {
  const json: VerificationJson = {
    schemaVersion: jsonSchemaVersion,
    producedBy: producedBy === undefined ? null : { name: producedBy.name, version: producedBy.version },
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
        member: result.member ?? null,
        endpoint: result.endpoint ?? null,
        reason: result.reason,
        remedy: result.remedy ?? null,
        lasting: result.lasting,
      })),
    })),
  };
  return escapeText(JSON.stringify(json, null, 2));
}

/** Only the status rows, as JSON. */
export function renderStatusJson(endpoints: readonly EndpointStatus[]): string {
  const json: StatusJson = { schemaVersion: jsonSchemaVersion, endpoints: endpoints.map(endpointJson) };
  return escapeText(JSON.stringify(json, null, 2));
}

function endpointJson({
  endpoint,
  member,
  tookMs,
  status,
  problem,
}: EndpointStatus): VerificationJson["endpoints"][number] {
  return {
    endpoint,
    member: member ?? null,
    tookMs: Math.round(tookMs),
    status:
      status === undefined
        ? null
        : {
            ...status,
            leaderId: status.leaderId ?? null,
            dbSizeInUseBytes: status.dbSizeInUseBytes ?? null,
            raftTerm: String(status.raftTerm),
            raftIndex: String(status.raftIndex),
            raftAppliedIndex: status.raftAppliedIndex?.toString() ?? null,
            revision: String(status.revision),
            alarms: [...status.alarms],
            errors: [...status.errors],
          },
    problem: problem === undefined ? null : { ...problem, remedy: problem.remedy ?? null },
  };
}
