import type { Command } from "commander";
import { readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { program } from "../../lib/cli/program";
import { cli, inEmptyFolder } from "../cli/in-process";
import { apiReference } from "./api-reference";

const WIDTH = 110;

/** Compares the part of a page between two markers, or updates it. */
async function expectPart(page: string, name: string, text: string): Promise<void> {
  const part = new RegExp(`(?<=<!-- ${name} -->\n).*(?=<!-- /${name} -->)`, "s");
  const updated = readFileSync(page, "utf8").replace(part, () => `\n${text}\n\n`);
  await expect(updated).toMatchFileSnapshot(page);
}

const textBlock = (text: string): string => `\`\`\`text\n${text}\n\`\`\``;

/** Help of a command without the options in `hidden`, as its paragraphs. */
function helpOf(command: Command, hidden: ReadonlySet<string> = new Set()): string[] {
  let text = "";
  for (const option of command.options) option.hidden ||= hidden.has(option.flags);
  command.configureOutput({ writeOut: (part) => (text += part), getOutHelpWidth: () => WIDTH }).outputHelp();
  return text.trim().split(/\n{2,}/);
}

const section = (title: string, paragraphs: readonly string[]): string =>
  `${title}\n\n${textBlock(paragraphs.join("\n\n"))}`;

/** Every command with its help. What all commands that connect to a cluster have in common is there once. */
async function commandHelp(): Promise<string> {
  const { commands } = await program([], async () => {});
  const connecting = commands.find((command) => command.name() === "status")!;
  const other = commands.find((command) => command.name() === "grant")!;
  const flags = new Set(other.options.map((option) => option.flags));
  const shared = new Set(connecting.options.map((option) => option.flags).filter((each) => flags.has(each)));
  shared.delete("-o, --output <format>");
  const inBoth = helpOf(connecting).filter((paragraph) => helpOf(other).includes(paragraph));
  const details = inBoth.filter((paragraph) => !paragraph.startsWith("Connection options:"));

  const sectionOf = (command: Command, title: string): string => {
    const isConnecting = command.options.filter((option) => shared.has(option.flags)).length === shared.size;
    if (!isConnecting) return section(title, helpOf(command));
    const own = helpOf(command, shared).filter((paragraph) => !inBoth.includes(paragraph));
    return `${section(title, own)}\n\nAlso takes the [connection options](#connection-options).`;
  };
  const options = connecting
    .createHelp()
    .visibleOptions(connecting)
    .filter((option) => shared.has(option.flags));
  const width = Math.max(...options.map((option) => option.flags.length));
  const lines = options.map((option) => `  ${option.flags.padEnd(width)}  ${option.description}`);
  return [
    section("## Connection options", [lines.join("\n"), ...details]),
    ...commands.flatMap((command) => [
      sectionOf(command, `## ${command.name()}`),
      ...command.commands.map((each) => sectionOf(each, `### ${command.name()} ${each.name()}`)),
    ]),
  ].join("\n\n");
}

test("docs/commands.md has the help of every command; to update it, run: npm run docs", async () => {
  await expectPart(resolve("docs/commands.md"), "help", await commandHelp());
});

test("docs/api.md has the docstrings of all exports; to update it, run: npm run docs", async () => {
  // Prettier would reformat the signatures.
  const text = `<!-- prettier-ignore-start -->\n\n${apiReference()}\n\n<!-- prettier-ignore-end -->`;
  await expectPart(resolve("docs/api.md"), "reference", text);
});

test("docs/definition.md has the current error messages; to update them, run: npm run docs", async () => {
  const page = resolve("docs/definition.md");
  const [, definition = ""] = /has three errors:\n+```yaml\n(.*?)```/s.exec(readFileSync(page, "utf8")) ?? [];
  inEmptyFolder();
  writeFileSync("cluster.yaml", definition);
  const { stderr } = await cli("up", "--target", "aws");
  await expectPart(page, "output:errors", textBlock(stderr.trimEnd()));
});

test("README.md has an excerpt of the env file for its definition; to update it, run: npm run docs", async () => {
  const page = resolve("README.md");
  const [, definition = ""] = /```yaml\n(.*?)```/s.exec(readFileSync(page, "utf8")) ?? [];
  inEmptyFolder();
  writeFileSync("cluster.yaml", definition);
  const { stdout } = await cli("render", "etcd-0", "--file", "etcd.env");
  const excerpt = stdout.match(/^ETCD_(NAME|\w*ADVERTISE\w*|INITIAL_CLUSTER|\w*CLIENT_CERT_AUTH)=.*/gm) ?? [];
  await expectPart(page, "output:env", textBlock([...excerpt, "…"].join("\n")));
});
