/**
 * Everything that the commands print. Lint rejects other ways, because the text can contain names, keys and errors from
 * other programs.
 */
import { escapeText } from "./messages";

/** Prints to stdout. */
export function printLine(line: string): void {
  process.stdout.write(`${escapeText(line)}\n`);
}

/** Prints to stderr, because scripts may parse or discard the output. */
export function printNotice(line: string): void {
  process.stderr.write(`${escapeText(line)}\n`);
}

export function printWarning({ message, remedy }: { message: string; remedy?: string | undefined }): void {
  printNotice(`warning: ${message}${remedy === undefined ? "" : `\n  ${remedy}`}`);
}

/** Prints a text with colors. The caller escapes its parts. */
export function printStyled(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** Prints data to stdout: unchanged for programs, and escaped on a terminal. */
export function printData(data: string): void {
  const isTerminal = (process.stdout.isTTY as boolean | undefined) === true;
  process.stdout.write(isTerminal ? escapeText(data) : data);
}

/** How long work reports its progress, and is interrupted. */
export interface Progress {
  readonly signal: AbortSignal;
  /** Prints a line. */
  readonly onLine: (line: string) => void;
}
