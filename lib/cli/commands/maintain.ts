import { printLine, printNotice, withoutRepeatedNotices } from "../../common/print";
import type { MaintainOptions, MaintenanceTask } from "../../operations/maintain";
import { oneOf } from "../../project/options";
import type { CliCommand } from "../common-options";
import { EXIT } from "../exit-codes";
import { terminalIo } from "../output/confirm-plan";

export function declare(program: CliCommand): void {
  program
    .command("maintain")
    .description("Renew certificates, defragment, test the latest backup and verify; run it every night")
    .examples(
      ["maintain", "maintain --output json"],
      `
It does only what is safe without a person: it never applies an edit of the definition, starts no
member, and does not run Terraform's apply. It continues after a failed task, and exits with 1 if
anything needs a person. It does nothing while a change is running or a restore is half done.
If the definition has etcd.release, it also looks for a newer patch at etcd.downloadBaseUrl.
`,
    )
    .commonOptions("cluster", "stack", "user", "via")
    .option("--strict", "treat all warnings, including a newer etcd patch, as failures")
    .option("-o, --output <format>", "table or json", "table")
    .commonOptions("noLock")
    .runs(async (signal, { output, ...options }: MaintainOptions & { output: string }) => {
      const isJson = oneOf("--output", output, ["table", "json"]) === "json";
      const { maintain } = await import("../../operations/maintain.js");
      const io = { ...terminalIo({}, signal), onLine: printNotice, onTask: isJson ? undefined : printTask };
      const tasks = await withoutRepeatedNotices(() => maintain(options, io));

      if (isJson) printLine(JSON.stringify(tasks, undefined, 2));
      return tasks.some(({ outcome }) => outcome === "failed") ? EXIT.unhealthy : EXIT.ok;
    });
}

function printTask({ task, outcome, summary, problems, warnings }: MaintenanceTask): void {
  printLine(`${task.padEnd("defragmentation".length)}  ${outcome.padEnd("skipped".length)}  ${summary}`);
  problems.forEach(({ message, remedy }, index) => {
    printLine(message.replaceAll(/^/gm, "  "));
    if (remedy !== "" && remedy !== problems[index + 1]?.remedy) printLine(remedy.replaceAll(/^/gm, "    "));
  });
  for (const { message, remedy } of warnings) {
    printLine(`  warning: ${message}`);
    // `verify` prints the remedies of the other warnings.
    if (task === "etcd patches") printLine(remedy.replaceAll(/^/gm, "    "));
  }
}
