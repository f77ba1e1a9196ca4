import { Option } from "commander";
import { withoutRepeatedNotices } from "../../common/print";
import type { RestoreOptions } from "../../operations/restore";
import { OPTIONS, type CliCommand } from "../common-options";
import { EXIT } from "../exit-codes";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";

export function declare(program: CliCommand): void {
  program
    .command("restore")
    .description("Replace the data of all members with a backup")
    .commonOptions("cluster", "stack")
    .addOption(new Option(...OPTIONS.at).conflicts("from"))
    .option("--from <file...>", "name of a backup, or snapshot files or members' databases")
    .commonOptions("machine", "user", "cert", "key", "callTimeout")
    .option("--timeout <duration>", "time limit per step (default: 10m, or 2m locally, plus 2m per GB)")
    .option("--with-users", "also restore the users, roles and passwords of the backup")
    .option("--start-over", "repeat a finished restore, or do not continue an unfinished one")
    .option("--without-undo", "do not back up the present data; it stays in the old data directories")
    .commonOptions("dryRun", "noLock")
    .option("-y, --yes", "restore without asking for the cluster's name")
    .runs(async (signal, options: RestoreOptions & ConfirmOptions & { dryRun?: boolean }) => {
      const { rehearseRestore, restore } = await import("../../operations/restore.js");
      const { printOutcome, showWait } = await import("../output/verification.js");
      const io = { ...terminalIo(options, signal), showWait };

      if (options.dryRun !== true) {
        return printOutcome(await withoutRepeatedNotices(() => restore(options, io)));
      }
      await rehearseRestore(options, io);
      return EXIT.ok;
    })
    .examples(
      ["restore", "restore --at 14:05Z", "restore --from snapshot.db"],
      `
Restores the latest backup by default, except within 24 hours of the last restore. With authentication,
the users stay as they are, unless the cluster is new or has no quorum.
The present state is saved first, so that a second restore can undo this one. If it ends before it
prints "restored cluster", continue with the command that it has printed.
Of several files, the last one with the highest revision is restored.
`,
    );
}
