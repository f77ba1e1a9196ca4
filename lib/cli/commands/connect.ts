import { printLine } from "../../common/print";
import type { EndpointOptions } from "../../connection/endpoint-options";
import { oneOf } from "../../project/options";
import type { CliCommand } from "../common-options";
import type { Run } from "../exit-codes";
import { clientFormats, type ClientFormat } from "../output/client-configuration";

export function declare(program: CliCommand, run: Run): void {
  program
    .command("connect")
    .description("Print the client configuration for an application or etcdctl")
    .commonOptions("cluster", "stack", "target", "from", "outputs")
    .otherClusterOptions()
    .commonOptions("client")
    .option("--user <name>", "etcd user to log in as, with the password from ETCDCTL_PASSWORD")
    .option("-o, --output <format>", "shell, json, typescript, go or python", "shell")
    .action((options: ConnectOptions) => run(() => connect(options)))
    .examples([
      "connect > etcdctl.sh && . ./etcdctl.sh && etcdctl endpoint health",
      "connect --client my-app --output json",
      "connect --endpoints https://10.0.0.11:2379,https://10.0.0.12:2379 --cacert ca.crt --user my-app",
      "connect --output typescript > etcd.ts",
      "connect --client my-app --output go > etcd.go",
      "connect --client my-app --output python > etcd_client.py",
    ]);
}

interface ConnectOptions extends EndpointOptions {
  readonly output: string;
}

async function connect(options: ConnectOptions): Promise<void> {
  const format = oneOf("--output", options.output, Object.keys(clientFormats) as ClientFormat[]);
  const { clientConfiguration } = await import("../../connection/client-configuration.js");
  printLine(clientFormats[format](await clientConfiguration(options)));
}
