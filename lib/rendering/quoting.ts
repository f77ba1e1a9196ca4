import { DefinitionError, type ValidationIssue } from "../common/errors";
import { quote } from "../common/messages";

/** Matches values without special characters, which need no quotes. */
const PLAIN = /^[A-Za-z0-9_./:=,@%+-]+$/;

/**
 * Matches characters that are invalid or end a line in an env file, a script, a unit or YAML: control characters,
 * U+2028 and U+2029, surrogates, U+FFFE, U+FFFF and byte order marks.
 */
const UNWRITABLE = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\uFEFF\uFFFE\uFFFF]/u;

/**
 * Refuses values that cannot be written on one line of an env file, a script, a unit or YAML.
 *
 * @param values pairs of a name for the error message and the value to check
 * @throws DefinitionError with one issue for each refused value
 */
export function refuseUnwritable(values: Iterable<readonly [name: string, value: string]>): void {
  const issues: ValidationIssue[] = [];
  for (const [name, value] of values) {
    const found = UNWRITABLE.exec(value);
    if (found === null) continue;
    issues.push({
      path: name,
      message: `must be one line of text without control characters, got ${quote(value)}`,
      remedy: `remove ${quote(found[0])} from the value`,
    });
  }
  if (issues.length > 0) throw new DefinitionError(issues);
}

/**
 * Quotes a value if needed, so that it reads the same in a systemd env file and in a POSIX shell.
 *
 * @see https://www.freedesktop.org/software/systemd/man/latest/systemd.exec.html#EnvironmentFile=
 */
export function quoteValue(value: string): string {
  // In double quotes, systemd and shells remove a backslash only before these four characters.
  return PLAIN.test(value) ? value : `"${value.replace(/["\\$`]/g, "\\$&")}"`;
}

/** Returns the value as a Python string literal. */
export function pythonText(value: string): string {
  // Python supports the escapes that JSON.stringify writes.
  return JSON.stringify(value);
}

/** Escapes `%`, which starts a specifier in systemd units. */
export function escapeUnitValue(value: string): string {
  return value.replaceAll("%", "%%");
}
