import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Command } from "commander";
import { describe, expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { program } from "../../lib/cli/program";
import { allChecks } from "../../lib/verification/checks";

const pages = ["README.md", ...["docs", "examples"].flatMap(pagesBelow)];
const textOf = (page: string): string => readFileSync(page, "utf8");
const { files: packagedFolders, scripts } = JSON.parse(textOf("package.json")) as {
  files: string[];
  scripts: Record<string, string>;
};

/** Whether the npm package contains the file, so that links work there, too. npm always adds these three. */
const isPackaged = (file: string): boolean =>
  ["README.md", "LICENSE", "package.json", ...packagedFolders].some(
    (known) => file === known || file.startsWith(`${known}/`),
  );

function pagesBelow(folder: string): string[] {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return files.filter((file) => file.endsWith(".md")).map((file) => join(folder, file));
}

/** Anchors of the headings: https://github.com/gjtorikian/html-pipeline/blob/v2.14.3/lib/html/pipeline/toc_filter.rb */
const anchorsOf = (page: string): string[] =>
  [...textOf(page).matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{M}\p{N}_\- ]/gu, "")
      .replaceAll(" ", "-"),
  );

/** How the pages start cdktf-etcd. */
const PROGRAM = String.raw`(?:cdktf-etcd|npm run(?= (?:up|down|status|verify)\b))`;

/**
 * The command lines of cdktf-etcd in the shell blocks of a page, as words, including those after `&&` and within
 * `$(…)`.
 */
function commandLines(text: string): string[][] {
  const blocks = [...text.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block = ""]) => block);
  return blocks.flatMap((block) =>
    [...block.matchAll(new RegExp(String.raw`(?:^|&& |\$\()${PROGRAM} (.*)$`, "gm"))].map(([, rest = ""]) => {
      const own = rest
        .replace(/\)[^)]*$| (?:[|>&#]|2>).*$/, "")
        // npm passes what follows `--` to the script.
        .replace(/^(up|down|status|verify) -- /, "$1 ");
      return (own.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? []).map((word) => word.replaceAll(/["']/g, ""));
    }),
  );
}

/** Parses a command line without running the command. */
async function parse(words: readonly string[]): Promise<void> {
  const commands = await program(words, async () => {});
  const all: Command[] = [commands];
  for (const command of all) all.push(...command.exitOverride().commands);
  await commands.parseAsync(words, { from: "user" });
}

describe.each(pages)("%s", (page) => {
  const text = textOf(page);

  test("npm scripts exist", () => {
    const named = [...text.matchAll(/npm run (?:-s )?([a-z:-]+)/g)].map(([, name]) => name ?? "");
    expect(named.filter((name) => scripts[name] === undefined)).toEqual([]);
  });

  test("links lead to files in the npm package and existing headings", () => {
    const links = [
      ...text.matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g),
      ...text.matchAll(/^\[.+\]: (?!https?:)([^#\s]+)(?:#(\S+))?$/gm),
    ];
    const broken = links.filter(([, file = "", anchor]) => {
      const target = file === "" ? page : join(dirname(page), file);
      if (!existsSync(target) || !isPackaged(target)) return true;
      return anchor !== undefined && !anchorsOf(target).includes(anchor);
    });
    expect(broken.map(([link]) => link)).toEqual([]);
  });

  test("command lines are valid", async () => {
    for (const words of commandLines(text))
      await expect(parse(words), words.join(" ")).resolves.toBeUndefined();
  });

  test("commands exist", async () => {
    const known = (await program([], async () => {})).commands.map((command) => command.name());
    const spoken = text.matchAll(new RegExp(`\`${PROGRAM} ([a-z]\\S*?)[\\s\`]`, "g"));
    expect([...spoken].map(([, name]) => name).filter((name) => !known.includes(name ?? ""))).toEqual([]);
  });
});

/** The first two columns of the table in a section, without its head. */
function tableOf(page: string, section: string): string[][] {
  const [text = ""] = textOf(page).split(`\n## ${section}\n`)[1]?.split("\n## ") ?? [];
  return [...text.matchAll(/^\| `?([^|`]+?)`? *\| *([^|]+?) *\|/gm)]
    .map(([, first = "", second = ""]) => [first, second])
    .slice(2);
}

test("README.md: at most 200 lines, each under 120 columns", () => {
  const lines = textOf("README.md").split("\n");
  expect(lines.length).toBeLessThanOrEqual(200);
  expect(lines.filter((line) => line.length >= 120)).toEqual([]);
});

test("docs/README.md: links to every page in docs", () => {
  const index = textOf("docs/README.md");
  const others = pages.filter((page) => dirname(page) === "docs" && page !== "docs/README.md");
  expect(others.filter((page) => !index.includes(`](${basename(page)})`))).toEqual([]);
});

test("docs/checks.md: lists every check", () => {
  expect(tableOf("docs/checks.md", "Checks")).toEqual(allChecks.map(({ id, title }) => [id, title]));
});

test("docs/commands.md: lists every exit code", () => {
  const codes = tableOf("docs/commands.md", "Exit codes").map(([code]) => Number(code));
  expect(codes).toEqual(Object.values(EXIT));
});

test.each(["boundary", "deploy", "plan", "roles"])(
  "docs/%s-policy.json: fits into a managed policy of IAM, even with the longest cluster name",
  (name) => {
    const longest = "a".repeat(32);
    const policy = JSON.parse(textOf(`docs/${name}-policy.json`).replaceAll("demo", longest)) as object;
    // https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html#reference_iam-quotas-entity-length
    expect(JSON.stringify(policy).length).toBeLessThanOrEqual(6144);
  },
);
