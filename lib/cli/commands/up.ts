import type { Command } from "commander";
import { UsageError } from "../../errors";
import { oneOf } from "../../operations/options";
import type { Changes, UpOptions } from "../../operations/up";
import {
  addExamples,
  ALLOW_DOWNTIME_OPTION,
  CLUSTER_OPTION,
  TARGET_OPTION,
  USER_OPTION,
  VERBOSE_OPTION,
  YES_OPTION,
} from "../common-options";
import { EXIT } from "../exit-codes";
import { confirmPlan, type ConfirmOptions } from "../output/confirm-plan";
import { printLine, printNotice } from "../../print";
import type { Run } from "../program";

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

/** For the check at the end, if no instance has to boot. */
const TIMEOUT_WITHOUT_CHANGE = "60s";

interface UpCommandOptions extends UpOptions, ConfirmOptions {
  readonly output?: string | undefined;
}

export async function up(options: UpCommandOptions, signal: AbortSignal): Promise<number> {
  const { dryRun = false } = options;
  const isJson = oneOf("--output", options.output ?? "text", ["text", "json"]) === "json";
  if (isJson && !dryRun) throw new UsageError("--output json can only be used with --dry-run");
  const operation = await import("../../operations/up.js");
  const { cluster, ...changes } = await operation.up(options, {
    signal,
    onLine: isJson ? printNotice : printLine,
    confirm: async (resources, steps) => {
      if (!isJson) await confirmPlan(resources, options, signal, steps);
    },
  });
  if (isJson) printLine(JSON.stringify({ resources: changes.resources, steps: changes.steps }, null, 2));
  return dryRun ? EXIT.ok : verifyChanges(changes, { ...options, target: cluster.target }, signal);
}

/** The check at the end of `up` and `roll`. */
export async function verifyChanges(
  { resources = [], deployed }: Changes,
  { cluster, target, user, timeout }: UpOptions,
  signal: AbortSignal,
): Promise<number> {
  const isBooting = resources.some(
    ({ type, action }) => type === "aws_volume_attachment" && action !== "delete",
  );
  const wait = timeout ?? (isBooting || TIMEOUT_WITHOUT_CHANGE);
  const { verifyCluster } = await import("./verify.js");
  return verifyCluster({ cluster, target, user, deployed, wait, afterDeploy: true }, signal);
}
