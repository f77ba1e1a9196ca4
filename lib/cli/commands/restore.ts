import { Option } from "commander";
import { UsageError } from "../../common/errors";
import { withoutRepeatedNotices } from "../../common/print";
import type { RestoreOptions } from "../../operations/restore";
import type { RestorePrefixOptions } from "../../operations/restore-prefix";
import { OPTIONS, repeated, type CliCommand } from "../common-options";
import { EXIT } from "../exit-codes";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";

type Options = Omit<RestoreOptions, "prefix" | "overwrite"> & Partial<RestorePrefixOptions> & ConfirmOptions;

export function declare(program: CliCommand): void {
  program
    .command("restore")
    .description("Restore some keys, or the data of all members, from a backup")
    .commonOptions("cluster", "stack")
    .option(
      "--prefix <prefix>",
      "only restore keys with this prefix, which ends in / or *; can be repeated",
      repeated,
    )
    .option("--overwrite", "with --prefix, also replace values that differ")
    .addOption(new Option(...OPTIONS.at).conflicts("from"))
    .option("--from <file...>", "name of a backup, or snapshot files or members' databases")
    .commonOptions("machine", "user", "cert", "key", "callTimeout")
    .option("--timeout <duration>", "time limit per step (default: 10m, or 2m locally, plus 2m per GB)")
    .option("--with-users", "also restore the users, roles and passwords of the backup")
    .option("--start-over", "repeat a finished restore, or do not continue an unfinished one")
    .option("--without-undo", "do not back up the present data; it stays in the old data directories")
    .commonOptions("dryRun", "noLock")
    .option("-y, --yes", "restore without asking")
    .runs(run)
    .examples(
      ["restore --prefix /shop/ --at 14:05Z", "restore", "restore --at 14:05Z", "restore --from snapshot.db"],
      `
With --prefix, the cluster keeps running, and only missing keys are created. No key is deleted, and
keys with a lease are skipped. --overwrite first saves the present state.

Without --prefix, the cluster stops, and all its data is replaced. Users, roles and passwords stay as
they are, unless you add --with-users or the cluster has none of its own. The present state is saved
first, so that a second restore can undo this one. If it ends before it prints "restored cluster",
continue with the command that it has printed. For 24 hours, the next one needs --from or --at.

The default is the latest backup. Of several files, the last one with the highest revision is restored.
`,
    );
}

async function run(signal: AbortSignal, { prefix, overwrite, ...options }: Options): Promise<number> {
  if (prefix !== undefined) {
    const { restorePrefix } = await import("../../operations/restore-prefix.js");
    const io = terminalIo(options, signal);
    await withoutRepeatedNotices(() => restorePrefix({ ...options, prefix, overwrite }, io));
    return EXIT.ok;
  }
  if (overwrite !== undefined) throw new UsageError("--overwrite requires --prefix");
  // With an empty variable, `--user $NAME --prefix=/a/` would restore all keys.
  if (options.user?.startsWith("--") === true) throw new UsageError("--user needs a value");

  const { rehearseRestore, restore } = await import("../../operations/restore.js");
  const { printOutcome, showWait } = await import("../output/verification.js");
  const io = { ...terminalIo(options, signal), showWait };

  if (options.dryRun !== true) return printOutcome(await withoutRepeatedNotices(() => restore(options, io)));
  await rehearseRestore(options, io);
  return EXIT.ok;
}
