import type { DeployedOptions } from "../../connection/deployed";
import type { CliCommand } from "../common-options";
import type { Run } from "../exit-codes";

export function declare(program: CliCommand, run: Run): void {
  program
    .command("etcdutl [arguments...]")
    .description("Run etcdutl, which works with snapshots and data directories")
    .commonOptions("cluster", "stack", "target", "outputsFile")
    .passThroughOptions()
    .allowUnknownOption()
    .action((args: string[], options: DeployedOptions) =>
      run(async (signal) => {
        const { runEtcdutl } = await import("../../operations/etcdctl.js");
        return runEtcdutl(args, options, signal);
      }),
    )
    .examples(
      [
        "etcdutl snapshot status backup.db --write-out table",
        "etcdutl snapshot restore backup.db --data-dir restored",
      ],
      `
Downloads etcdutl of the cluster's release if it is not installed. Does not connect to the cluster.
`,
    );
}
