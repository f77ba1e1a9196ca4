import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { packageRoot } from "../../lib/common/package-root";

/** Whether to update README.md, for `npm run faults`. */
export const isPageWritten = process.env["WRITE_FAULTS"] !== undefined;

/** Replaces a table on a page, and the line above it with the test environment. */
export async function writeTable(
  page: string,
  title: string,
  setup: string,
  rows: readonly (readonly string[])[],
): Promise<void> {
  const path = join(packageRoot(), page);
  const text = await readFile(path, "utf8");
  const section = new RegExp(`(?<=<!-- ${title} -->\n)[^]*?(?=<!-- /${title} -->)`);
  if (!section.test(text)) throw new Error(`${path} has no section "${title}"`);
  const table = rows.map((cells) => `| ${cells.join(" | ")} |`).join("\n");
  await writeFile(
    path,
    text.replace(section, () => `\n${setup}\n\n${table}\n\n`),
  );
}
