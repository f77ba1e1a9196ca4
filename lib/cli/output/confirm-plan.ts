import { once } from "node:events";
import { createInterface } from "node:readline";
import { createColors } from "picocolors";
import { renderColumns } from "../../columns";
import { UsageError } from "../../errors";
import { counted } from "../../messages";
import { printLine, printStyled } from "../../print";
import type { PlannedChange } from "../../terraform/json-output";
import { terminalOf } from "./terminal";

export interface ConfirmOptions {
  /** Apply the plan without asking. */
  readonly yes?: boolean | undefined;
  /** The plan will not be applied. */
  readonly dryRun?: boolean | undefined;
}

/**
 * Prints a summary of the plan and the steps for members, and asks whether to apply it.
 *
 * @throws {UsageError} if the answer is not yes, or there is no terminal to ask on
 */
export async function confirmPlan(
  changes: readonly PlannedChange[],
  { yes, dryRun = false }: ConfirmOptions,
  signal: AbortSignal,
  steps: readonly string[] = [],
): Promise<void> {
  if (changes.length > 0) printStyled(renderPlan(changes, terminalOf(process.stdout).color));
  for (const step of steps) printLine(step);
  if (!dryRun) await ask("Apply this plan?", { yes }, signal);
}

/**
 * @param expected the text to type instead of yes
 * @throws {UsageError} if the answer is different, or there is no terminal to ask on
 */
export async function ask(
  question: string,
  { yes = false }: ConfirmOptions,
  signal: AbortSignal,
  expected?: string,
): Promise<void> {
  if (yes) return;
  // Undefined if it is not a terminal, although the type does not include it.
  if ((process.stdin.isTTY as boolean | undefined) !== true)
    throw new UsageError("cannot ask for confirmation: standard input is not a terminal", {
      remedy: "nothing was changed; to continue without a question, run the same command with --yes",
    });
  process.stderr.write(expected === undefined ? `${question} [y/N] ` : `${question} `);
  // Without an output, the terminal stays as it is: it echoes the answer, and Ctrl-C is a signal.
  const lines = createInterface({ input: process.stdin, signal });
  const [answer] = (await Promise.race([once(lines, "line"), once(lines, "close")])) as [string?];
  lines.close();
  signal.throwIfAborted();
  if (answer === undefined) process.stderr.write("\n");
  const typed = answer?.trim() ?? "";
  if (expected === undefined ? !/^y(es)?$/i.test(typed) : typed !== expected)
    throw new UsageError("not confirmed; nothing was changed");
}

/** Actions in the order of the table: those that can interrupt members or delete data come first. */
const ACTIONS = [
  { action: "delete", label: "DESTROY", isDestructive: true },
  { action: "replace", label: "REPLACE", isDestructive: true },
  { action: "update", label: "change", isDestructive: false },
  { action: "create", label: "create", isDestructive: false },
] as const;

/** Number of names that are shown for resources of the same type that are created or changed. */
const MAX_NAMES = 3;

/** A table with a row for each action and type of resource. */
export function renderPlan(changes: readonly PlannedChange[], color: boolean): string {
  const { bold, red } = createColors(color);
  const rows = ACTIONS.flatMap(({ action, label, isDestructive }) => {
    const affected = changes.filter((change) => change.action === action);
    const types = [...new Set(affected.map(({ type }) => type))].toSorted();
    return types.map((type) => {
      const names = affected
        .filter((change) => change.type === type)
        .map(({ address }) => address.replace(`${type}.`, ""))
        .toSorted((a, b) => a.localeCompare(b, "en", { numeric: true }));
      const shown = isDestructive ? names : names.slice(0, MAX_NAMES);
      const hidden = names.length - shown.length;
      return {
        isDestructive,
        cells: [label, type, `${shown.join(", ")}${hidden === 0 ? "" : ` and ${counted(hidden, "other")}`}`],
      };
    });
  });
  const [head = "", ...lines] = renderColumns(
    ["ACTION", "RESOURCE TYPE", "NAMES"],
    rows.map(({ cells }) => cells),
  ).split("\n");
  return [
    bold(head),
    ...lines.map((line, index) => (rows[index]?.isDestructive === true ? bold(red(line)) : line)),
  ].join("\n");
}
