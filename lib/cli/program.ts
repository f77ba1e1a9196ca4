import type { Command } from "commander";
import { UsageError } from "../common/errors";
import { escapeText, joinAnd } from "../common/messages";
import { packageVersion } from "../common/package-root";
import { isStep } from "../terraform/step-error";
import { CliCommand } from "./common-options";
import { EXIT, type Run } from "./exit-codes";
import { terminalOf } from "./output/terminal";

/** The CLI's subcommands in `--help` order, each as `[name, lazy import of its module, section of the help]`. */
const COMMANDS = [
  ["init", () => import("./commands/init.js"), "Deploy:"],
  ["up", () => import("./commands/up.js"), "Deploy:"],
  ["down", () => import("./commands/down.js"), "Deploy:"],
  ["render", () => import("./commands/render.js"), "Deploy:"],
  ["status", () => import("./commands/status.js"), "Check:"],
  ["verify", () => import("./commands/verify.js"), "Check:"],
  ["logs", () => import("./commands/logs.js"), "Check:"],
  ["monitoring", () => import("./commands/monitoring.js"), "Check:"],
  ["roll", () => import("./commands/roll.js"), "Operate:"],
  ["defrag", () => import("./commands/defrag.js"), "Operate:"],
  ["maintain", () => import("./commands/maintain.js"), "Operate:"],
  ["backup", () => import("./commands/backup.js"), "Operate:"],
  ["restore", () => import("./commands/restore.js"), "Operate:"],
  ["pki", () => import("./commands/pki.js"), "Operate:"],
  ["connect", () => import("./commands/connect.js"), "Applications:"],
  ["etcdctl", () => import("./commands/etcdctl.js"), "Applications:"],
  ["grant", () => import("./commands/grant.js"), "Applications:"],
  ["services", () => import("./commands/services.js"), "Applications:"],
] as const;

/** Maps commands of cdktf and etcdctl to their equivalents here, for "Did you mean …?". */
const HINTS = new Map([
  ["deploy", "up"],
  ["destroy", "down"],
  ["health", "verify"],
  ["put", "etcdctl put"],
  ["get", "etcdctl get"],
]);

const MAX_HELP_WIDTH = 100;

function helpWidth(): number {
  // Some terminals report 0 columns.
  const { columns = 0 } = terminalOf(process.stdout);
  return columns === 0 ? MAX_HELP_WIDTH : Math.min(columns, MAX_HELP_WIDTH);
}

/** The hidden command that Terraform's provisioners call. */
const TERRAFORM_STEPS = ["aws", () => import("./commands/terraform-steps.js")] as const;

/**
 * Creates the CLI's root Commander command. To start faster, it loads only the subcommand named in `argv`, or all
 * visible subcommands if none is named.
 */
export async function program(argv: readonly string[], run: Run): Promise<Command> {
  const root = new CliCommand("cdktf-etcd", run)
    .description("Deploy and check etcd clusters on AWS, over SSH or on this machine.")
    .version(packageVersion(), "-V, --version", "print the version")
    .helpOption("-h, --help", "print this help")
    .showHelpAfterError("(add --help for options and examples)")
    .commandsGroup("Help:")
    .helpCommand("help [command]", "Print the help of a command")
    .exitOverride()
    .configureOutput({
      getOutHelpWidth: helpWidth,
      getErrHelpWidth: helpWidth,
      // Errors contain the arguments, which can come from elsewhere, such as the title of a pull request.
      outputError: (text, write) => write(escapeText(text)),
    })
    .enablePositionalOptions()
    .addHelpText(
      "after",
      `
Examples:
  cdktf-etcd up        deploy and verify the cluster defined in cluster.yaml
  cdktf-etcd verify    check the health of every member
  cdktf-etcd pki list  list certificates and when they expire
  cdktf-etcd down      stop the cluster; on AWS, destroy it

Exit codes: ${EXIT.ok} success, ${EXIT.unhealthy} cluster unhealthy or nothing found, ${EXIT.usage} invalid definition or options,
            ${EXIT.unreachable} cluster not reachable, ${EXIT.external} external error (e.g. Terraform or a download failed,
            or a port is in use), ${EXIT.bug} internal error, ${EXIT.interrupted} interrupted`,
    )
    // `npm run verify --cluster FILE` passes on the argument FILE, which would be reported first.
    .hook("preSubcommand", (_, command) => refuseOptionsTakenByNpm(command, argv))
    .hook("preAction", (_, command) => refuseOptionsTakenByNpm(command, argv));

  const commandName = argv.find((word) => word !== "help" && !word.startsWith("-"));
  const hint = HINTS.get(commandName ?? "");
  if (hint !== undefined) root.error(`error: unknown command '${commandName}'\n(Did you mean ${hint}?)`);

  const matching = [...COMMANDS, TERRAFORM_STEPS].filter(([name]) => name === commandName);
  for (const [, load, group = ""] of matching.length > 0 ? matching : COMMANDS) {
    (await load()).declare(root.commandsGroup(group));
  }
  return root;
}

/**
 * CLI options to skip when checking whether `npm run` has swallowed an option because the user forgot `--`. npm has its
 * own settings with these names, and reporting the value of `--user` could reveal a password.
 */
const NPM_OPTIONS = ["--cert", "--key", "--prefix", "--user", "--yes"];

/**
 * Throws if `npm run` has swallowed an option because the user forgot `--`, as in `npm run verify --cluster=FILE`.
 * Without this check, that command would silently use the default cluster.
 *
 * @throws {UsageError}
 */
function refuseOptionsTakenByNpm(command: Command, argv: readonly string[]): void {
  const { npm_lifecycle_event: script, npm_config_call: call = "" } = process.env;
  // Commands that Terraform runs inherit the environment of `up`, which has been checked.
  if (script === undefined || script === "npx" || isStep()) return;

  const isDefinition = (word: string): boolean => /^\S+\.ya?ml$/.test(word);
  // npm's own -c is --call.
  const short: Readonly<Record<string, string>> = { "--cluster": isDefinition(call) ? call : "" };
  const taken = command.options.flatMap(({ long }) => {
    if (long == null || NPM_OPTIONS.includes(long)) return [];
    // npm turns `--cluster=FILE` into the environment variable `npm_config_cluster=FILE`.
    const value = process.env[`npm_config_${long.slice(2).replaceAll("-", "_")}`] ?? short[long] ?? "";
    // .npmrc can have a `timeout` in milliseconds, and Electron's packages have a version in `target`.
    if (/^[\d.]*$/.test(value)) return [];
    if (value !== "true") return [`${long} ${value}`];
    return [long === "--cluster" ? `${long} ${argv.findLast(isDefinition) ?? "FILE"}` : long];
  });

  if (taken.length === 0) return;
  throw new UsageError(`npm took ${joinAnd(taken)} for itself`, {
    remedy: `write -- before the options: npm run ${script} -- ${taken.join(" ")}`,
  });
}
