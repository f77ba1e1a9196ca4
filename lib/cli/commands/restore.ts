import { Option, type Command } from "commander";
import type { RestoreOptions } from "../../operations/backups";
import { printLine } from "../../print";
import {
  addExamples,
  addRootOptions,
  AT_OPTION,
  CLUSTER_OPTION,
  MACHINE_OPTION,
  TARGET_OPTION,
} from "../common-options";
import { EXIT } from "../exit-codes";
import { ask, confirmPlan, type ConfirmOptions } from "../output/confirm-plan";
import type { Run } from "../program";

export function declare(program: Command, run: Run): void {
  const command = program
    .command("restore")
    .description("Replace the data of all members with a backup")
    .option(...CLUSTER_OPTION)
    .option(...TARGET_OPTION)
    .addOption(new Option(...AT_OPTION).conflicts("from"))
    .option("--from <file>", "name of a backup, a snapshot file, or a member's database")
    .option(...MACHINE_OPTION);
  addRootOptions(command)
    .option("--timeout <duration>", "how long to wait for the restored members (default: 10m; 2m locally)")
    .option("--start-over", "do not continue an unfinished restore")
    .option("-y, --yes", "restore without asking for the cluster's name")
    .action((options: Partial<RestoreOptions> & ConfirmOptions) =>
      run(async (signal) => {
        const { runRestore } = await import("../../operations/backups.js");
        await runRestore({
          ...options,
          signal,
          onLine: printLine,
          confirm: (name) => ask("To continue, type the cluster's name:", options, signal, name),
          confirmPlan: (changes) => confirmPlan(changes, options, signal),
        });
        return EXIT.ok;
      }),
    );
  addExamples(
    command,
    ["restore", "restore --at 14:05 --target aws", "restore --from snapshot.db"],
    `
Restores the latest backup by default. The present state is saved first, so that a second restore
can undo this one. If a restore is interrupted, the same command continues it.
`,
  );
}
