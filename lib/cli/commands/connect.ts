import { dirname } from "node:path";
import { UsageError } from "../../common/errors";
import { singleQuoted } from "../../common/messages";
import { printLine } from "../../common/print";
import { findOnPath } from "../../common/run-program";
import type { EndpointOptions } from "../../connection/endpoint-options";
import { readPassword } from "../../project/credentials";
import { oneOf } from "../../project/options";
import type { CliCommand } from "../common-options";
import { clientFormats, type ClientFormat } from "../output/client-configuration";

export function declare(program: CliCommand): void {
  program
    .command("connect")
    .description("Print the client configuration for an application or etcdctl")
    .commonOptions("cluster", "stack", "outputsFile")
    .otherClusterOptions()
    .commonOptions("client")
    .option("--user <name>", "etcd user to log in as, with the password from ETCDCTL_PASSWORD")
    .option(
      "--password-file <file>",
      "with --output patroni: file with the password to print, or - for stdin (default: that of --client)",
    )
    .option("-o, --output <format>", "shell, json, kubeadm, kube-apiserver, k3s or patroni", "shell")
    .runs((signal, options: ConnectOptions) => connect(options, signal))
    .examples(
      [
        "connect > etcdctl.sh && . ./etcdctl.sh && etcdctl endpoint health",
        "connect --client my-app --output json",
        "connect --endpoints https://10.0.0.11:2379,https://10.0.0.12:2379 --cacert ca.crt --user my-app",
        "connect --client kube-apiserver --output kubeadm",
        "connect --client patroni --output patroni",
      ],
      `
If the certificate of --client has no common name, the client logs in with the password beside it.
The formats shell and json name that file. The format patroni contains the password itself.
`,
    );
}

interface ConnectOptions extends EndpointOptions {
  readonly output: string;
  readonly passwordFile?: string | undefined;
}

const APPLICATION_FORMATS = ["kubeadm", "kube-apiserver", "k3s", "patroni"] as const;

async function connect(
  { output, passwordFile, ...options }: ConnectOptions,
  signal: AbortSignal,
): Promise<void> {
  oneOf("--output", output, [...Object.keys(clientFormats), ...APPLICATION_FORMATS]);
  const format = APPLICATION_FORMATS.find((known) => known === output);
  if (format !== "patroni" && passwordFile !== undefined) {
    throw new UsageError("--password-file requires --output patroni");
  }
  if (format === undefined) return printClientConfiguration(output as ClientFormat, options);

  if (format !== "patroni" && options.user !== undefined) {
    throw new UsageError(
      `--user cannot be combined with --output ${format}: Kubernetes logs in with its certificate`,
    );
  }
  const given = passwordFile === undefined ? undefined : readPassword(passwordFile);

  const { applicationConfiguration } = await import("../../operations/auth/application-access.js");
  const { applicationFormats } = await import("../output/client-configuration/applications.js");
  const application = format === "kubeadm" ? "kube-apiserver" : format;
  const configuration = await applicationConfiguration(application, options, signal);
  if (given !== undefined && configuration.user === undefined) {
    throw new UsageError("--password-file requires --user, or a client whose certificate has no common name");
  }

  const password =
    given ?? (configuration.passwordFile && readPassword(configuration.passwordFile, "the password"));
  printLine(applicationFormats[format]({ ...configuration, password }));
}

async function printClientConfiguration(output: ClientFormat, options: EndpointOptions): Promise<void> {
  const { clientConfiguration } = await import("../../connection/client-configuration.js");
  const configuration = await clientConfiguration(options);
  if (output === "json" && configuration.tls?.keyFile !== undefined) requireChosenCertificate(options);
  printLine(clientFormats[output](configuration));

  if (output === "shell" && findOnPath("etcdctl").length === 0) {
    const etcdctl = await (await import("../../operations/etcdctl.js")).installedEtcdctl(options);
    if (etcdctl !== undefined) printLine(`export PATH="$PATH":${singleQuoted(dirname(etcdctl))}`);
  }
}

/** Throws unless the user has chosen the client's certificate, so that no application gets full access by default. */
function requireChosenCertificate({ client, cert, endpoints }: EndpointOptions): void {
  if ((client ?? cert) !== undefined) return;
  if (endpoints !== undefined) {
    throw new UsageError("--output json requires --cert and --key, because ETCDCTL_KEY may have full access");
  }
  throw new UsageError(
    "--output json requires --client or --cert, because the operator's key has full access",
    {
      remedy: [
        "for an application, use --client NAME with its name, or else --cert and --key",
        "for an administrator, use --client operator",
      ].join("\n"),
    },
  );
}
