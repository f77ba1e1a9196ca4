import { writeTable } from "../../../support/report-table";
import type { Measurement } from "../scenario";

const columns = {
  "end known after": "knownMs",
  "written within": "writtenMs",
  "live entry gone for": "goneMs",
  "back after": "backMs",
  "largest lag": "lagMs",
  "stale for": "staleMs",
} as const;

/** Writes the measured times to README.md. */
export async function writeMeasurements(
  title: string,
  setup: string,
  rows: readonly Measurement[],
): Promise<void> {
  await writeTable("test/discovery/fault-matrix/README.md", title, setup, [
    ["what happens", ...Object.keys(columns), "lists"],
    ["---", ...Object.keys(columns).map(() => "--:"), "--:"],
    ...rows.map((row) => [
      row.what,
      ...Object.values(columns).map((name) => inSeconds(row[name])),
      row.lists === undefined ? "" : String(row.lists),
    ]),
  ]);
}

/** Rounded to 10 ms. The clocks of the processes differ by less. */
function inSeconds(ms: number | undefined): string {
  return ms === undefined ? "" : ms < 5 ? "0" : `${(ms / 1000).toFixed(2)} s`;
}
