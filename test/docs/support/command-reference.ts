/** The reference in docs/commands.md, from the declarations of the commands. */
import { Help, type Command, type Option } from "commander";
import { program } from "../../../lib/cli/program";
import { joinAnd } from "../../../lib/common/messages";
import { wrap } from "./api-reference";

const WIDTH = 118;
const help = new Help();

const optionsOf = (command: Command): Option[] => command.options.filter(({ hidden }) => !hidden);
const textOf = (option: Option): string => `${option.flags} ${help.optionDescription(option)}`;
const includes = (options: readonly Option[], option: Option): boolean =>
  options.map(textOf).includes(textOf(option));

function optionsBlock(options: readonly Option[]): string {
  const width = Math.max(...options.map(({ flags }) => flags.length)) + 2;
  const lines = options.map(
    (option) =>
      option.flags.padEnd(width) +
      help.boxWrap(help.optionDescription(option), WIDTH - width).replaceAll("\n", `\n${" ".repeat(width)}`),
  );
  return ["```text", ...lines, "```"].join("\n");
}

function sectionOf(command: Command, shared: readonly Option[], connection: readonly Option[]): string[] {
  const name = command.parent?.parent ? `${command.parent.name()} ${command.name()}` : command.name();
  const operands = command.usage().replace("[options]", "").trim();
  const isConnecting = connection.every((option) => includes(optionsOf(command), option));
  const options = optionsOf(command).filter((option) => !(isConnecting && includes(connection, option)));
  const own = options.filter((option) => !includes(shared, option));
  const others = [
    ...(isConnecting ? ["the [connection options](#connection-options)"] : []),
    ...options.filter((option) => includes(shared, option)).map(({ long }) => `\`${long}\``),
  ];
  return [
    `## ${name}`,
    wrap(`${operands === "" ? "" : `\`${name} ${operands}\`: `}${command.description()}.`),
    ...(own.length > 0 ? [optionsBlock(own)] : []),
    ...(others.length > 0 ? [wrap(`${own.length > 0 ? "Also takes" : "Takes"} ${joinAnd(others)}.`)] : []),
  ];
}

/** Every command and option. An option that means the same in several commands is described once. */
export async function commandReference(): Promise<string> {
  const root = await program([], async () => {});
  const commands = root.commands.flatMap((each) => (each.commands.length > 0 ? each.commands : [each]));
  const all = new Map(commands.flatMap(optionsOf).map((option) => [textOf(option), option]));
  const usesOf = (option: Option): number =>
    commands.filter((each) => includes(optionsOf(each), option)).length;
  // Commands refer to a shared option by its name, so only its most common meaning can be shared.
  const shared = [...all.values()]
    .filter((option) => usesOf(option) > 1)
    .toSorted((a, b) => usesOf(b) - usesOf(a))
    .filter((option, index, options) => options.findIndex(({ long }) => long === option.long) === index);
  const status = commands.find((command) => command.name() === "status")!;
  const connection = optionsOf(status).filter(({ long }) => long !== "--output");
  return [
    "## Connection options",
    optionsBlock(connection),
    "## Other shared options",
    optionsBlock(shared.filter((option) => !includes(connection, option))),
    ...commands.flatMap((command) => sectionOf(command, shared, connection)),
  ].join("\n\n");
}
