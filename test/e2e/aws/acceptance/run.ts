/** `npm run acceptance`: see "The acceptance run" in docs/CONTRIBUTING.md. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { Command } from "commander";
import { parse, stringify } from "yaml";
import { EXIT } from "../../../../lib/cli/exit-codes";
import { terminalIo } from "../../../../lib/cli/output/confirm-plan";
import { reportError } from "../../../../lib/cli/report-error";
import type { AwsCluster } from "../../../../lib/cluster/cluster";
import { parseCluster } from "../../../../lib/cluster/define";
import type { ClusterDefinition } from "../../../../lib/cluster/definition";
import { renderColumns } from "../../../../lib/common/columns";
import { ExternalError, UsageError } from "../../../../lib/common/errors";
import { quoteForShell, reasonOf } from "../../../../lib/common/messages";
import { packageRoot } from "../../../../lib/common/package-root";
import { printLine, printNotice } from "../../../../lib/common/print";
import { programEntry } from "../../../../lib/common/program-entry";
import { findOnPath } from "../../../../lib/common/run-program";
import { loadCluster } from "../../../../lib/project/definition-file";
import { durationMs } from "../../../../lib/project/options";
import { TIMEOUT_VARIABLE } from "../../../../lib/terraform/deploy-variables";
import { terraformBinary } from "../../../../lib/terraform/terraform-binary";
import { destroy, DOWN_WITHOUT_LOCK, findLeftovers, saveConsoles } from "./clean-up";
import { awsJson, Commands, type Place } from "./commands";
import { DeployRole, policyArn } from "./deploy-role";
import { dropVariables, ownDefinition } from "./isolation";
import { STEPS, type StepOptions } from "./steps";

interface Options extends StepOptions {
  readonly account: string;
  readonly basedOn: string;
  readonly yes: boolean;
}

const FAILED = 1;

function parseOptions(): Options {
  const options = new Command("npm run acceptance --")
    .description("Deploy a temporary cluster to AWS, test it, and destroy it")
    .requiredOption("--account <id>", "AWS account that the credentials must belong to")
    .option("--deploy-role", "run all steps with a temporary role that has only the deploy policy", false)
    .option(
      "--based-on <file>",
      "definition with the region, instance type, AMI, alarms and etcd",
      join(packageRoot(), "cluster.yaml"),
    )
    .option("--megabytes <number>", "size of the test data", Number, 50)
    .option("--timeout <duration>", "how long to wait until members are healthy", "10m")
    .option("-y, --yes", "do not ask for confirmation", false)
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? EXIT.ok : EXIT.usage))
    .parse()
    .opts<Options>();
  if (!/^\d{12}$/.test(options.account))
    throw new UsageError(`--account must be 12 digits, got "${options.account}"`);
  if (!(options.megabytes > 0)) throw new UsageError("--megabytes must be a number greater than 0");
  if (!existsSync(options.basedOn)) throw new UsageError(`--based-on: ${options.basedOn} not found`);
  durationMs("--timeout", options.timeout);
  return options;
}

/** Checks the account and asks. Only then does it create the project's folder, and change to it. */
async function prepare(options: Options, signal: AbortSignal): Promise<Place> {
  const { account, basedOn, deployRole } = options;
  terraformBinary();
  for (const program of ["aws", "session-manager-plugin"])
    if (findOnPath(program).length === 0)
      throw new ExternalError(`${program} not found in PATH`, {
        remedy: "to install it, see docs/aws.md#your-machine",
      });
  const model = await loadCluster({ cluster: basedOn });
  if (model.target !== "aws") throw new UsageError(`${basedOn} must have target: aws`);
  const { region } = model.aws;
  const { Account } = await awsJson<{ Account: string }>(region, ["sts", "get-caller-identity"], process.env);
  if (Account !== account)
    throw new UsageError(`the credentials belong to account ${Account}, not ${account}`, {
      remedy: `sign in to account ${account}`,
    });

  const name = `accept-${randomBytes(5).toString("hex")}`;
  const base = parse(await readFile(basedOn, "utf8")) as ClusterDefinition;
  const definition = stringify(
    ownDefinition(base, name, deployRole ? policyArn(account, name, "boundary") : undefined),
  );
  const cluster = parseCluster(definition) as AwsCluster;
  // Not a temporary folder, because the state must survive a reboot.
  const results = resolve("acceptance-runs", name);
  printLine(
    [
      definition,
      `This creates the cluster ${name} in account ${account}, region ${region}:`,
      `  3 ${cluster.aws.instanceType} instances with their volumes and IAM roles`,
      "  a VPC with endpoints for S3 and Session Manager, a bucket and a KMS key",
      ...(cluster.aws.alarms === undefined ? [] : ["  CloudWatch alarms, which will notify their topic"]),
      ...(deployRole ? ["  an IAM role with the deploy policy, and the permissions boundary"] : []),
      "It takes about 90 minutes, and costs about 1 USD with m7g.large instances.",
      `The state and the logs go to ${results}`,
    ].join("\n"),
  );
  await terminalIo(options, signal).ask("Start?");
  signal.throwIfAborted();

  await mkdir(join(results, "project"), { recursive: true, mode: 0o700 });
  process.chdir(join(results, "project"));
  const app = [process.execPath, ...programEntry("app")].map(quoteForShell).join(" ");
  await writeFile(
    "cdktf.json",
    JSON.stringify({ language: "typescript", app, projectId: name, sendCrashReports: "false" }),
  );
  await writeFile("cluster.yaml", definition);
  return { cluster, account, results, file: resolve("cluster.yaml") };
}

