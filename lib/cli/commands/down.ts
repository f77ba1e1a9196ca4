import type { DownOptions } from "../../operations/down";
import type { CliCommand } from "../common-options";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";

export function declare(program: CliCommand): void {
  program
    .command("down")
    .description("Destroy the cluster; data is kept locally and over SSH, and deleted on AWS")
    .commonOptions("cluster")
    .option("--delete-data", "also delete the data of the members; over SSH, uninstall etcd")
    .option("--delete-backups", "also delete the backups")
    .commonOptions("user", "noLock", "yes", "verbose")
    .runs(async (signal, options: DownOptions & ConfirmOptions) => {
      const { down } = await import("../../operations/down.js");
      await down(options, terminalIo(options, signal));
    })
    .examples(
      ["down", "down --delete-data"],
      "\nOn AWS, nothing is destroyed while aws.preventDestroy is true, which is the default.\n",
    );
}
