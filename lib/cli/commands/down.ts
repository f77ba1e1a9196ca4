import type { Command } from "commander";
import type { DownOptions } from "../../operations/down";
import {
  addExamples,
  CLUSTER_OPTION,
  NO_LOCK_OPTION,
  TARGET_OPTION,
  USER_OPTION,
  VERBOSE_OPTION,
  YES_OPTION,
} from "../common-options";
import { EXIT, type Run } from "../exit-codes";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";

export function declare(program: Command, run: Run): void {
  const command = program
    .command("down")
    .description("Destroy the cluster; data is kept locally and over SSH, and deleted on AWS")
    .option(...CLUSTER_OPTION)
    .option(...TARGET_OPTION)
    .option("--delete-data", "also delete the data of the members; over SSH, uninstall etcd")
    .option("--delete-backups", "also delete the backups")
    .option(...USER_OPTION)
    .option(...NO_LOCK_OPTION)
    .option(...YES_OPTION)
    .option(...VERBOSE_OPTION)
    .action((options: DownOptions & ConfirmOptions) =>
      run(async (signal) => {
        const { down } = await import("../../operations/down.js");
        await down(options, terminalIo(options, signal));
        return EXIT.ok;
      }),
    );
  addExamples(
    command,
    ["down", "down --delete-data"],
    "\nOn AWS, nothing is destroyed while aws.preventDestroy is true, which is the default.\n",
  );
}
