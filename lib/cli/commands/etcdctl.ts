import type { EtcdctlOptions } from "../../operations/etcdctl";
import { CliCommand, ENDPOINTS_HELP } from "../common-options";
import type { Run } from "../exit-codes";

export function declare(program: CliCommand, run: Run): void {
  const command = program
    .command("etcdctl [arguments...]")
    .description("Run etcdctl with the endpoints and certificates of the cluster")
    .commonOptions("cluster")
    .passThroughOptions()
    // etcdctl accepts its flags before the subcommand, too: `etcdctl -w json member list`.
    .allowUnknownOption();
  addOptions(command)
    .action((args: string[], options: EtcdctlOptions) =>
      run(async (signal) => {
        const { runEtcdctl } = await import("../../operations/etcdctl.js");
        const parser = addOptions(new CliCommand().copyInheritedSettings(command));
        const flagParser = new CliCommand().copyInheritedSettings(command);
        for (const flag of GLOBAL_FLAGS) flagParser.option(flag);
        const rest = withoutOptions(withoutOptions(args, parser), flagParser);
        const flags = Object.entries(flagParser.opts<Record<string, string>>());
        const variables = flags.map(([name, value]) => [
          `ETCDCTL_${name.replace(/[A-Z]/g, "_$&").toUpperCase()}`,
          value,
        ]);
        return runEtcdctl(
          rest,
          { ...options, ...parser.opts<EtcdctlOptions>() },
          Object.fromEntries(variables) as Record<string, string>,
          signal,
        );
      }),
    )
    .examples(
      [
        "etcdctl put /app/colour green",
        "etcdctl get /app/ --prefix",
        "etcdctl watch /app/ --prefix",
        "etcdctl lease grant 60",
        "etcdctl snapshot save backup.db",
        "etcdctl member list --write-out table",
        "etcdctl get /app/colour --client my-app",
      ],
      `
Downloads etcdctl if it is not installed. \`cdktf-etcd etcdctl --help\` prints this help,
\`cdktf-etcd etcdctl help\` that of etcdctl. --cluster must precede the subcommand.
For many calls in a row, use \`cdktf-etcd connect\` and etcdctl itself, which is faster.

etcdctl prints keys and values unchanged, including escape sequences and lines that CI systems
run as commands. If others can write them, use --write-out json.
${ENDPOINTS_HELP}`,
    );
}

/**
 * Options that can follow etcdctl's subcommand. --cluster cannot, because some subcommands have a flag with this name.
 */
function addOptions(command: CliCommand): CliCommand {
  return command
    .commonOptions("stack", "target")
    .endpointOptions()
    .commonOptions("client")
    .option("--all-keys", "confirm that `del` deletes all keys");
}

/** etcdctl's global flags that have a value. */
const GLOBAL_FLAGS = [
  "-w, --write-out <format>",
  "--password <password>",
  "--auth-jwt-token <token>",
  "--dial-timeout <duration>",
  "--command-timeout <duration>",
  "--keepalive-time <duration>",
  "--keepalive-timeout <duration>",
  "--max-request-bytes <bytes>",
  "--max-recv-bytes <bytes>",
];

/** Parses the options of `parser` before `--`, and returns the other arguments. */
function withoutOptions(args: readonly string[], parser: CliCommand): readonly string[] {
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  // Like etcdctl, accepts -w=json.
  const before = args.slice(0, end).map((arg) => arg.replace(/^(-[wde])=/, "$1"));
  const { operands, unknown } = parser.parseOptions(before);
  return [...operands, ...unknown, ...args.slice(end)];
}
