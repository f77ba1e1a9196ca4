import type { Command } from "commander";
import { expect, test } from "vitest";
import { program } from "../../../lib/cli/program";
import { adviceFor, pinned } from "./pinned";

/** One line for the command with its arguments, one for each option, and the same for its subcommands. */
function linesOf(command: Command, path: string): string[] {
  const args = command.registeredArguments.map((argument) => {
    const name = argument.name() + (argument.variadic ? "..." : "");
    return argument.required ? `<${name}>` : `[${name}]`;
  });
  const options = command.options.filter(({ hidden }) => !hidden);
  return [
    [path, ...args].join(" "),
    ...options.map(({ flags, argChoices = [] }) => `${path} ${flags} ${argChoices.join("|")}`.trim()),
    ...command.commands.flatMap((each) => linesOf(each, `${path} ${each.name()}`)),
  ];
}

test("CLI: keeps its commands, with their arguments and options", async () => {
  const root = await program([], async () => {});
  expect(linesOf(root, root.name()).sort(), adviceFor("commands.txt")).toEqual(pinned("commands.txt"));
});
