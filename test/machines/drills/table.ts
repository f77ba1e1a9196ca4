import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { packageRoot } from "../../../lib/common/package-root";
import type { DrillRecord } from "./drill";

const PAGE = join(packageRoot(), "docs", "reliability.md");
const TABLE = /(<!-- drills -->\n)[^]*(<!-- \/drills -->)/;

/** Writes the results of all drills to docs/reliability.md. */
export async function recordDrills(records: readonly DrillRecord[]): Promise<void> {
  const page = await readFile(PAGE, "utf8");
  await writeFile(
    PAGE,
    page.replace(TABLE, (_all, start: string, end: string) => `${start}\n${drillTable(records)}\n${end}`),
  );
}

/** A Markdown table with times in seconds. */
function drillTable(records: readonly DrillRecord[]): string {
  const rows = records.map(({ title, seen, recoveredMs, longestWriteGapMs, acknowledged }) => [
    title,
    seen.map((text) => text.replaceAll("|", "\\|")).join("<br>"),
    seconds(recoveredMs),
    seconds(longestWriteGapMs),
    String(acknowledged),
  ]);
  const head = [
    "what happens",
    "reported by `verify` or the machine",
    "all healthy after",
    "longest time without a write",
    "acknowledged writes",
  ];
  const alignment = ["---", "---", "---:", "---:", "---:"];
  return [head, alignment, ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

/** One line of progress output. */
export function drillLine({ title, recoveredMs, longestWriteGapMs, seen }: DrillRecord): string {
  const times = `healthy after ${seconds(recoveredMs)}, longest time without a write ${seconds(longestWriteGapMs)}`;
  return [`${title}: ${times}`, ...seen].join("\n  ");
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(1)} s`;
}
