import type { Command } from "commander";
import { backupName } from "../../backups/backup";
import { formatTime } from "../../backups/select";
import { renderColumns } from "../../columns";
import type { BackupOptions } from "../../operations/backups";
import { oneOf } from "../../operations/options";
import { printLine, printNotice } from "../../print";
import { humanizeBytes } from "../../verification/printers/text";
import {
  addExamples,
  addRootOptions,
  AT_OPTION,
  CLUSTER_OPTION,
  MACHINE_OPTION,
  TARGET_OPTION,
} from "../common-options";
import { EXIT } from "../exit-codes";
import type { Run } from "../program";

type Operations = typeof import("../../operations/backups.js");

const NAME_ARGUMENT = ["[name]", "name of the backup (default: the latest one)"] as const;

export function declare(program: Command, run: Run): void {
  const backup = program.command("backup").description("List, take, download and test backups");
  addExamples(backup, ["backup", "backup take", "backup drill --target aws"]);
  const subcommand = (name: string, description: string, example: string): Command =>
    addExamples(backup.command(name, { isDefault: name === "list" }), [`backup ${name} ${example}`])
      .description(description)
      .option(...CLUSTER_OPTION)
      .option(...TARGET_OPTION);
  const perform = <T>(
    options: T,
    work: (operations: Operations, options: T & BackupOptions) => Promise<void>,
  ): Promise<void> =>
    run(async (signal) => {
      await work(await import("../../operations/backups.js"), { ...options, signal, onLine: printLine });
      return EXIT.ok;
    });

  subcommand("list", "List the backups, oldest first (default)", "--output json")
    .option("-o, --output <format>", "table or json", "table")
    // Misspelled commands end up here, because this is the default command.
    .allowExcessArguments()
    .action((options: { output: string }, { args: [word] }: Command) =>
      word === undefined ? perform(options, printList) : backup.error(`error: unknown command '${word}'`),
    );
  addRootOptions(subcommand("take", "Take a backup now", "--target aws"))
    .option("--without-quorum", "if the quorum is lost, save the data of the most recent member")
    .action((options: object) => perform(options, ({ take }, all) => take(all)));
  subcommand("get", "Download a backup, and print its path", "--at 14:05 --to backup.db.gz")
    .argument(...NAME_ARGUMENT)
    .option(...AT_OPTION)
    .option(...MACHINE_OPTION)
    .option("--to <path>", "new file, or a folder", ".")
    .action((name: string | undefined, options: { to: string }) =>
      perform(options, async ({ get }, all) => printLine(await get({ ...all, name, onLine: printNotice }))),
    );
  subcommand("drill", "Test a backup by restoring it into a temporary etcd on this machine", "--target aws")
    .argument(...NAME_ARGUMENT)
    .option(...AT_OPTION)
    .option(...MACHINE_OPTION)
    .action((name: string | undefined, options: object) =>
      perform(options, ({ runDrill }, all) => runDrill({ ...all, name })),
    );
}

async function printList({ list }: Operations, options: BackupOptions & { output: string }): Promise<void> {
  const format = oneOf("--output", options.output, ["table", "json"]);
  const { location, backups } = await list({ ...options, onLine: printNotice });
  const named = backups.map((backup) => ({ name: backupName(backup), ...backup }));
  const rows = named.map(({ time, member, revision, sizeBytes, release, name }) => [
    formatTime(time),
    member,
    String(revision),
    humanizeBytes(sizeBytes),
    release,
    name,
  ]);
  if (format === "json") printLine(JSON.stringify(named, undefined, 2));
  else if (rows.length === 0) printNotice(`no backups in ${location}`);
  else printLine(renderColumns(["TIME", "MEMBER", "REVISION", "SIZE", "RELEASE", "NAME"], rows));
}
