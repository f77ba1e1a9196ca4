import { backupName } from "../../backups/backup";
import { renderColumns } from "../../common/columns";
import { humanizeBytes } from "../../common/messages";
import { printLine, printNotice } from "../../common/print";
import { formatTime } from "../../common/time";
import type { BackupOptions } from "../../operations/backups";
import type { Io } from "../../project/io";
import { oneOf } from "../../project/options";
import type { CliCommand } from "../common-options";
import { terminalIo } from "../output/confirm-plan";

const loadOperations = () => import("../../operations/backups.js");

const NAME_ARGUMENT = ["[name]", "name of the backup (default: the latest one)"] as const;

export function declare(program: CliCommand): void {
  const backup = program
    .command("backup")
    .description("List, take, download and test backups")
    .examples(["backup", "backup take", "backup drill"]);
  const subcommand = (name: string, description: string, example: string): CliCommand =>
    backup
      .command(name, { isDefault: name === "list" })
      .examples([`backup ${name} ${example}`])
      .description(description)
      .commonOptions("cluster", "stack");

  subcommand("list", "List the backups, oldest first (default)", "--output json")
    .option("-o, --output <format>", "table or json", "table")
    // Misspelled commands end up here, because this is the default command.
    .allowExcessArguments()
    .runs((signal, options: { output: string }, { args: [word] }: CliCommand) =>
      word === undefined
        ? printList(options, terminalIo({}, signal))
        : backup.error(`error: unknown command '${word}'`),
    );
  subcommand("take", "Take a backup now", "--cluster prod.yaml")
    .commonOptions("user", "cert", "key", "callTimeout")
    .option("--without-quorum", "if the quorum is lost, save the data of the most recent member")
    .runs(async (signal, options: object) => {
      const operations = await loadOperations();
      await operations.backup(options, terminalIo({}, signal));
    });
  subcommand("get", "Download a backup, and print its path", "--at 14:05Z --to backup.db.gz")
    .argument(...NAME_ARGUMENT)
    .commonOptions("at", "machine")
    .option("--to <path>", "new file, or a folder", ".")
    .runs(async (signal, name: string | undefined, options: { to: string }) => {
      const { getBackup } = await loadOperations();
      printLine(await getBackup({ ...options, name }, { ...terminalIo({}, signal), onLine: printNotice }));
    });
  subcommand(
    "drill",
    "Test a backup by restoring it into a temporary etcd on this machine",
    "--cluster prod.yaml",
  )
    .argument(...NAME_ARGUMENT)
    .commonOptions("at", "machine")
    .runs(async (signal, name: string | undefined, options: object) => {
      const { drillBackup } = await loadOperations();
      await drillBackup({ ...options, name }, terminalIo({}, signal));
    });
}

async function printList(options: BackupOptions & { output: string }, io: Io): Promise<void> {
  const { listBackups } = await loadOperations();
  const format = oneOf("--output", options.output, ["table", "json"]);
  const { location, backups } = await listBackups(options, { ...io, onLine: printNotice });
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
