import { accessSync, constants, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { Option, type Command } from "commander";
import type { ClusterOutputs } from "../../cluster/outputs";
import { ExternalError, UsageError } from "../../errors";
import { reasonOf } from "../../messages";
import { backupsToVerify } from "../../operations/backup-report";
import { MissingCredentials } from "../../operations/connection/credentials";
import { withEndpoints, type ConnectionOptions } from "../../operations/connection/connect";
import { joiningNotice, withoutJoiningMembers } from "../../operations/joining-members";
import { durationMs, oneOf, splitList } from "../../operations/options";
import { consoleCommands, hasAccess } from "../../operations/unreachable-members";
import { packageVersion } from "../../package-root";
import { replaceFile } from "../../replace-file";
import { TIMEOUT_VARIABLE } from "../../targets/deploy-variables";
import { isStep } from "../../terraform/step-error";
import {
  allChecks,
  formats,
  printers,
  verify,
  waitUntilHealthy,
  type AskOptions,
  type ExpectedMember,
  type Format,
  type VerificationReport,
  type VerifyOptions,
} from "../../verification";
import { addConnectionOptions, repeated } from "../common-options";
import { EXIT, type ExitCode } from "../exit-codes";
import { printLine, printStyled } from "../../print";
import { terminalOf } from "../output/terminal";
import { showProgress } from "../output/wait-progress";
import type { Run } from "../program";

export function declare(program: Command, run: Run): void {
  const command = program.command("verify").description("Check the health of every member");
  addConnectionOptions(command, [
    "verify",
    "verify --wait 2m --output json",
    "verify --target aws --via ssm",
    "verify --strict --report junit=etcd.xml --report html=etcd.html",
    "verify --skip lease-expires",
    "verify --list-checks",
  ])
    .option(
      "--wait [duration]",
      "keep retrying until the cluster is healthy, for up to this long (60s if no duration is given; 10m on AWS)",
    )
    .option("--strict", "treat warnings as failures")
    .option(
      "--checks <ids>",
      "comma-separated IDs of the checks to run; member-answers, no-alarms and authentication always run",
    )
    .option("--skip <ids>", "comma-separated IDs of the checks to skip")
    .option("--list-checks", "print the ID and title of every check")
    .option(
      "--snapshots <path>",
      "snapshot, or folder with snapshots, to check instead of the cluster's backups",
    )
    .option("--snapshot-max-age <duration>", "maximum age of the latest snapshot (default: 24h)")
    .option("-o, --output <format>", "table, json, junit, prometheus, github or html", "table")
    .option(
      "--report <format=file>",
      "also write a report to a file, e.g. html=etcd.html; can be repeated",
      repeated,
    )
    .option("-v, --verbose", "also print the checks that passed or were skipped")
    .option("--allow-unreachable", "exit with 0 if no endpoint is reachable")
    .addOption(
      new Option("--post-deploy", "for Terraform: implies --wait, ignores ETCDCTL_* variables").hideHelp(),
    )
    .action((options: VerifyCommandOptions) =>
      run(async (signal) => {
        // `up` and `roll` verify the cluster themselves, after the last member.
        if (options.postDeploy === true && isStep()) return EXIT.ok;
        return verifyCluster({ ...options, afterDeploy: options.postDeploy }, signal);
      }),
    );
}

interface VerifyCommandOptions extends ConnectionOptions {
  /** Run by Terraform at the end of a deploy. */
  readonly postDeploy?: boolean | undefined;
  /** `true` without a duration. */
  readonly wait?: string | true | undefined;
  readonly strict?: boolean | undefined;
  readonly checks?: string | undefined;
  readonly skip?: string | undefined;
  readonly listChecks?: boolean | undefined;
  readonly snapshots?: string | undefined;
  readonly snapshotMaxAge?: string | undefined;
  readonly output?: string | undefined;
  readonly verbose?: boolean | undefined;
  readonly report?: readonly string[] | undefined;
  readonly allowUnreachable?: boolean | undefined;
}

type CheckOptions = Pick<VerifyOptions, "checks" | "skip" | "strict" | "snapshots" | "backups">;

/** A new instance boots, waits for its volume and downloads etcd. */
const WAIT = { local: "60s", aws: "10m" } as const;
/**
 * Until an instance responds, a booting machine and a firewall look the same. Amazon Linux 2023 boots in less than a
 * minute.
 */
const UNREACHABLE_AFTER_MS = 90_000;
/** For daily backups. */
const SNAPSHOT_MAX_AGE = "24h";

export async function verifyCluster(options: VerifyCommandOptions, signal: AbortSignal): Promise<ExitCode> {
  if (options.listChecks === true) return listChecks();
  const format = oneOf("--output", options.output ?? "table", formats);
  const files = parseReportFiles(options.report ?? []);
  const selected: CheckOptions = {
    checks: parseChecks(options),
    skip: splitList(options.skip ?? ""),
    strict: options.strict,
    snapshots: parseSnapshots(options),
  };
  let report: VerificationReport;
  let outputs: ClusterOutputs | undefined;
  let joining: readonly ExpectedMember[] = [];
  try {
    report = await withEndpoints(options, signal, async (all, deployed) => {
      const connection = options.postDeploy === true ? await withoutJoiningMembers(all) : all;
      joining = connection.expectation?.joining ?? [];
      outputs = deployed;
      const checks = { ...selected, backups: backupsToVerify(options, deployed, signal) };
      const waitMs = parseWait(options, connection);
      if (waitMs === undefined) return verify({ ...connection, ...checks });
      const isLocalDeploy = options.afterDeploy === true && deployed?.target === "local";
      return isLocalDeploy
        ? whileMembersRun(connection, signal, (ended) =>
            wait({ ...connection, signal: ended }, checks, waitMs),
          )
        : wait(connection, checks, waitMs);
    });
  } catch (error) {
    // A machine that deploys, e.g. in CI, does not need the operator's key.
    if (options.afterDeploy !== true || !(error instanceof MissingCredentials)) throw error;
    printLine(`cluster not verified: ${error.message}`);
    return EXIT.ok;
  }
  const isUnreachable = report.verdict === "unreachable";
  const commands =
    format === "table" && outputs !== undefined ? consoleCommands(outputs, report.endpoints) : [];
  if (isUnreachable && options.afterDeploy === true && outputs !== undefined && !(await hasAccess(outputs))) {
    printLine(notVerified(outputs.name, commands));
    return EXIT.ok;
  }
  printStyled(printed(report, format, options));
  for (const paragraph of startProblems(commands)) printLine(`\n${paragraph}`);
  if (joining.length > 0) printLine(`\n${joiningNotice(joining)}`);
  writeReports(files, report);
  if (isUnreachable && options.allowUnreachable === true) return EXIT.ok;
  return { healthy: EXIT.ok, unhealthy: EXIT.unhealthy, unreachable: EXIT.unreachable }[report.verdict];
}

function notVerified(clusterName: string, commands: readonly string[]): string {
  return [
    `cluster ${clusterName} is not verified: its members are in a private network, which this machine cannot reach`,
    "  To connect from here, set aws.sessionManager: true, and deploy. Or run `cdktf-etcd verify --target aws` on a machine in the VPC.",
    "",
    ...startProblems(commands),
  ].join("\n");
}

/** One command per line, so that it can be copied. */
function startProblems(commands: readonly string[]): string[] {
  return commands.length === 0
    ? []
    : [["To see why a member did not start, run:", ...commands.map((command) => `  ${command}`)].join("\n")];
}

const producedBy = { name: "cdktf-etcd", version: packageVersion() } as const;

async function wait(
  connection: AskOptions,
  checks: CheckOptions,
  timeoutMs: number,
): Promise<VerificationReport> {
  const progress = showProgress(connection, timeoutMs, process.stderr);
  try {
    return await waitUntilHealthy({
      ...connection,
      ...checks,
      timeoutMs,
      // Session Manager does not depend on the network of this machine.
      unreachableAfterMs: connection.connectTo === undefined ? UNREACHABLE_AFTER_MS : undefined,
      onProgress: progress.onProgress,
    });
  } finally {
    progress.end();
  }
}

/**
 * Ends the wait after a local deploy when a member exits, because waiting would not start it again.
 *
 * @throws {ExternalError} if a member has exited
 */
async function whileMembersRun<T>(
  { expectation }: AskOptions,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { stateDirOf } = await import("../../targets/local/cluster-record.js");
  const { watchForExit } = await import("../../targets/local/process/exit.js");
  const names = expectation?.members.map(({ name }) => name) ?? [];
  const end = new AbortController();
  const result = work(AbortSignal.any([signal, end.signal]));
  const exit = watchForExit(stateDirOf(expectation?.clusterName ?? ""), names, end.signal);
  try {
    return await Promise.race([result, exit.then(() => result)]);
  } finally {
    end.abort();
    await result.catch(() => undefined);
  }
}

/** @returns undefined if `verify` does not wait */
function parseWait(
  { wait: text, postDeploy }: VerifyCommandOptions,
  { privateNetwork }: AskOptions,
): number | undefined {
  const defaultWait = WAIT[privateNetwork === true ? "aws" : "local"];
  if (typeof text === "string") return durationMs("--wait", text);
  if (postDeploy === true) return durationMs(TIMEOUT_VARIABLE, process.env[TIMEOUT_VARIABLE] ?? defaultWait);
  return text === true ? durationMs("--wait", defaultWait) : undefined;
}

/**
 * Rejects an empty list, which an unset variable in a script can cause: without checks, every cluster would be healthy.
 */
function parseChecks({ checks }: VerifyCommandOptions): VerifyOptions["checks"] {
  if (checks === undefined) return "all";
  const ids = splitList(checks);
  if (ids.length === 0) throw new UsageError("--checks is empty", { remedy: "To run all checks, omit it." });
  return ids;
}

function parseSnapshots({ snapshots, snapshotMaxAge }: VerifyCommandOptions): VerifyOptions["snapshots"] {
  if (snapshots === undefined && snapshotMaxAge !== undefined)
    throw new UsageError("--snapshot-max-age requires --snapshots");
  if (snapshots === "") throw new UsageError("--snapshots is empty");
  const maxAgeMs = durationMs("--snapshot-max-age", snapshotMaxAge ?? SNAPSHOT_MAX_AGE);
  return snapshots === undefined ? undefined : { folder: snapshots, maxAgeMs };
}

interface ReportFile {
  readonly format: Format;
  readonly path: string;
}

/** Parses `FORMAT=FILE`, and checks that the files can be written before the checks run. */
function parseReportFiles(texts: readonly string[]): ReportFile[] {
  const files = texts.map((text): ReportFile => {
    const [, name = "", path = ""] = /^([^=]*)=(.*)$/s.exec(text) ?? [];
    const format = formats.find((known) => known === name);
    if (format === undefined || path === "")
      throw new UsageError(`--report must be FORMAT=FILE, got "${text}"`, {
        remedy: `Formats: ${formats.join(", ")}`,
      });
    checkWritable(path);
    return { format, path };
  });
  const paths = files.map(({ path }) => resolve(path));
  const twice = files.find((_, index) => paths.indexOf(paths[index] ?? "") < index);
  if (twice !== undefined) throw new UsageError(`--report names ${twice.path} twice`);
  return files;
}

function checkWritable(path: string): void {
  let isFile: boolean;
  try {
    isFile = !path.endsWith("/") && statSync(path, { throwIfNoEntry: false })?.isFile() !== false;
    if (isFile) accessSync(`${dirname(path)}/`, constants.W_OK);
  } catch (error) {
    throw new UsageError(`cannot write the report ${path}: ${reasonOf(error)}`);
  }
  if (!isFile) throw new UsageError(`cannot write the report ${path}: not a regular file`);
}

/** If one file cannot be written, the others still are. */
function writeReports(files: readonly ReportFile[], report: VerificationReport): void {
  const failures = files.flatMap(({ format, path }) => {
    const text = `${printers[format](report, { producedBy })}\n`;
    try {
      replaceFile(path, text);
      return [];
    } catch (error) {
      if (!(error instanceof Error) || !("syscall" in error)) throw error;
      return [`cannot write the report ${path}: ${error.message}`];
    }
  });
  if (failures.length > 0) throw new ExternalError(failures.join("\n"));
}

function printed(
  report: VerificationReport,
  format: Format,
  { verbose, postDeploy }: VerifyCommandOptions,
): string {
  const { color, columns } = terminalOf(process.stdout);
  // cdktf closes its terminal shortly after Terraform fails, which cuts off the end of the output.
  return printers[format](report, { color, columns, producedBy, verbose, verdictFirst: postDeploy });
}

function listChecks(): ExitCode {
  const width = Math.max(...allChecks.map(({ id }) => id.length));
  for (const { id, title } of allChecks) printLine(`${id.padEnd(width)}  ${title}`);
  return EXIT.ok;
}
