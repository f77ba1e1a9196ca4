import { UsageError } from "../../common/errors";
import type { RollOptions } from "../../operations/up";
import type { CliCommand } from "../common-options";
import { terminalIo, type ConfirmOptions } from "../output/confirm-plan";

interface RollCommandOptions extends RollOptions, ConfirmOptions {
  readonly all?: boolean | undefined;
}

export function declare(program: CliCommand): void {
  program
    .command("roll")
    .description("Restart members one at a time; on AWS, replace their instances")
    .argument("[members...]", "members to restart even if they are up to date")
    .option("--all", "all members")
    .commonOptions("cluster", "stack")
    .commonOptions("timeout", "user", "dryRun", "allowDowntime", "noLock", "yes", "verbose")
    .runs((signal, members: string[], options: RollCommandOptions) => roll(members, options, signal))
    .examples(
      ["roll etcd-1", "roll --all", "roll", "roll --stack cdktf.out/stacks/platform"],
      `
Locally and over SSH, this also applies changes in the definition, like \`cdktf-etcd up\`.
On AWS, it does what \`cdktf deploy\` leaves out: it promotes new members, replaces outdated
instances, and removes members that are no longer defined.
It also restarts the members whose watches have lost their access.
It applies the keys clients and auth only without members and without --all.
`,
    );
}

async function roll(
  members: readonly string[],
  options: RollCommandOptions,
  signal: AbortSignal,
): Promise<number> {
  const { all = false } = options;
  if (all && members.length > 0) throw new UsageError("use either names of members or --all");
  const operation = await import("../../operations/up.js");
  const { printOutcome, showWait } = await import("../output/verification.js");
  const io = { ...terminalIo(options, signal), showWait };
  const result = await operation.roll({ ...options, members: all ? "all" : members }, io);
  return printOutcome(result);
}
