import type { Command } from "commander";
import type { DeployedOptions } from "../../connection/deployed";
import { addExamples, CLUSTER_OPTION, OUTPUTS_OPTION, TARGET_OPTION } from "../common-options";
import type { Run } from "../exit-codes";

export function declare(program: Command, run: Run): void {
  const command = program
    .command("etcdutl [arguments...]")
    .description("Run etcdutl, which works with snapshots and data directories")
    .option(...CLUSTER_OPTION)
    .option(...TARGET_OPTION)
    .option(...OUTPUTS_OPTION)
    .passThroughOptions()
    .allowUnknownOption()
    .action((args: string[], options: DeployedOptions) =>
      run(async (signal) => {
        const { runEtcdutl } = await import("../../operations/etcdctl.js");
        return runEtcdutl(args, options, signal);
      }),
    );
  addExamples(
    command,
    [
      "etcdutl snapshot status backup.db --write-out table",
      "etcdutl snapshot restore backup.db --data-dir restored",
    ],
    `
Downloads etcdutl of the cluster's release if it is not installed. Does not connect to the cluster.
`,
  );
}
