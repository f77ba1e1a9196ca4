/** Follows the `restore` commands that the CLI prints, on any target. */
import { expect } from "vitest";
import type { CliResult } from "../captured-program";

/** The refusal of a `restore` that names no backup. */
export const TOO_SOON = "the last restore was less than 24 hours ago";

/** Returns the arguments of the first `restore` command that follows `lead` in the same line. */
export function printedRestore(output: string, lead: string): string[] {
  const [, command = ""] =
    new RegExp(`${lead}.*?cdktf-etcd (restore [^\`\\n]*)`).exec(output) ?? expect.fail(output);
  return command.split(" ");
}

/** Runs `restore`. If that is refused because of an earlier one, runs the printed command for the latest backup. */
export async function restoreLatest(
  run: (args: readonly string[]) => Promise<CliResult>,
): Promise<CliResult> {
  const result = await run(["restore"]);
  if (!result.output.includes(TOO_SOON)) return result;
  return run(printedRestore(result.output, "to restore the latest backup"));
}
