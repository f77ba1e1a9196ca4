import { once } from "node:events";
import { createInterface } from "node:readline";
import { createColors } from "picocolors";
import { renderColumns } from "../../common/columns";
import { UsageError } from "../../common/errors";
import { counted } from "../../common/messages";
import { printLine, printStyled } from "../../common/print";
import type { Io } from "../../project/io";
import type { PlannedChange } from "../../terraform/json-output";
import { terminalOf } from "./terminal";

export interface ConfirmOptions {
  /** Apply the plan without asking. */
  readonly yes?: boolean | undefined;
}

/** Returns callbacks for printing progress to stdout and for asking the user for confirmation. */
export function terminalIo(options: ConfirmOptions, signal: AbortSignal): Io {
  return {
    signal,
    onLine: printLine,
    onResources: (changes) => printStyled(renderPlan(changes, terminalOf(process.stdout).color)),
    ask: (question, expected) => ask(question, options, signal, expected),
  };
}

/**
 * Asks for confirmation on the terminal, unless `--yes` was given.
 *
 * @param expected the text that the user must type to confirm; by default "y" or "yes"
 * @throws {UsageError} if the user does not confirm, or standard input is not a terminal
 */
async function ask(
  question: string,
  { yes = false }: ConfirmOptions,
  signal: AbortSignal,
  expected?: string,
): Promise<void> {
  if (yes) return;
  if (!process.stdin.isTTY) {
    throw new UsageError("cannot ask for confirmation: standard input is not a terminal", {
      remedy: "to continue without a question, run the same command with --yes",
    });
  }

  process.stderr.write(expected === undefined ? `${question} [y/N] ` : `${question} `);
  // Without an output, the terminal stays as it is: it echoes the answer, and Ctrl-C is a signal.
  const lines = createInterface({ input: process.stdin, signal });
  const [answer] = (await Promise.race([once(lines, "line"), once(lines, "close")])) as [string?];
  lines.close();
  signal.throwIfAborted();
  if (answer === undefined) process.stderr.write("\n");

  const typed = answer?.trim() ?? "";
  const isConfirmed = expected === undefined ? /^y(es)?$/i.test(typed) : typed === expected;
  if (!isConfirmed) throw new UsageError("not confirmed");
}

/** Terraform's plan actions with their labels, in the order in which they are printed: destructive actions first. */
const ACTIONS = [
  { action: "delete", label: "DESTROY", isDestructive: true },
  { action: "replace", label: "REPLACE", isDestructive: true },
  { action: "update", label: "change", isDestructive: false },
  { action: "create", label: "create", isDestructive: false },
] as const;

/** Maximum number of resource names in a "create" or "change" row of the printed Terraform plan. */
const MAX_NAMES = 3;

/** Formats a Terraform plan as a table, with a row for each action and type of resource. */
function renderPlan(changes: readonly PlannedChange[], color: boolean): string {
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
      const others = hidden === 0 ? "" : ` and ${counted(hidden, "other")}`;
      return { isDestructive, cells: [label, type, `${shown.join(", ")}${others}`] };
    });
  });

  const cells = rows.map((row) => row.cells);
  const [head = "", ...lines] = renderColumns(["ACTION", "RESOURCE TYPE", "NAMES"], cells).split("\n");
  const styled = lines.map((line, index) => (rows[index]?.isDestructive === true ? bold(red(line)) : line));
  return [bold(head), ...styled].join("\n");
}
