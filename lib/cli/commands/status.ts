import { UsageError } from "../../common/errors";
import { printLine } from "../../common/print";
import { withEndpoints, type ConnectionOptions } from "../../connection/connect";
import { durationMs, oneOf } from "../../project/options";
import { status as readStatus, type ClusterConnection, type EndpointStatus } from "../../verification";
import { renderStatusJson } from "../../verification/printers/json";
import { renderStatusTable } from "../../verification/printers/status-table";
import { watchStatus } from "../../verification/status";
import type { CliCommand } from "../common-options";
import { EXIT, type ExitCode, type Run } from "../exit-codes";
import { LiveLines, terminalOf, untilOutputCloses } from "../output/terminal";

export function declare(program: CliCommand, run: Run): void {
  program
    .command("status")
    .description("Print the status of every member")
    .connectionOptions(["status", "status --watch", "status --endpoints http://127.0.0.1:2379 --output json"])
    .option("-o, --output <format>", "table or json", "table")
    .option("-w, --watch [interval]", "repeat until Ctrl-C (default: every 2s)")
    .action((options: StatusOptions) => run((signal) => status(options, signal)));
}

interface StatusOptions extends ConnectionOptions {
  readonly output: string;
  /** `true` without an interval. */
  readonly watch?: string | true | undefined;
}

type StatusFormat = "table" | "json";

const INTERVAL = "2s";
/** A shorter interval would put load on the members. Above 2^31 ms, Node's timers fire immediately. */
const INTERVAL_MS = { min: 100, max: 24 * 60 * 60 * 1000 } as const;

/** @returns exit code 1 if a member does not respond, like etcdctl */
async function status(options: StatusOptions, signal: AbortSignal): Promise<ExitCode> {
  const format = oneOf("--output", options.output, ["table", "json"] as const);
  const intervalMs = parseInterval(options.watch);
  const rows = await withEndpoints(options, signal, async (connection) => {
    if (intervalMs !== undefined) return watch(connection, signal, format, intervalMs);
    const once = await readStatus(connection);
    printLine(format === "json" ? renderStatusJson(once) : table(once));
    return once;
  });
  return rows.every(({ status: answer }) => answer !== undefined) ? EXIT.ok : EXIT.unhealthy;
}

function parseInterval(interval: string | true | undefined): number | undefined {
  if (interval === undefined) return undefined;
  const intervalMs = durationMs("--watch", interval === true ? INTERVAL : interval);
  if (intervalMs < INTERVAL_MS.min || intervalMs > INTERVAL_MS.max)
    throw new UsageError(`--watch must be from 100ms to 24h, got "${String(interval)}"`);
  return intervalMs;
}

/** @returns the rows of the last round */
async function watch(
  connection: ClusterConnection,
  signal: AbortSignal,
  format: StatusFormat,
  intervalMs: number,
): Promise<readonly EndpointStatus[]> {
  let last: readonly EndpointStatus[] | undefined;
  const live = new LiveLines(process.stdout);
  return untilOutputCloses(signal, async (outputClosed) => {
    try {
      return await watchStatus({
        ...connection,
        signal: outputClosed,
        intervalMs,
        onRound: (rows) => {
          last = rows;
          if (format === "json") printLine(jsonLine(rows));
          else if (terminalOf(process.stdout).canRedraw) live.draw(liveTable(rows, intervalMs));
          else printLine(`${new Date().toISOString()}\n${table(rows)}`);
        },
      });
    } catch (error) {
      if (last === undefined || !outputClosed.aborted) throw error;
      return last;
    } finally {
      live.end();
    }
  });
}

function liveTable(rows: readonly EndpointStatus[], intervalMs: number): string[] {
  const time = new Date().toLocaleTimeString("en-GB");
  const heading = `every ${intervalMs / 1000}s, last update ${time}, press Ctrl-C to exit`;
  return [heading, ...table(rows).split("\n")];
}

function jsonLine(rows: readonly EndpointStatus[]): string {
  const round = JSON.parse(renderStatusJson(rows)) as Record<string, unknown>;
  return JSON.stringify({ askedAt: new Date().toISOString(), ...round });
}

function table(rows: readonly EndpointStatus[]): string {
  return renderStatusTable(rows, { columns: terminalOf(process.stdout).columns });
}
