/** The command `logs`. */
import { PassThrough } from "node:stream";
import { pipeline } from "node:stream/promises";
import { parseTime } from "../backups/select";
import { parseDays } from "../cluster/units";
import { ExternalError, UsageError } from "../common/errors";
import { oneLine, quote } from "../common/messages";
import { tryParseKeepingDigits } from "../common/parse-json";
import { loadCluster, type DefinitionOptions } from "../project/definition-file";
import { targetOf } from "../targets";

export interface LogsOptions extends DefinitionOptions {
  /** Name of the member whose log is read. @default - all members */
  readonly member?: string | undefined;
  /** Wait for new lines until the signal is aborted. @default false */
  readonly follow?: boolean | undefined;
  /** Start of the period to show, as a duration like `2h` or a time. @default - the last 100 lines of each member */
  readonly since?: string | undefined;
}

interface LogsIo {
  readonly signal: AbortSignal;
  readonly onWarning: (problem: ExternalError) => void;
}

interface Line {
  readonly timeMs: number;
  readonly text: string;
}

/** Default number of log lines to show per member. It is enough to include all of etcd's startup messages. */
const LAST_LINES = 100;
/** Maximum characters per line. Longer lines are cut, so that a log without line feeds cannot fill the memory. */
const MAX_LINE_LENGTH = 16 * 1024;

/**
 * Yields the members' log lines. For an AWS cluster, instead yields instructions with which the user can read the
 * logs. Log lines are untrusted input, so print them with `printLine`.
 *
 * @throws {UsageError} if `options.member` or `options.since` is invalid
 * @throws {ExternalError} if no log can be read. If only some logs fail, `onWarning` gets their errors.
 */
export async function* logs(options: LogsOptions, { signal, onWarning }: LogsIo): AsyncGenerator<string> {
  const { member, follow = false } = options;
  const since = options.since === undefined ? undefined : parseSince(options.since);
  const target = await targetOf(await loadCluster(options));
  const found = await target.logs({ member, follow, since, lastLines: LAST_LINES, signal });
  if ("commands" in found) return yield* found.commands;

  const width = Math.max(...found.map(({ name }) => name.length));
  let failures = 0;
  const sources = found.map(async function* ({ name, chunks }): AsyncGenerator<string> {
    const prefix = member === undefined ? `${name.padEnd(width)}  ` : "";
    // A line without a time, such as one of a panic, has the time of the line before it.
    let timeMs = 0;
    try {
      for await (const raw of linesOf(chunks)) {
        signal.throwIfAborted();
        const line = formatLine(raw);
        timeMs = line.timeMs || timeMs;
        if (since === undefined || timeMs >= since.getTime()) yield prefix + line.text;
      }
    } catch (error) {
      if (!(error instanceof ExternalError) || ++failures === found.length) throw error;
      if (!signal.aborted) onWarning(error);
    }
  });

  if (follow) yield* interleave(sources, signal);
  else for (const source of sources) yield* source;
}

function parseSince(text: string): Date {
  const duration = parseDays(text);
  try {
    return new Date(Math.max(0, duration.ok ? Date.now() - duration.value : parseTime(text).getTime()));
  } catch {
    throw new UsageError(
      `--since must be a duration like 2h, or a time like 2026-12-25T14:05, got ${quote(text)}`,
    );
  }
}

async function* linesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop()!.slice(0, MAX_LINE_LENGTH);
    for (const line of lines) yield line.slice(0, MAX_LINE_LENGTH);
  }
  if (rest !== "") yield rest;
}

/** Converts a line of etcd's log to readable text and a timestamp (NaN if it has none). */
function formatLine(raw: string): Line {
  // The prefix of `journalctl --output=short-unix --no-hostname`.
  const [, seconds, text = raw] = /^(\d{10}\.\d+) \S+: (.*)$/s.exec(raw) ?? [];
  const journalMs = Number(seconds) * 1000;

  try {
    const json = (tryParseKeepingDigits(text) ?? {}) as Record<string, unknown>;
    const { ts, level, msg, caller: _, ...fields } = json;
    if (typeof level === "string" && typeof msg === "string") {
      const time = new Date(typeof ts === "number" ? ts * 1000 : String(ts));
      const pairs = Object.entries(fields).map(([key, value]) => `${key}=${formatValue(value)}`);
      const parts = [time.toISOString(), level.padEnd(5), msg, pairs.join(" ")];
      return { timeMs: time.getTime(), text: oneLine(parts.join("  ")) };
    }
  } catch {
    // The time is invalid, or a value is nested too deeply to print.
  }

  if (seconds !== undefined) {
    return { timeMs: journalMs, text: `${new Date(journalMs).toISOString()}  ${text}` };
  }
  // With `logFormat: console`, a line starts with its time.
  return { timeMs: Date.parse(/^\d{4}-\S+(?=\t)/.exec(text)?.[0] ?? ""), text };
}

function formatValue(value: unknown): string {
  return typeof value === "string" && /^[^\s"]+$/.test(value) ? value : JSON.stringify(value);
}

function interleave(sources: readonly AsyncIterable<string>[], signal: AbortSignal): AsyncIterable<string> {
  const lines = new PassThrough({ objectMode: true, signal }).setMaxListeners(0);
  Promise.all(sources.map((source) => pipeline(source, lines, { end: false }))).then(
    () => lines.end(),
    (error: unknown) => lines.destroy(error as Error),
  );
  return lines;
}
