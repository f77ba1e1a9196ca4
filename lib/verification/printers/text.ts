import { oneLine } from "../../common/messages";

/** A piece of text in a line of terminal output, with an optional function that colors it. */
export interface Span {
  readonly text: string;
  readonly paint?: ((text: string) => string) | undefined;
}

interface WrapOptions {
  /** The maximum width of a line; `Infinity` turns wrapping off. */
  readonly columns: number;
  /** The prefix of the first line, such as indentation or a check mark. */
  readonly first: string;
  /** The visible width of the first line's prefix (`first`), without ANSI color codes. @default - its length */
  readonly width?: number | undefined;
  /** The number of spaces by which every line after the first is indented. */
  readonly hanging: number;
}

/**
 * Matches a piece of text that line wrapping must not split: a word, or a command in backticks. A word that starts with
 * `::` stays attached to the previous word, because GitHub Actions treats a line that starts with `::` as a command.
 */
const WORD = /(?:`[^`]*`| +(?=::)|[^ ])+/g;

/**
 * Makes untrusted text safe to print, and wraps it into lines at spaces. Commands in backticks are not split, so that
 * they can be copied.
 */
export function wrap(
  spans: readonly Span[],
  { columns, first, width: firstWidth = first.length, hanging }: WrapOptions,
): string[] {
  const words = spans.flatMap(({ text, paint = (word: string) => word }) =>
    (oneLine(text).match(WORD) ?? []).map((word) => ({ width: word.length, painted: paint(word) })),
  );

  const lines: string[] = [];
  let line = first;
  let width = firstWidth;
  let isEmpty = true;
  for (const word of words) {
    if (!isEmpty && width + 1 + word.width > columns) {
      lines.push(line);
      line = " ".repeat(hanging);
      width = hanging;
      isEmpty = true;
    }
    line += isEmpty ? word.painted : ` ${word.painted}`;
    width += word.width + (isEmpty ? 0 : 1);
    isEmpty = false;
  }

  return [...lines, line];
}
