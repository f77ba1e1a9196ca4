import type { Command } from "commander";

/** Commands that can be resumed after Ctrl-C, and therefore print "to continue, run the same command again". */
const REPEATABLE = ["up", "down", "roll", "defrag", "maintain", "backup", "restore", "pki"];

/**
 * Returns the default advice to print after Ctrl-C interrupts a CLI command, e.g. "to continue, run the same command
 * again". Returns undefined if there is no advice for this command.
 */
export function howToContinue(command: Command): string | undefined {
  const name = command.name();
  const { all, yes } = command.opts<{ all?: true; yes?: true }>();
  const again = "to continue, run the same command again";
  if (name === "roll" && (all || command.args.length > 1)) {
    return `${again}; to skip the members that are done, name only the others`;
  }
  // If the step has just finished, --yes would start the next one before the applications are ready.
  if (name === "rotate-ca" && yes) {
    return `${again} without --yes, so that it asks before it starts a new step`;
  }
  // The other commands are read-only, normally end with Ctrl-C, or run a program that may not be safe to repeat.
  return REPEATABLE.some((known) => known === name || known === command.parent?.name()) ? again : undefined;
}
