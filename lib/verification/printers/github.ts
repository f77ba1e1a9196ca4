import { oneLine } from "../../common/messages";
import type { VerificationReport } from "../report";
import { countsOf, groupResults, verdictOf } from "./summary";

/**
 * Annotations for GitHub Actions: failures as errors, then warnings, then the verdict as a notice. GitHub shows at most
 * ten of each with a step, so the same finding for many members is one annotation.
 *
 * @see https://docs.github.com/en/actions/reference/workflows-and-actions/workflow-commands
 */
export function renderGithub(report: VerificationReport): string {
  const commands = (["failed", "warned"] as const).flatMap((severity) =>
    report.checks.flatMap(({ title, results }) =>
      groupResults(results.filter(({ outcome }) => outcome === severity)).map(({ subject, reason, remedy }) =>
        command(severity === "failed" ? "error" : "warning", title, [
          subject === undefined ? reason : `${subject}: ${reason}`,
          ...(remedy === undefined ? [] : [remedy]),
        ]),
      ),
    ),
  );
  return [...commands, command("notice", verdictOf(report), [countsOf(report)])].join("\n");
}

/**
 * Escaped as in `escapeData` and `escapeProperty` of
 * https://github.com/actions/toolkit/blob/main/packages/core/src/command.ts
 */
function command(name: "error" | "warning" | "notice", title: string, message: readonly string[]): string {
  return `::${name} title=${escapeProperty(oneLine(title))}::${escapeData(message.map(oneLine).join("\n"))}`;
}

function escapeData(text: string): string {
  return text.replaceAll("%", "%25").replaceAll("\r", "%0D").replaceAll("\n", "%0A");
}

function escapeProperty(text: string): string {
  return escapeData(text).replaceAll(":", "%3A").replaceAll(",", "%2C");
}
