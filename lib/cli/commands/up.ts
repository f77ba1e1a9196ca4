import type { Command } from "commander";
import { UsageError } from "../../common/errors";
import { printLine, printNotice } from "../../common/print";
import type { UpOptions } from "../../operations/up";
import { oneOf } from "../../project/options";
import {
  addExamples,
  ALLOW_DOWNTIME_OPTION,
  CLUSTER_OPTION,
  NO_LOCK_OPTION,
  TARGET_OPTION,
  USER_OPTION,
  VERBOSE_OPTION,
  YES_OPTION,
} from "../common-options";
import { EXIT, type Run } from "../exit-codes";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";

export function declare(program: Command, run: Run): void {
  const command = program
    .command("up")
    .description("Deploy the cluster and verify it; runs locally by default")
    .option(...CLUSTER_OPTION)
    .option(...TARGET_OPTION)
    .option(
      "--timeout <duration>",
      "how long to wait until the cluster is healthy (default: 60s; 10m for new AWS instances)",
    )
    .option(...USER_OPTION)
    .option("--dry-run", "only print what would change")
    .option("-o, --output <format>", "with --dry-run: text or json", "text")
    .option(...ALLOW_DOWNTIME_OPTION)
    .option(...NO_LOCK_OPTION)
    .option(...YES_OPTION)
    .option(...VERBOSE_OPTION)
    .action((options: UpCommandOptions) => run((signal) => up(options, signal)));
  addExamples(command, [
    "up",
    "up --cluster examples/single.yaml",
    "up --dry-run --output json",
    "up --target aws",
  ]);
}

interface UpCommandOptions extends UpOptions, ConfirmOptions {
  readonly output?: string | undefined;
}

async function up(options: UpCommandOptions, signal: AbortSignal): Promise<number> {
  const isJson = oneOf("--output", options.output ?? "text", ["text", "json"]) === "json";
  if (isJson && options.dryRun !== true)
    throw new UsageError("--output json can only be used with --dry-run");
  const operation = await import("../../operations/up.js");
  const { printVerification, showWait } = await import("../output/verification.js");
  const io = {
    ...terminalIo(options, signal),
    showWait,
    ...(isJson && { onLine: printNotice, onResources: undefined }),
  };
  const { certificates, resources, work, steps, verification } = await operation.up(options, io);
  if (isJson) printLine(JSON.stringify({ certificates, resources, work, steps }, null, 2));
  return verification === undefined ? EXIT.ok : printVerification(verification);
}
