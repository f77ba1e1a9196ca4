import { Option } from "commander";
import { untilAborted } from "../../client";
import { UsageError } from "../../common/errors";
import { printLine } from "../../common/print";
import { verifyCluster, type Verification, type VerifyClusterOptions } from "../../operations/verify";
import { durationMs, oneOf, splitList } from "../../project/options";
import { IS_NEW_VARIABLE, TIMEOUT_VARIABLE } from "../../terraform/deploy-variables";
import { isStep } from "../../terraform/step-error";
import type { VerifyOptions } from "../../verification";
import { authSetting } from "../../verification/checks/authentication";
import { formats } from "../../verification/printers";
import { repeated, type CliCommand } from "../common-options";
import { EXIT, type ExitCode } from "../exit-codes";
import { parseReportFiles, reportFailedRun, writeReports } from "../output/report-files";
import { printVerification, showWait } from "../output/verification";

export function declare(program: CliCommand): void {
  program
    .command("verify")
    .description("Check the health of every member")
    .connectionOptions([
      "verify",
      "verify --wait 2m --output json",
      "verify --via ssm",
      "verify --strict --report json=etcd.json",
      "verify --skip os-image",
    ])
    .option(
      "--wait [duration]",
      "keep retrying until the cluster is healthy, for up to this long (60s if no duration is given; 10m on AWS)",
    )
    .option("--strict", "treat warnings as failures")
    .option(
      "--checks <ids>",
      "comma-separated IDs of the checks to run; member-answers, no-alarms, authentication and auth-setting always run",
    )
    .option("--skip <ids>", "comma-separated IDs of the checks to skip")
    .option("-o, --output <format>", "table, json or prometheus", "table")
    .option(
      "--report <format=file>",
      "also write a report to a file, e.g. json=etcd.json; can be repeated",
      repeated,
    )
    .option("--name <name>", "with --endpoints, the name of the cluster in the files of --report")
    .option("-v, --verbose", "also print the checks that passed or were skipped")
    .addOption(
      new Option(
        "--post-deploy",
        "for Terraform: implies --wait, ignores ETCDCTL_* variables, applies clients, and enables authentication",
      )
        .conflicts("endpoints")
        .hideHelp(),
    )
    .runs((signal, options: VerifyCommandOptions) => verify(options, signal));
}

interface VerifyCommandOptions extends Omit<
  VerifyClusterOptions,
  "checks" | "skip" | "waitMs" | "occasion" | "appliesAccess"
> {
  readonly postDeploy?: boolean | undefined;
  /** The duration of `--wait`; `true` if the option has no value. */
  readonly wait?: string | true | undefined;
  readonly checks?: string | undefined;
  readonly skip?: string | undefined;
  readonly output: string;
  readonly verbose?: boolean | undefined;
  readonly report?: readonly string[] | undefined;
  readonly name?: string | undefined;
}

async function verify(options: VerifyCommandOptions, signal: AbortSignal): Promise<ExitCode> {
  const { postDeploy, verbose } = options;
  // `up` and `roll` verify the cluster themselves, after the last member.
  if (postDeploy === true && isStep()) return EXIT.ok;
  const format = oneOf("--output", options.output, formats);
  const files = parseReportFiles(options.report ?? [], options.name);

  const startedAt = new Date();
  const running = parseAndVerify(options, signal);
  const fail = (error: unknown): Promise<void> =>
    reportFailedRun({ error, startedAt, format, files }, options);
  // After SIGTERM, the files do not wait for a run that hangs: SIGKILL follows.
  await untilAborted(running, signal).catch(fail);
  const verification = await running;

  // cdktf closes its terminal shortly after Terraform fails, which cuts off the end of the output.
  const verdictFirst = postDeploy === true && !verification.isHealthy;
  const exitCode = printVerification(verification, { format, verbose, verdictFirst });
  writeReports(files, verification.report);
  return exitCode;
}

/** Parses the options of the `verify` command, and runs the cluster's health checks. */
async function parseAndVerify(options: VerifyCommandOptions, signal: AbortSignal): Promise<Verification> {
  // This function is async so that an invalid option rejects the promise. The caller then writes the error to the
  // `--report` files like any other failure.
  const checks = parseChecks(options);
  const skip = splitList(options.skip ?? "");
  const parsed = { ...options, checks, skip, waitMs: parseWait(options) };
  const io = { signal, onLine: printLine, showWait };
  if (options.postDeploy !== true) return verifyCluster(parsed, io);

  const { applyAfterDeploy } = await import("../../operations/auth/after-deploy.js");
  const afterDeploy = { ...parsed, occasion: "deploy", appliesAccess: true } as const;
  const isNew = process.env[IS_NEW_VARIABLE] === "true";
  const { waitMs } = await applyAfterDeploy(afterDeploy, { occasion: "deploy", isNew }, io);
  return verifyCluster({ ...afterDeploy, waitMs }, io);
}

function parseWait({ wait, postDeploy }: VerifyCommandOptions): VerifyClusterOptions["waitMs"] {
  if (typeof wait === "string") return durationMs("--wait", wait);
  const passed = process.env[TIMEOUT_VARIABLE];
  if (postDeploy === true && passed !== undefined) return durationMs(TIMEOUT_VARIABLE, passed);
  return postDeploy === true || wait === true ? "default" : undefined;
}

/**
 * Parses `--checks` into the IDs of the checks to run. An empty list, e.g. from an unset shell variable, is rejected,
 * because skipping the checks would make a broken cluster look healthy.
 */
function parseChecks({ checks }: VerifyCommandOptions): VerifyOptions["checks"] {
  if (checks === undefined) return "all";
  const ids = splitList(checks);
  if (ids.length === 0) throw new UsageError("--checks is empty", { remedy: "To run all checks, omit it." });
  // The library does not add it, because a change waits for healthy members before it applies `auth`.
  return [...ids, authSetting.id];
}
