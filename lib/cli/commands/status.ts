import { printLine } from "../../common/print";
import { withEndpoints, type ConnectionOptions } from "../../connection/connect";
import { oneOf } from "../../project/options";
import { status as readStatus } from "../../verification";
import { renderStatusJson } from "../../verification/printers/json";
import { renderStatusTable } from "../../verification/printers/status-table";
import type { CliCommand } from "../common-options";
import { EXIT, type ExitCode } from "../exit-codes";
import { terminalOf } from "../output/terminal";

export function declare(program: CliCommand): void {
  program
    .command("status")
    .description("Print the status of every member")
    .connectionOptions(["status", "status --endpoints http://127.0.0.1:2379 --output json"])
    .option("-o, --output <format>", "table or json", "table")
    .runs((signal, options: StatusOptions) => status(options, signal));
}

interface StatusOptions extends ConnectionOptions {
  readonly output: string;
}

/** Prints the status of every member. Returns exit code 1 if a member does not respond, like etcdctl. */
async function status(options: StatusOptions, signal: AbortSignal): Promise<ExitCode> {
  const format = oneOf("--output", options.output, ["table", "json"] as const);
  const rows = await withEndpoints(options, signal, readStatus);
  const { columns } = terminalOf(process.stdout);
  printLine(format === "json" ? renderStatusJson(rows) : renderStatusTable(rows, { columns }));
  return rows.every(({ status: answer }) => answer !== undefined) ? EXIT.ok : EXIT.unhealthy;
}