/** The rows of the final table. */
const rows: string[][] = [];

/** Records the time and the result of some work. Errors are printed, so that none can skip the cleanup. */
async function attempt(title: string, work: () => Promise<string[]>, signal?: AbortSignal): Promise<boolean> {
  printLine(`\n${title}`);
  const beganMs = performance.now();
  let result = "passed";
  const confirmed = await work().catch((error: unknown) => {
    result = signal?.aborted === true ? "interrupted" : "FAILED";
    if (signal?.aborted !== true) printNotice(`error: ${reasonOf(error)}`);
    return [];
  });
  for (const line of confirmed) printLine(`  ${line}`);
  const [first = "", ...others] = confirmed;
  const time = `${Math.round((performance.now() - beganMs) / 1000)} s`;
  rows.push([title, result, time, first], ...others.map((line) => ["", "", "", line]));
  return result === "passed";
}

function reportLeftovers(commands: readonly string[]): string[] {
  if (commands.length === 0) return ["nothing is left to delete"];
  const advice = "resources are left. These commands delete them; repeat those that fail:";
  throw new ExternalError([advice, ...commands].join("\n  "));
}

async function main(signal: AbortSignal): Promise<number> {
  // npm starts scripts in the folder of package.json.
  process.chdir(process.env["INIT_CWD"] ?? ".");
  const dropped = dropVariables(process.env);
  const options = parseOptions();
  const place = await prepare(options, signal);
  const folder = dirname(place.file);
  const env = { ...process.env, [TIMEOUT_VARIABLE]: options.timeout };
  // The cleanup has the user's own credentials, because the role may be what has failed. It cannot be interrupted.
  const owner = new Commands(place, () => Promise.resolve(env));
  const role = options.deployRole ? new DeployRole(owner) : undefined;
  const run = new Commands(place, (role ?? owner).environment, signal);
  // In a different account, Terraform would find no resources, and remove them from the state.
  const profile = process.env["AWS_PROFILE"] ? [`AWS_PROFILE=${process.env["AWS_PROFILE"]}`] : [];
  const down = [
    "env",
    ...dropped.flatMap((name) => ["-u", name]),
    ...profile,
    ...owner.wordsOf(DOWN_WITHOUT_LOCK),
  ];
  const recovery = `  cd ${quoteForShell(folder)} && ${down.map(quoteForShell).join(" ")}`;
  printLine(`If this program is killed, destroy the cluster with the same credentials:\n${recovery}`);

  let hasPassed =
    role === undefined || (await attempt("role", () => role.create(signal).then(() => []), signal));
  for (const [index, step] of STEPS.entries()) {
    const title = `${index + 1}. ${step.title}`;
    if (hasPassed) hasPassed = await attempt(title, () => step.perform(run, options), signal);
    else rows.push([title, "not run"]);
  }

  if (!hasPassed) await attempt("consoles", () => saveConsoles(owner, "failure").then(() => []));
  const isDestroyed =
    hasPassed || (await attempt("cleanup", () => destroy(owner, DOWN_WITHOUT_LOCK).then(() => [])));
  const isClean = await attempt("leftovers", () => findLeftovers(owner).then(reportLeftovers));
  const isRoleGone =
    role === undefined || (await attempt("role removal", () => role.remove().then(reportLeftovers)));
  if (isDestroyed) await rm(folder, { recursive: true });
  else printLine(`\nThe cluster still costs money. Its state is kept, so try this first:\n${recovery}`);

  const table = renderColumns(["STEP", "RESULT", "TIME", "CONFIRMED"], rows);
  printLine(`\nThe log, the consoles and this table are in ${place.results}\n\n${table}`);
  await writeFile(join(place.results, "report.txt"), `${table}\n`);
  if (hasPassed && isClean && isRoleGone) return EXIT.ok;
  return signal.aborted ? EXIT.interrupted : FAILED;
}

const interruption = new AbortController();
// A second signal does not end the cleanup: npm passes Ctrl-C on, so each one arrives twice.
for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => interruption.abort());
interruption.signal.addEventListener("abort", () =>
  printNotice("\nstopping after the current command, which can take minutes; the cleanup follows"),
);
// Neither does a closed terminal, or a `tee` that Ctrl-C has ended.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
void main(interruption.signal)
  .catch(reportError)
  .then((code) => process.stdout.write("", () => process.exit(code)));
