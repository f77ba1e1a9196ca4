import type { Command } from "commander";

/**
 * Commands that print "run the same command again" after Ctrl-C. A command is not listed if it is read-only, normally
 * ends with Ctrl-C, or runs a program that may not be safe to repeat.
 */
const REPEATABLE = ["up", "down", "roll", "defrag", "maintain", "backup", "restore", "pki", "grant"];

/** Returns the default advice on how to continue a command after Ctrl-C, if there is any. */
export function howToContinue(command: Command): string | undefined {
  const name = command.name();
  const { all, yes, startOver } = command.opts<{ all?: true; yes?: true; startOver?: true }>();
  const again = "to continue, run the same command again";
  if (name === "roll" && (all || command.args.length > 1)) {
    return `${again}; to skip the members that are done, name only the others`;
  }
  // If the step has just finished, --yes would start the next one before the applications are ready.
  if (name === "rotate-ca" && yes) {
    return `${again} without --yes, so that it asks before it starts a new step`;
  }
  if (startOver) return `${again} without --start-over`;
  return REPEATABLE.some((known) => known === name || known === command.parent?.name()) ? again : undefined;
}
