/** A part of a line, and the color of its words. */
export interface Span {
  readonly text: string;
  readonly paint?: ((text: string) => string) | undefined;
}

interface WrapOptions {
  /** The maximum width of a line; `Infinity` turns wrapping off. */
  readonly columns: number;
  /** Start of the first line. */
  readonly first: string;
  /** Width of `first` without escape sequences for colors. @default - its length */
  readonly width?: number | undefined;
  /** Indentation of the other lines. */
  readonly hanging: number;
}

/**
 * Matches a word, which wrapping never splits. A command in backticks is one word. So is `a ::b`: GitHub Actions runs
 * lines that start with `::`.
 */
const WORD = /(?:`[^`]*`| +(?=::)|[^ ])+/g;

/** Wraps lines between words. Commands, URLs and paths are not split, so that they can be copied. */
export function wrap(
  spans: readonly Span[],
  { columns, first, width: firstWidth = first.length, hanging }: WrapOptions,
): string[] {
  const words = spans.flatMap(({ text, paint = (word: string) => word }) =>
    (text.match(WORD) ?? []).map((word) => ({ width: word.length, painted: paint(word) })),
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
