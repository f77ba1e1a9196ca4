import { Option, type Command } from "commander";
import type { RestoreOptions } from "../../operations/backups";
import {
  addExamples,
  addRootOptions,
  AT_OPTION,
  CLUSTER_OPTION,
  MACHINE_OPTION,
  NO_LOCK_OPTION,
  TARGET_OPTION,
} from "../common-options";
import { EXIT, type Run } from "../exit-codes";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";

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
    .option(...NO_LOCK_OPTION)
    .option("-y, --yes", "restore without asking for the cluster's name")
    .action((options: RestoreOptions & ConfirmOptions) =>
      run(async (signal) => {
        const { restore } = await import("../../operations/backups.js");
        await restore(options, terminalIo(options, signal));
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
