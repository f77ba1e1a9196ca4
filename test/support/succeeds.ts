/** The check behind the `succeeds` methods of the harnesses. Benchmarks load it, so it does not import vitest. */
import type { CliResult } from "./captured-program";

/**
 * Waits for a command that must exit with 0.
 *
 * @param explain returns the details of a failure; by default, the output
 */
export async function expectSuccess(
  command: Promise<CliResult>,
  explain?: (output: string) => Promise<string> | string,
): Promise<CliResult> {
  const result = await command;
  if (result.code === 0) return result;

  const details = (await explain?.(result.output)) ?? result.output;
  throw new Error(`the command exited with ${result.code}:\n${details}`);
}

/** Waits for a command that must exit with 0, and returns its output. */
export async function succeeds(command: Promise<CliResult>): Promise<string> {
  return (await expectSuccess(command)).output;
}
