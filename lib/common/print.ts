/**
 * The functions through which commands print. Lint rejects direct output, because names, keys and errors from other
 * programs must be escaped.
 */
import { escapeText } from "./messages";

/** Prints to stdout. */
export function printLine(line: string): void {
  process.stdout.write(`${escapeText(line)}\n`);
}

let printedNotices: Set<string> | undefined;

/**
 * Runs `work` while suppressing duplicate lines from {@link printNotice}. A command that connects several times would
 * otherwise repeat its warnings.
 */
export function withoutRepeatedNotices<T>(work: () => Promise<T>): Promise<T> {
  printedNotices = new Set();
  return work().finally(() => (printedNotices = undefined));
}

/** Prints a warning or status line to stderr, because scripts may parse or discard stdout. */
export function printNotice(line: string): void {
  if (printedNotices?.has(line) === true) return;
  printedNotices?.add(line);
  process.stderr.write(`${escapeText(line)}\n`);
}

export function printWarning({ message, remedy }: { message: string; remedy?: string | undefined }): void {
  const advice = remedy === undefined ? "" : `\n  ${remedy}`;
  printNotice(`warning: ${message}${advice}`);
}

/** Prints text to stdout without escaping, so that its colors work. The caller must escape any untrusted parts. */
export function printStyled(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** Prints data to stdout: unchanged to a pipe or file, and with control characters escaped on a terminal. */
export function printData(data: string): void {
  process.stdout.write(process.stdout.isTTY ? escapeText(data) : data);
}

/** Lets a long-running task report its progress and be interrupted. */
export interface Progress {
  readonly signal: AbortSignal;
  /** Prints a line. */
  readonly onLine: (line: string) => void;
}
