import { lostDataAdvice, quotedCommand } from "../../common/advice";
import { joinAnd } from "../../common/messages";
import { printLine, printStyled } from "../../common/print";
import { formatDay } from "../../common/time";
import type { UpResult } from "../../operations/up";
import type { Verification } from "../../operations/verify";
import type { PrinterOptions } from "../../verification";
import { printers, type Format } from "../../verification/printers";
import { EXIT, type ExitCode } from "../exit-codes";
import { terminalOf } from "./terminal";

export { showWait } from "./wait-progress";

interface PrintOptions extends Pick<PrinterOptions, "verbose" | "verdictFirst"> {
  /** Format of the report. @default "table" */
  readonly format?: Format | undefined;
}

/** Prints the verification report and the suggested next steps after a change to the cluster. Returns the exit code. */
export function printOutcome({
  verification,
  nextSteps,
}: Pick<UpResult, "verification" | "nextSteps">): ExitCode {
  if (verification?.isHealthy === true) printVerification(verification);
  if (nextSteps.length > 0) printLine(["", ...nextSteps].join("\n"));
  return verification?.isHealthy === false ? printVerification(verification) : EXIT.ok;
}

export function printVerification(
  verification: Verification,
  { format = "table", verbose, verdictFirst }: PrintOptions = {},
): ExitCode {
  const { isHealthy, report, notVerified, joining, consoleCommands } = verification;
  const { color, columns } = terminalOf(process.stdout);
  const advice =
    notVerified && [`error: ${notVerified.message}`, notVerified.remedy].join("\n").replaceAll("\n", "\n  ");
  if (advice !== undefined && verdictFirst === true) printLine(`${advice}\n`);

  const isDown = report.verdict === "unhealthy" && consoleCommands.length === report.endpoints.length;
  // One command per line, so that it can be copied.
  const consoles = ["To see why a member did not start, run:", ...consoleCommands].join("\n  ");
  // The report advises starting or replacing each member, which does not bring lost data back.
  if (format === "table" && isDown) printLine(`${consoles}\n${lostDataAdvice()}\n`);

  const notes = notesOn(verification);
  printStyled(printers[format](report, { color, columns, verbose, verdictFirst, notes }));
  if (format === "table" && !isDown && consoleCommands.length > 0) printLine(`\n${consoles}`);
  if (joining.length > 0) {
    printLine(
      `\nstill joining, and not verified: ${joinAnd(joining.map(({ name }) => name))}\n` +
        `  To finish, run ${quotedCommand("roll")}.`,
    );
  }

  if (advice !== undefined && verdictFirst !== true) printLine(`\n${advice}`);
  if (isHealthy) return EXIT.ok;
  return report.verdict === "unreachable" ? EXIT.unreachable : EXIT.unhealthy;
}

/**
 * Returns notes for the verification report: the earliest certificate expiry, and the members that have yet to apply
 * deployed changes. They are only notes, because warnings would fail `--strict` and fire alerts.
 */
function notesOn({ outdated, earliestExpiry }: Verification): string[] {
  const notes: string[] = [];
  if (earliestExpiry !== undefined) {
    const day = formatDay(earliestExpiry);
    notes.push(`earliest certificate expiry: ${day}; see docs/certificates.md#renew-certificates`);
  }
  if (outdated.length > 0) {
    notes.push(`outdated: ${joinAnd(outdated)}; to apply the deployed changes, run ${quotedCommand("roll")}`);
  }
  return notes;
}
