import { readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { cli, inEmptyFolder } from "../support/in-process";
import { apiReference } from "./support/api-reference";
import { commandReference } from "./support/command-reference";

/** Compares the part of a page between two markers, or updates it. */
async function expectPart(page: string, name: string, text: string): Promise<void> {
  const part = new RegExp(`(?<=<!-- ${name} -->\n).*(?=<!-- /${name} -->)`, "s");
  const updated = readFileSync(page, "utf8").replace(part, () => `\n${text}\n\n`);
  await expect(updated).toMatchFileSnapshot(page);
}

const textBlock = (text: string): string => `\`\`\`text\n${text}\n\`\`\``;

test("docs/commands.md has every command and option; to update it, run: npm run docs", async () => {
  await expectPart(resolve("docs/commands.md"), "help", await commandReference());
});

test("docs/api.md has the construct and all exports; to update it, run: npm run docs", async () => {
  await expectPart(resolve("docs/api.md"), "reference", apiReference());
});

test("docs/definition.md has the current error messages; to update them, run: npm run docs", async () => {
  const page = resolve("docs/definition.md");
  const [, definition = ""] = /has an error:\n+```yaml\n(.*?)```/s.exec(readFileSync(page, "utf8")) ?? [];
  inEmptyFolder();
  writeFileSync("cluster.yaml", definition);
  const { stderr } = await cli("up");
  await expectPart(page, "output:errors", textBlock(stderr.trimEnd()));
});
