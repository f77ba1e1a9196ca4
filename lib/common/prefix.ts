/** How users write a prefix. It ends in `/` or `*`, so that nobody grants `/shop-admin/` by writing `/shop`. */
import { quoteForShell, singleQuoted } from "./messages";

/** Returns what the selected keys begin with: `/shop/` for `/shop/*`, and `/shop` for `/shop*`. */
export const parsePrefix = (text: string): string => (text.endsWith("*") ? text.slice(0, -1) : text);

/** Returns how to write a prefix, so that {@link parsePrefix} reads it. */
export const writePrefix = (prefix: string): string => (prefix.endsWith("/") ? prefix : `${prefix}*`);

/** Returns how to write a prefix in a shell. */
export function formatPrefix(prefix: string): string {
  const word = quoteForShell(writePrefix(prefix));
  // Unlike in a path, a tilde is not meant for the shell.
  return word.startsWith("~") ? singleQuoted(word) : word;
}

/** Returns why a written prefix cannot be granted; undefined if it can. */
export function prefixProblem(text: string): string | undefined {
  if (text.endsWith("**")) return `the prefix ${quoteForShell(text)} must not end in more than one *`;
  if (text.endsWith("/") || text.endsWith("*")) return undefined;

  const [folder, wide] = [`${text}/`, text].map(formatPrefix);
  return `a prefix must end in / or *: use ${folder} for the keys below it, or ${wide} to also cover ${quoteForShell(`${text}-admin/`)}`;
}
