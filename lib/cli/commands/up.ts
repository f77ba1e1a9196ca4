import { Option } from "commander";
import { UsageError } from "../../common/errors";
import { printLine, printNotice } from "../../common/print";
import type { UpOptions } from "../../operations/up";
import { oneOf } from "../../project/options";
import type { CliCommand } from "../common-options";
import type { Run } from "../exit-codes";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";

export function declare(program: CliCommand, run: Run): void {
  program
    .command("up")
    .description("Deploy the cluster and verify it; runs locally by default")
    .commonOptions("cluster", "target")
    // Only for the error, which names the right commands.
    .addOption(new Option("--stack <folder>").hideHelp())
    .option(
      "--timeout <duration>",
      "time limit per member and for the final check (default: 60s, or 10m for new AWS instances, plus 2m per GB)",
    )
    .commonOptions("user", "dryRun")
    .option("-o, --output <format>", "with --dry-run: text or json", "text")
    .commonOptions("allowDowntime", "noLock", "yes", "verbose")
    .action((options: UpCommandOptions) => run((signal) => up(options, signal)))
    .examples(["up", "up --cluster examples/single.yaml", "up --dry-run --output json", "up --target aws"]);
}

interface UpCommandOptions extends UpOptions, ConfirmOptions {
  readonly output: string;
}

async function up(options: UpCommandOptions, signal: AbortSignal): Promise<number> {
  const isJson = oneOf("--output", options.output, ["text", "json"]) === "json";
  if (isJson && options.dryRun !== true)
    throw new UsageError("--output json can only be used with --dry-run");
  const operation = await import("../../operations/up.js");
  const { printOutcome, showWait } = await import("../output/verification.js");
  const io = {
    ...terminalIo(options, signal),
    showWait,
    ...(isJson && { onLine: printNotice, onResources: undefined }),
  };
  const { certificates, resources, work, steps, ...result } = await operation.up(options, io);
  if (isJson) printLine(JSON.stringify({ certificates, resources, work, steps }, null, 2));
  return printOutcome(result);
}
