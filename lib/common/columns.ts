import { lazyRequire } from "./lazy-require";
import { oneLine } from "./messages";

const GAP = "  ";
const PRINTABLE_ASCII = /^[ -~]*$/;

/** Limits for the width of a table. The last column is truncated if lines do not fit the terminal. */
interface TableWidth {
  /** Width of the terminal. */
  readonly columns: number;
  /** Minimum width of the last column. */
  readonly minLastColumn: number;
}

/**
 * Formats a table with headers, like kubectl. Control characters are removed from the cells, which may be untrusted.
 */
export function renderColumns(
  headers: readonly string[],
  cells: readonly (readonly string[])[],
  fit?: TableWidth,
): string {
  const rows = [headers, ...cells.map((row) => row.map(oneLine))];
  const last = headers.length - 1;
  const widths = headers
    .slice(0, last)
    .map((_, column) => rows.reduce((most, row) => Math.max(most, widthOf(row[column] ?? "")), 0));
  const before = widths.reduce((sum, width) => sum + width + GAP.length, 0);
  const room = fit === undefined ? Infinity : Math.max(fit.minLastColumn, fit.columns - before);
  return rows
    .map((row) => {
      const start = widths.map((width, column) => pad(row[column] ?? "", width));
      return [...start, truncate(row[last] ?? "", room)].join(GAP).trimEnd();
    })
    .join("\n");
}

const pad = (text: string, width: number): string => text + " ".repeat(width - widthOf(text));

/** Shortens text that is wider than `room` terminal columns, and ends it with `…`. */
function truncate(text: string, room: number): string {
  if (widthOf(text) <= room) return text;
  let kept = "";
  let width = 0;
  for (const character of text) {
    width += widthOf(character);
    if (width >= room) break;
    kept += character;
  }
  return `${kept}…`;
}

/** Returns how many terminal columns `text` occupies. Wide East Asian characters count as two. */
function widthOf(text: string): number {
  return PRINTABLE_ASCII.test(text)
    ? text.length
    : (lazyRequire("string-width") as typeof import("string-width"))(text);
}
