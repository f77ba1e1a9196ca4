import { readlinkSync, writeSync } from "node:fs";
import { CdktfEtcdError } from "../../lib/common/errors";

/** as-root.sh redirects standard error to this file, and keeps the original as descriptor 3. */
export const LOG_FILE = readlinkSync("/proc/self/fd/2");
export const USER_STDERR = 3;

/** The exit code of download.ts after it has printed its error. Node and unshare use 1 for their own failures. */
export const EXIT_REPORTED = 2;

/** Prints an error for the user. Its stack trace goes to the log. */
export function reportError(error: unknown): void {
  console.error(error);

  const lines = [`error: ${error instanceof Error ? error.message.trimEnd() : String(error)}`];
  if (error instanceof CdktfEtcdError && error.remedy !== undefined) lines.push(error.remedy);
  lines.push(`for details, see ${LOG_FILE}`);
  writeSync(USER_STDERR, `${lines.join("\n  ")}\n`);
}
