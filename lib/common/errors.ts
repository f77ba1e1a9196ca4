/**
 * The errors of this package. The CLI prints only their message and remedy. Any other error is a bug, and is printed
 * with its stack trace.
 */

/** What a failed command may have changed: nothing, only the certificate files in the project, or the cluster. */
export type Changed = "nothing" | "certificates" | "cluster";

/** Base class of all errors that are not bugs. */
export abstract class CdktfEtcdError extends Error {
  /** Identifies the type of error. It does not change between versions. */
  abstract readonly code: string;
  /** How to fix the problem. */
  readonly remedy: string | undefined;
  /** What the failed command may have changed: `nothing`, `certificates` or the `cluster`. Undefined if unknown. */
  declare changed?: Changed;

  constructor(message: string, options: { remedy?: string | undefined; cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.name = new.target.name;
    this.remedy = options.remedy;
  }
}

/** A problem, and how to fix it. */
export interface Diagnostic {
  readonly message: string;
  readonly remedy: string;
}

/** An error in a cluster definition. */
export interface ValidationIssue {
  /** Path of the key, e.g. `etcd.settings.heartbeatInterval`; empty for the whole file. */
  readonly path: string;
  /** The error text, without a final period, e.g. `must be true or false, got 3`. */
  readonly message: string;
  /** How to fix it. */
  readonly remedy?: string | undefined;
  /** Path of the definition file; undefined if the definition did not come from a file, e.g. for construct props. */
  readonly file?: string | undefined;
  /** Line in the file, starting at 1. */
  readonly line?: number | undefined;
  /** Column in the line, starting at 1. */
  readonly column?: number | undefined;
}

/** An invalid cluster definition, with all errors in it. */
export class DefinitionError extends CdktfEtcdError {
  readonly code = "ERR_DEFINITION";
  /** The errors; never empty. */
  readonly issues: readonly ValidationIssue[];

  constructor(issues: readonly ValidationIssue[]) {
    super(formatIssues(issues));
    this.issues = issues;
  }
}

/** Invalid arguments or options. */
export class UsageError extends CdktfEtcdError {
  readonly code = "ERR_USAGE";
}

/**
 * Calls one parser per CLI option and returns the values by name. If several fail, their errors are thrown as one.
 *
 * @throws {UsageError} with the messages of all invalid options
 */
export function allOf<T extends object>(parsers: { readonly [K in keyof T]: () => T[K] }): T {
  const errors: UsageError[] = [];
  const values = Object.entries<() => unknown>(parsers).map(([name, parse]) => {
    try {
      return [name, parse()];
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      errors.push(error);
      return [name, undefined];
    }
  });
  const [only] = errors;
  if (only === undefined) return Object.fromEntries(values) as T;
  if (errors.length === 1) throw only;
  const remedies = new Set(errors.flatMap(({ remedy }) => remedy ?? []));
  throw new UsageError(
    errors.map(({ message }) => message).join("\n"),
    remedies.size === 0 ? {} : { remedy: [...remedies].join("\n") },
  );
}

/** A failure outside of this program, e.g. of a download, a process, a port or a disk. */
export class ExternalError extends CdktfEtcdError {
  readonly code = "ERR_EXTERNAL";
}

/** Returns the result of `read`, or undefined if it throws. Use it where the reason does not matter. */
export function tryOrUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Maximum number of errors in the message of a {@link DefinitionError}, so that the first ones stay on the screen. */
const MAX_SHOWN_ISSUES = 20;

/**
 * Formats a cluster definition's validation errors, with advice on how to fix them. Errors from a file start with
 * `file:line:column`, so that editors and CI systems can link to them.
 */
function formatIssues(issues: readonly ValidationIssue[]): string {
  const lines = issues.slice(0, MAX_SHOWN_ISSUES).map(formatIssue);
  if (issues.length > MAX_SHOWN_ISSUES) lines.push(`… and ${issues.length - MAX_SHOWN_ISSUES} more`);
  return lines.join("\n");
}

function formatIssue(issue: ValidationIssue): string {
  const place = [issue.file, issue.line, issue.column].filter((part) => part !== undefined).join(":");
  const head = [place, issue.path].filter((part) => part !== "").join(" ");
  const remedy = issue.remedy === undefined ? "" : `\n    ${issue.remedy.replaceAll("\n", "\n    ")}`;
  const prefix = head === "" ? "" : `${head}: `;
  return `${prefix}${issue.message}${remedy}`;
}
