import { once } from "node:events";
import { printLine, printWarning } from "../../common/print";
import type { LogsOptions } from "../../operations/logs";
import type { CliCommand } from "../common-options";
import { untilOutputCloses } from "../output/terminal";

export function declare(program: CliCommand): void {
  program
    .command("logs")
    .description("Print etcd's log")
    .argument("[member]", "name of a member (default: all)")
    .commonOptions("cluster", "stack")
    .option("-f, --follow", "keep printing new lines until Ctrl-C")
    .option(
      "--since <time>",
      "duration or UTC time, e.g. 2h or 14:05 (default: the last 100 lines of each member)",
    )
    .examples(
      ["logs", "logs etcd-1 --follow", "logs --since 2h"],
      "\nFor AWS, prints the commands that show the log and the console.\n",
    )
    .runs((interruption, member: string | undefined, options: LogsOptions) =>
      untilOutputCloses(interruption, (signal) => print({ ...options, member }, signal)),
    );
}

async function print(options: LogsOptions, signal: AbortSignal): Promise<void> {
  const { logs } = await import("../../operations/logs.js");
  try {
    for await (const line of logs(options, { signal, onWarning: printWarning })) {
      printLine(line);
      if (process.stdout.writableNeedDrain) await once(process.stdout, "drain", { signal });
    }
  } catch (error) {
    // Ctrl-C and `| head` are the normal ways to end this command.
    if (!signal.aborted) throw error;
  }
}
