/** Options and help texts shared by several commands. */
import { Command } from "commander";
import type { Run } from "./exit-codes";

/** Flags and help text of the command-line options that several commands share. */
export const OPTIONS = {
  cluster: ["-c, --cluster <file>", "cluster definition (default: $CDKTF_ETCD_CLUSTER, then cluster.yaml)"],
  stack: ["--stack <folder>", "synthesized stack with your own EtcdCluster; NAME=FOLDER if it has several"],
  outputsFile: [
    "--outputs-file <file>",
    "outputs of the deployed cluster, written by `terraform output -json` or `cdktf deploy --outputs-file FILE --outputs-file-include-sensitive-outputs`; - for stdin",
  ],
  via: [
    "--via <method>",
    "connect through ssm (AWS Session Manager) or ssh, for members in a private network",
  ],
  user: ["--user <name>", "etcd user, as NAME or NAME:PASSWORD; prefer ETCDCTL_PASSWORD for the password"],
  client: ["--client <name>", "client whose certificate and password in pki/ are used (default: operator)"],
  cert: ["--cert <file>", "client certificate (PEM)"],
  key: ["--key <file>", "private key of the client certificate (PEM)"],
  callTimeout: ["--call-timeout <duration>", "timeout of each request (default: 5s)"],
  timeout: ["--timeout <duration>", "time limit per member (default: 60s, or 10m on AWS, plus 2m per GB)"],
  dryRun: ["--dry-run", "only print what would change"],
  allowDowntime: [
    "--allow-downtime",
    "on AWS and over SSH, restart members even if this may cause an outage",
  ],
  noLock: ["--no-lock", "on AWS, do not take the lock in the cluster's bucket"],
  yes: ["-y, --yes", "do not ask for confirmation"],
  verbose: ["-v, --verbose", "print the full output of Terraform"],
  machine: [
    "--machine <name>",
    "over SSH, the machine whose copy of the backup is used, if the copies differ",
  ],
  at: ["--at <time>", "latest backup up to this time, e.g. 14:05Z (UTC) or 2026-12-25T14:05+01:00"],
} as const;

/** Collects the values of an option that may be repeated. */
export const repeated = (value: string, before: readonly string[] | undefined): readonly string[] => [
  ...(before ?? []),
  value,
];

export const ENDPOINTS_HELP = `
Endpoints are taken from the first of:
  1. --endpoints
  2. the cluster selected by --outputs-file, --cluster, --stack or CDKTF_ETCD_CLUSTER
  3. ETCDCTL_ENDPOINTS
  4. the deployed cluster that cluster.yaml defines
In cases 1 and 3, ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY and ETCDCTL_USER also apply.
In cases 2 and 4, ETCDCTL_USER applies to clusters without TLS.
Without a CA certificate, the CAs of the system are trusted. Certificates are always verified.
ETCDCTL_PASSWORD and ETCDCTL_COMMAND_TIMEOUT always apply.
Command-line options override environment variables.
`;

/** A Commander command with chainable methods that add the shared options and examples. */
export class CliCommand extends Command {
  constructor(
    name: string | undefined,
    private readonly run: Run,
  ) {
    super(name);
  }

  /** Overrides Commander's factory method, so that subcommands are `CliCommand`s too. */
  override createCommand(name?: string): CliCommand {
    return new CliCommand(name, this.run);
  }

  /** Sets the action. It gets the signal for Ctrl-C and Commander's arguments, and can return an exit code. */
  // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- the alternative is `any[]`
  runs<Args extends unknown[]>(
    body: (signal: AbortSignal, ...args: Args) => Promise<number> | Promise<void>,
  ): this {
    return this.action((...args: Args) => this.run((signal) => body(signal, ...args)));
  }

  /** Adds the named options from {@link OPTIONS} to this command. The help lists them in the order given. */
  commonOptions(...names: readonly (keyof typeof OPTIONS)[]): this {
    for (const name of names) {
      const [flags, description] = OPTIONS[name];
      this.option(flags, description);
    }
    return this;
  }

  /**
   * Appends examples to the help.
   *
   * @param examples command lines without the leading `cdktf-etcd`
   */
  examples(examples: readonly string[], details = ""): this {
    const lines = examples.map((example) => `\n  cdktf-etcd ${example}`);
    return this.addHelpText("after", `${details}\nExamples:${lines.join("")}`);
  }

  /** Adds `--endpoints`, `--cacert`, `--cert` and `--key`, for connecting to a cluster without a definition. */
  otherClusterOptions(): this {
    return this.option(
      "-e, --endpoints <urls>",
      "comma-separated client URLs; ignores cluster.yaml",
      (value: string, before?: string) => (before === undefined ? value : `${before},${value}`),
    )
      .option("--cacert <file>", "CA certificate of the members (PEM)")
      .commonOptions("cert", "key");
  }

  /** Adds the options that select endpoints and credentials. */
  endpointOptions(): this {
    return this.optionsGroup("Connection options:")
      .commonOptions("outputsFile", "via")
      .otherClusterOptions()
      .commonOptions("user");
  }

  /**
   * Adds the CLI options for connecting to a cluster, such as `--endpoints`. Also extends the command's `--help` text
   * with `examples`, `details` and an explanation of how the endpoints are chosen.
   */
  connectionOptions(examples: readonly string[], details = ""): this {
    return this.examples(examples, `${details}${ENDPOINTS_HELP}`)
      .commonOptions("cluster", "stack")
      .endpointOptions()
      .commonOptions("callTimeout")
      .optionsGroup("Options:");
  }
}
