import { statSync } from "node:fs";
import { FIX_FOR_OLD_ENTRIES, panicsOnOldEntries } from "../cluster/etcd-release";
import { tryOrUndefined } from "../common/errors";
import { tryParseJson } from "../common/parse-json";
import { readPart } from "../common/read-part";

const TAIL_BYTES = 256 * 1024;
const MAX_LINES = 5;
const MAX_LINE_LENGTH = 400;

/** Returns the last few errors in an etcd log after the byte `offset`, or the last lines if there are no errors. */
export function lastErrors(logFile: string, offset = 0): string[] {
  const tail = tryOrUndefined(() =>
    readPart(logFile, Math.max(offset, statSync(logFile).size - TAIL_BYTES), TAIL_BYTES),
  );
  return errorsIn(tail?.toString() ?? "");
}

export function errorsIn(log: string): string[] {
  const lines = log.split("\n").filter((line) => line.trim() !== "");
  const reasons = lines.map(reasonIn).filter((reason) => reason !== undefined);
  const chosen =
    reasons.length > 0 ? [...new Set(reasons)] : lines.map((line) => messageIn(parseEntry(line)) ?? line);
  return chosen
    .slice(-MAX_LINES)
    .map((line) => (line.length > MAX_LINE_LENGTH ? `${line.slice(0, MAX_LINE_LENGTH)}...` : line));
}

/** Log patterns for each cause of an etcd exit. The first match applies. */
const CAUSES = {
  "full disk": /no space left on device/i,
  permissions: /permission denied|operation not permitted/i,
  "port in use": /address already in use/i,
  removed: /permanently removed from the cluster|member has been removed|member was removed/i,
  setting: /verify(ing)? flags|invalid value|invalid flag|token provider|auth token|invalid auth options/i,
  // Go's runtime reports these as fatal errors, which would otherwise count as damage.
  limits: /cannot allocate memory|out of memory|failed to (reserve|allocate)|too many open files|newosproc/i,
  // etcd panics for many kinds of damage, with messages such as "cannot use none as id".
  damage:
    /crc mismatch|corrupt|data inconsistency|invalid database|recover v3 backend|snapshot file|failed to open WAL|panic:|fatal error:/i,
};

export type ExitCause = keyof typeof CAUSES;

/** Returns why etcd exited, e.g. `"full disk"`, based on the error lines of its log. Undefined if none is known. */
export const exitCauseIn = (errors: readonly string[]): ExitCause | undefined =>
  (Object.keys(CAUSES) as ExitCause[]).find((cause) => errors.some((line) => CAUSES[cause].test(line)));

/** Returns the way forward if etcd `release` has panicked on log entries that 3.5 wrote; otherwise undefined. */
export function adviceForOldEntries(errors: readonly string[], release: string): string | undefined {
  const hasPanicked = errors.some((line) => line.includes("unmarshal should never fail"));
  if (!hasPanicked || !panicsOnOldEntries(release)) return undefined;
  return `to use etcd 3.7 in a cluster that ever ran 3.5, set etcd.release to ${FIX_FOR_OLD_ENTRIES}`;
}

/**
 * Returns the error message in a line of etcd's log; undefined if the line is not an error.
 *
 * @internal exported for tests
 */
export function reasonIn(line: string): string | undefined {
  const entry = parseEntry(line);
  if (entry === undefined) return /^(panic|fatal error|error|\S*etcd):/i.test(line) ? line : undefined;
  const { level, msg, error } = entry;
  // Wrong settings are logged as a warning that carries an error ("failed to verify flags"). So are connections that
  // were closed early, like those that check whether the member responds.
  const isError =
    ["error", "dpanic", "panic", "fatal"].includes(String(level)) ||
    (level === "warn" && error !== undefined && !String(msg).startsWith("rejected connection"));
  return isError ? messageIn(entry) : undefined;
}

function messageIn(entry: Record<string, unknown> | undefined): string | undefined {
  if (entry === undefined) return undefined;
  const { msg, error } = entry;
  if (error === undefined) return String(msg);

  const cause = typeof error === "string" ? error : JSON.stringify(error);
  return `${String(msg)}: ${cause}`;
}

/**
 * Parses a line of etcd's log. Returns all fields of a JSON line, `level`, `msg` and `error` of a line in console
 * format, and undefined for any other line.
 */
function parseEntry(line: string): Record<string, unknown> | undefined {
  const [, level, rest] = /^\S+\t([a-z]+)\t(.+)$/.exec(line) ?? [];
  if (rest === undefined) return parseJson(line);
  const [msg, fields] = rest.split("\t").slice(-2);
  const { error } = parseJson(fields ?? "") ?? {};
  return fields?.startsWith("{") ? { level, msg, error } : { level, msg: fields ?? msg };
}

function parseJson(line: string): Record<string, unknown> | undefined {
  const value = tryParseJson(line);
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : undefined;
}
