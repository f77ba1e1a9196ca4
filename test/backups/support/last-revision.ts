import { expect } from "vitest";
import { parseRevision } from "../../../lib/backups/backup";
import { runProgram } from "../../../lib/common/run-program";
import { renderTemplate } from "../../../lib/rendering/template";

/** Runs the shell function `last_revision` on a database file. */
export async function lastRevision(file: string, ...subject: [] | ["auth"]): Promise<number | undefined> {
  const script = `set -euo pipefail\n${renderTemplate("scripts/last-revision.bash")}echo "$(last_revision "$0" "$@")"`;
  const { stdout, failure } = await runProgram("bash", ["-c", script, file, ...subject]);
  expect(failure).toBeUndefined();
  return parseRevision(stdout);
}
