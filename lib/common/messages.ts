/** Helpers that format and escape values for messages. */
import { getSystemErrorMap, stripVTControlCharacters } from "node:util";
import { CdktfEtcdError, ExternalError } from "./errors";

/** Advice to delete old files by hand when a member's disk is full, because cdktf-etcd does not free space itself. */
export const DELETE_OLD_DATA =
  "delete old data directories (next to the member's present one) or backups (before-*) that you no longer need";

/** Joins words for a sentence: `a`, `a and b`, `a, b and c`. */
export function joinAnd(words: readonly string[]): string {
  return joinWith("and", words);
}

/** Joins alternatives for a sentence: `a`, `a or b`, `a, b or c`. */
export function joinOr(words: readonly string[]): string {
  return joinWith("or", words);
}

function joinWith(conjunction: string, words: readonly string[]): string {
  // `Intl.ListFormat` would first load its locales, which is slow.
  return [...words.slice(0, -2), words.slice(-2).join(` ${conjunction} `)].join(", ");
}

/** Formats a count with its noun: `1 member`, `1,200 keys`. */
export function counted(count: number, noun: string): string {
  // `toLocaleString` would first load its locales, which is slow.
  const digits = String(count).replace(/\B(?=(\d{3})+$)/g, ",");
  return count === 1 ? `1 ${noun}` : `${digits} ${noun}s`;
}

const byteUnits = ["B", "kB", "MB", "GB", "TB", "PB", "EB"] as const;

/**
 * Formats a size in SI units as etcdctl does, e.g. `2.1 GB` or `25 kB`. It follows the function `Bytes` in
 * https://github.com/dustin/go-humanize
 */
export function humanizeBytes(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;

  let exponent = 0;
  while (bytes >= 1000 ** (exponent + 1) && exponent < byteUnits.length - 1) {
    exponent += 1;
  }

  const value = Math.floor((bytes / 1000 ** exponent) * 10 + 0.5) / 10;
  return `${value.toFixed(value < 10 ? 1 : 0)} ${byteUnits[exponent]}`;
}

/** Returns a short reason for an error: a system error's description (`permission denied`), or else its message. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { errno = 0, code } = error as NodeJS.ErrnoException;
  if (code === "EISDIR") return "it is a folder";
  return getSystemErrorMap().get(errno)?.[1] ?? error.message;
}

/**
 * Wraps a failed system call's error in an `ExternalError` for the user, whose message starts with `what`. Any other
 * error is returned unchanged, so that bugs are not hidden.
 */
export function explainSystemError(what: string, error: unknown): unknown {
  if (error instanceof CdktfEtcdError || !(error instanceof Error) || !("syscall" in error)) return error;

  // rename and link have two paths; the second one is the new file.
  const { path: first, dest } = error as NodeJS.ErrnoException & { dest?: string };
  const path = dest ?? first;
  const where = path === undefined ? "" : ` ${path}`;
  return new ExternalError(`${what}: ${String(error.syscall)}${where}: ${reasonOf(error)}`, { cause: error });
}

const MAX_QUOTE_LENGTH = 80;

/** Matches an unresolved CDKTF token anywhere in a string. */
const REFERENCE = /[$#]\{TfToken\[/;

/** Formats an invalid value for an error message like `must be …, got <value>`. Long values are truncated. */
export function quote(value: unknown): string {
  if (value === undefined) return "nothing";
  if (value === null) return "nothing (the key has no value)";
  if (Array.isArray(value)) {
    return value.length === 0 ? "an empty list" : `a list with ${counted(value.length, "item")}`;
  }
  if (typeof value === "object") return "a mapping";
  if (typeof value === "string" && REFERENCE.test(value)) {
    return "a reference, whose value is only known during the deploy";
  }
  // eslint-disable-next-line @typescript-eslint/no-base-to-string -- no object comes this far
  const shown = typeof value === "string" ? escapeText(JSON.stringify(value)) : String(value);
  return shown.length > MAX_QUOTE_LENGTH ? `${shown.slice(0, MAX_QUOTE_LENGTH - 1)}…` : shown;
}

/**
 * Matches text that is not safe to print:
 * - Characters that terminals interpret: escape sequences start with U+001B or U+009B, others reverse the text
 *   (https://trojansource.codes).
 * - Commands that CI systems run if they are in the output: `::add-path::…` in GitHub Actions, `##vso[…]` in Azure
 *   Pipelines.
 */
const UNSAFE_TEXT = /(?![\n\t])[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]|(?<=^[^\S\n]*):(?=:.*::)|#(?=#\w*\[)/gmu;

/** Makes untrusted text safe for terminals and CI logs by escaping unsafe characters as `\uXXXX`. */
export function escapeText(text: string): string {
  // This is JSON's escape syntax, so that JSON text still parses to the same value.
  return text.replace(
    UNSAFE_TEXT,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/**
 * Makes untrusted text safe to print on one line: strips terminal escape sequences, and replaces line breaks with
 * spaces.
 */
export function oneLine(text: string): string {
  const line = stripVTControlCharacters(text).replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]+/gu, " ");
  return escapeText(line.trim());
}

/**
 * Shell-quotes an argument, if necessary, for a command that the user may copy from a message. Characters that are
 * unsafe to print are written as escapes in the `$'…'` syntax of bash and zsh, which the shell converts back.
 */
export function quoteForShell(text: string): string {
  if (/^[\w./~+:@-]+$/.test(text)) return text;
  const escape = (part: string): string => escapeText(part).replaceAll("\n", "\\n").replaceAll("\t", "\\t");
  return escape(text) === text ? singleQuoted(text) : `$'${escape(text.replace(/[\\']/g, "\\$&"))}'`;
}

/** Wraps a word in single quotes and escapes any inside it, so that every POSIX shell takes it literally. */
export function singleQuoted(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
