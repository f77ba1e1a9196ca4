import { UsageError } from "../../common/errors";
import type { EtcdctlOptions } from "../../operations/etcdctl";
import { ENDPOINTS_HELP, type CliCommand } from "../common-options";

export function declare(program: CliCommand): void {
  program
    .command("etcdctl [arguments...]")
    .description("Run etcdctl with the endpoints and certificates of the cluster")
    .commonOptions("cluster", "stack")
    .option("--all-keys", "confirm that `del` deletes all keys")
    .endpointOptions()
    .commonOptions("client")
    .passThroughOptions()
    // etcdctl accepts its flags before the subcommand, too: `etcdctl -w json member list`.
    .allowUnknownOption()
    .runs(async (signal, args: string[], options: EtcdctlOptions, command: CliCommand) => {
      refuseLateOptions(args, command);
      const { runEtcdctl } = await import("../../operations/etcdctl.js");
      return runEtcdctl(args, options, signal);
    })
    .examples(
      [
        "etcdctl put /app/colour green",
        "etcdctl get /app/ --prefix",
        "etcdctl watch /app/ --prefix",
        "etcdctl lease grant 60",
        "etcdctl snapshot save backup.db",
        "etcdctl member list --write-out table",
        "etcdctl --client my-app get /app/colour",
      ],
      `
Downloads etcdctl if it is not installed. \`cdktf-etcd etcdctl --help\` prints this help,
\`cdktf-etcd etcdctl help\` that of etcdctl. The options above must precede etcdctl's arguments.
For many calls in a row, use \`cdktf-etcd connect\` and etcdctl itself, which is faster.

etcdctl prints keys and values unchanged, including escape sequences and lines that CI systems
run as commands. If others can write them, use --write-out json.
${ENDPOINTS_HELP}`,
    );
}

/**
 * Throws if a cdktf-etcd option comes after etcdctl's arguments, as in `cdktf-etcd etcdctl get foo --endpoints URL`.
 * cdktf-etcd does not read options in that position, so the command could silently run against the default cluster.
 */
function refuseLateOptions(args: readonly string[], { options }: CliCommand): void {
  for (const [index, arg] of args.entries()) {
    if (arg === "--") return;
    // etcdctl has its own --cluster, which is not followed by a file: `endpoint --cluster health`.
    if (/^--cluster(=true|=false)? (-.*|health|status|hashkv)?$/.test(`${arg} ${args[index + 1] ?? ""}`)) {
      continue;
    }
    const [name] = arg.split("=");
    if (options.some(({ long, short }) => name === long || name === short)) {
      throw new UsageError(`${name} must precede etcdctl's arguments`, {
        remedy: "move it directly after the word etcdctl",
      });
    }
  }
}
