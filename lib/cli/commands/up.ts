import { Option } from "commander";
import { TRAITS } from "../../cluster/traits";
import { commandFor } from "../../common/advice";
import { UsageError } from "../../common/errors";
import { printLine, printNotice } from "../../common/print";
import type { UpOptions } from "../../operations/up";
import { oneOf } from "../../project/options";
import { isRunByTerraform } from "../../terraform/deploy-variables";
import type { CliCommand } from "../common-options";
import { EXIT } from "../exit-codes";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";

export function declare(program: CliCommand): void {
  program
    .command("up")
    .description("Deploy the cluster and verify it")
    .commonOptions("cluster")
    // Only for the error, which names the right commands.
    .addOption(new Option("--stack <folder>").hideHelp())
    .option(
      "--timeout <duration>",
      "time limit per member and for the final check (default: 60s, or 10m for new AWS instances, plus 2m per GB)",
    )
    .commonOptions("user", "dryRun")
    .option("-o, --output <format>", "with --dry-run: text or json", "text")
    .commonOptions("allowDowntime", "noLock", "yes", "verbose")
    .runs((signal, options: UpCommandOptions) => up(options, signal))
    .examples(["up", "up --cluster examples/local.yaml", "up --dry-run --output json"]);
}

interface UpCommandOptions extends UpOptions, ConfirmOptions {
  readonly output: string;
}

async function up(options: UpCommandOptions, signal: AbortSignal): Promise<number> {
  const isJson = oneOf("--output", options.output, ["text", "json"]) === "json";
  if (isJson && options.dryRun !== true) {
    throw new UsageError("--output json can only be used with --dry-run");
  }
  const operation = await import("../../operations/up.js");
  const { printOutcome, showWait } = await import("../output/verification.js");
  const io = {
    ...terminalIo(options, signal),
    showWait,
    ...(isJson && { onLine: printNotice, onResources: undefined }),
  };
  const { certificates, resources, work, steps, ...result } = await operation.up(options, io);
  if (isJson) printLine(JSON.stringify({ certificates, resources, work, steps }, null, 2));
  const exitCode = printOutcome(result);

  // Local members keep running in the background, where they are easy to forget.
  const isLocal = result.outputs !== undefined && TRAITS[result.outputs.target].isOnThisMachine;
  if (exitCode === EXIT.ok && isLocal && !isRunByTerraform()) {
    printLine(`\nTo verify the cluster, or to stop it:\n  ${commandFor("verify")}\n  ${commandFor("down")}`);
  }
  return exitCode;
}
