import { writeTable } from "../../../support/report-table";
import type { ReportedFinding } from "./findings";
import type { Transport } from "./setup";

interface Row {
  readonly fault: string;
  readonly transports: Set<Transport>;
  readonly findings: string;
}

/** The findings for each fault, for README.md. */
export class FaultRecord {
  release = "";
  private readonly rows: Row[] = [];

  constructor(private readonly title: string) {}

  add(fault: string, transport: Transport, found: readonly ReportedFinding[]): void {
    const same = this.rows.find((row) => row.fault === fault);
    if (same === undefined)
      this.rows.push({ fault, transports: new Set([transport]), findings: describeFindings(found) });
    else same.transports.add(transport);
  }

  async write(): Promise<void> {
    await writeTable("test/verification/fault-matrix/README.md", this.title, `etcd ${this.release}`, [
      ["fault", "transport", "findings"],
      ["---", "---", "---"],
      ...this.rows.map(({ fault, transports, findings }) => [
        fault,
        [...transports].sort().reverse().join(", "),
        findings,
      ]),
    ]);
  }
}

/** One line for all members with the same finding. */
function describeFindings(found: readonly ReportedFinding[]): string {
  const members = new Map<string, Set<string>>();
  for (const { check, outcome, member, reason } of found) {
    const text = `\`${check}\` ${outcome}: ${withoutNumbers(reason)}`;
    const named = members.get(text) ?? new Set();
    members.set(text, member === undefined ? named : named.add(withoutNumbers(member)));
  }
  return [...members]
    .map(([text, named]) => (named.size === 0 ? text : `${text} (${[...named].join(", ")})`))
    .join("<br>");
}

/** Removes ports, IDs and paths, which differ in each run. */
function withoutNumbers(reason: string): string {
  return reason
    .replace(/https?:\/\/(?:127\.0\.0\.1|localhost):\d+/g, "…")
    .replace(/\b[0-9a-f]{12,16}\b/g, "…")
    .replace(/\/tmp\/\S+/g, "…")
    .replaceAll("|", "\\|");
}
