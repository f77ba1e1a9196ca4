import type { MemberStatus } from "../../client/member-status";
import { renderColumns } from "../../common/columns";
import { humanizeBytes } from "../../common/messages";
import type { EndpointStatus, PrinterOptions } from "../report";
import { wrap } from "./text";

const HEADERS = ["MEMBER", "ENDPOINT", "VERSION", "DB SIZE", "ROLE", "TERM", "RAFT INDEX"] as const;

/** Renders a table with one row for each endpoint, and below the table the errors and what to do about them. */
export function renderStatusTable(
  endpoints: readonly EndpointStatus[],
  { columns = 0 }: Pick<PrinterOptions, "columns"> = {},
): string {
  const errors = endpoints.flatMap(({ endpoint, member, status, problem }) =>
    (status?.errors ?? [problem?.message ?? "no status"]).map((error) => `${member ?? endpoint}: ${error}`),
  );
  const remedies = new Set(endpoints.flatMap(({ problem }) => problem?.remedy ?? []));

  const lines = [...errors, ...[...remedies].map((remedy) => `→ ${remedy}`)].flatMap((line) =>
    wrap([{ text: line }], { columns: columns === 0 ? Infinity : columns, first: "", hanging: 2 }),
  );
  return [renderMembers(endpoints), ...(lines.length === 0 ? [] : ["", ...lines])].join("\n");
}

/** Renders a table with each member's endpoint, version, database size, role and Raft position. Omits errors. */
export function renderMembers(endpoints: readonly EndpointStatus[]): string {
  return renderColumns(HEADERS, endpoints.map(cells));
}

function cells({ endpoint, member, status }: EndpointStatus): string[] {
  if (status === undefined) return [member ?? "-", endpoint, ...HEADERS.slice(2).map(() => "-")];

  const { memberId, version, dbSizeBytes, raftTerm, raftIndex } = status;
  const applied = status.raftAppliedIndex ?? raftIndex;
  return [
    member ?? memberId,
    endpoint,
    version,
    humanizeBytes(dbSizeBytes),
    roleOf(status),
    String(raftTerm),
    applied === raftIndex ? String(raftIndex) : `${raftIndex} (${applied} applied)`,
  ];
}

function roleOf({ isLeader, isLearner }: MemberStatus): string {
  if (isLeader) return "leader";
  return isLearner ? "learner" : "follower";
}
