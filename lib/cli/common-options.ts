/** Options and help texts shared by several commands. */
import type { Command } from "commander";

export const USER_OPTION = [
  "--user <name>",
  "etcd user, as NAME or NAME:PASSWORD; prefer ETCDCTL_PASSWORD for the password",
] as const;

export const CLUSTER_OPTION = [
  "-c, --cluster <file>",
  "cluster definition (default: $CLUSTER, then cluster.yaml)",
] as const;
export const TARGET_OPTION = [
  "-t, --target <target>",
  "aws, ssh or local (default: $TARGET, then `target` in cluster.yaml, then local)",
] as const;
export const FROM_OPTION = [
  "--from <source>",
  "deployed: endpoints of the last deployment (default); definition: computed from cluster.yaml",
] as const;
export const OUTPUTS_OPTION = [
  "--outputs <file>",
  "outputs of the deployed cluster, written by `terraform output -json` or `cdktf deploy --outputs-file`; - for stdin",
] as const;
export const CLIENT_OPTION = [
  "--client <name>",
  "client certificate created by `pki issue --client` (default: operator)",
] as const;
export const YES_OPTION = ["-y, --yes", "do not ask for confirmation"] as const;
export const VERBOSE_OPTION = ["-v, --verbose", "print the full output of Terraform"] as const;

/** Collects the values of an option that may be repeated. */
export const repeated = (value: string, before: readonly string[] | undefined): readonly string[] => [
  ...(before ?? []),
  value,
];

/**
 * Appends examples to the help of a command.
 *
 * @param examples command lines without the leading `cdktf-etcd`
 */
export function addExamples(command: Command, examples: readonly string[], details = ""): Command {
  const lines = examples.map((example) => `\n  cdktf-etcd ${example}`);
  return command.addHelpText("after", `${details}\nExamples:${lines.join("")}`);
}

export const ENDPOINTS_HELP = `
Endpoints are taken from the first of:
  1. --endpoints, --discovery-srv
  2. the cluster selected by --outputs, --cluster, --target, --from, $CLUSTER or $TARGET
  3. ETCDCTL_DISCOVERY_SRV, ETCDCTL_ENDPOINTS
  4. the deployed cluster that cluster.yaml defines
In cases 1 and 3, ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY and ETCDCTL_USER also apply.
In cases 2 and 4, ETCDCTL_USER applies to clusters without TLS.
Without a CA certificate, the CAs of the system are trusted. Certificates are always verified.
ETCDCTL_PASSWORD and ETCDCTL_COMMAND_TIMEOUT always apply.
Command-line options override environment variables.
`;

/** Adds the options for a cluster that was deployed elsewhere. */
export function addOtherClusterOptions(command: Command): Command {
  return command
    .option(
      "-e, --endpoints <urls>",
      "comma-separated client URLs; ignores cluster.yaml",
      (value: string, before?: string) => (before === undefined ? value : `${before},${value}`),
    )
    .option("-d, --discovery-srv <domain>", "domain whose SRV records list the endpoints")
    .option(
      "--discovery-srv-name <name>",
      "suffix of the SRV service name, if the domain lists several clusters",
    )
    .option("--cacert <file>", "CA certificate of the members (PEM)")
    .option("--cert <file>", "client certificate (PEM)")
    .option("--key <file>", "private key of the client certificate (PEM)");
}

/** Adds the options that select endpoints and credentials. */
export function addEndpointOptions(command: Command): Command {
  command
    .optionsGroup("Connection options:")
    .option(...FROM_OPTION)
    .option(...OUTPUTS_OPTION)
    .option(
      "--via <method>",
      "connect through ssm (AWS Session Manager) or ssh, for members in a private network",
    );
  return addOtherClusterOptions(command).option(...USER_OPTION);
}

/** Adds the options of `ConnectionOptions`, and help on where the endpoints come from. */
export function addConnectionOptions(command: Command, examples: readonly string[], details = ""): Command {
  addExamples(command, examples, `${details}${ENDPOINTS_HELP}`)
    .option(...CLUSTER_OPTION)
    .option(...TARGET_OPTION);
  return addEndpointOptions(command)
    .option("--call-timeout <duration>", "timeout of each request (default: 5s)")
    .optionsGroup("Options:");
}

export const ALLOW_DOWNTIME_OPTION = [
  "--allow-downtime",
  "on AWS and over SSH, restart members even if there is only one, or no quorum",
] as const;

export const NO_LOCK_OPTION = ["--no-lock", "on AWS, do not take the lock in the cluster's bucket"] as const;

export const MACHINE_OPTION = [
  "--machine <name>",
  "over SSH, the machine whose copy of the backup is used (default: the majority's)",
] as const;

export const AT_OPTION = [
  "--at <time>",
  "latest backup up to this time, e.g. 14:05 or 2026-12-25T14:05; UTC unless it has an offset",
] as const;

/** Adds the options for connecting to the defined cluster as a user with the role root. */
export function addRootOptions(command: Command): Command {
  return command
    .option(...USER_OPTION)
    .option("--cert <file>", "client certificate (PEM)")
    .option("--key <file>", "private key of the client certificate (PEM)")
    .option("--call-timeout <duration>", "timeout of each request (default: 5s)");
}
