import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { packageRoot } from "../../../../lib/common/package-root";
import type { FaultRecord } from "../faults/fault";

const PAGE = join(packageRoot(), "test/e2e/aws/faults/README.md");

/**
 * Updates the rows of these faults in README.md.
 * @throws Error if the table has no row with the title of a fault
 */
export function recordFaults(records: readonly FaultRecord[]): void {
  const lines = readFileSync(PAGE, "utf8").split("\n");
  for (const { title, seen, recoveredMs, longestWriteGapMs, acknowledged } of records) {
    const index = lines.findIndex((line) => line.startsWith(`| ${title} |`));
    if (index < 0) throw new Error(`add a row for "${title}" to ${PAGE}`);
    const reported = seen.join("<br>").replaceAll("|", "\\|");
    lines[index] =
      `| ${[title, reported, seconds(recoveredMs), seconds(longestWriteGapMs), acknowledged].join(" | ")} |`;
  }
  writeFileSync(PAGE, lines.join("\n"));
}

/** One line of progress output. */
export function faultLine({ title, recoveredMs, longestWriteGapMs, seen }: FaultRecord): string {
  const times = `healthy after ${seconds(recoveredMs)}, longest time without a write ${seconds(longestWriteGapMs)}`;
  return [`${title}: ${times}`, ...seen].join("\n  ");
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(1)} s`;
}
