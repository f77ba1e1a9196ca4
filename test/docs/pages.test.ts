import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Command } from "commander";
import { describe, expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { program } from "../../lib/cli/program";
import { allChecks } from "../../lib/verification/checks";
import { cli, inEmptyFolder } from "../support/in-process";

const pages = ["README.md", ...["docs", "examples", "test"].flatMap(filesBelow)].filter((file) =>
  file.endsWith(".md"),
);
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

/** Pages about the code, which may link to files that are only in the repository. */
const ABOUT_CODE = /^(README\.md|docs\/(architecture|testing|CONTRIBUTING)\.md|test\/)/;

function filesBelow(folder: string): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return names.map((name) => join(folder, name)).filter((file) => statSync(file).isFile());
}

const withoutCode = (text: string): string => text.replaceAll(/```.*?```/gs, "");

/** Anchors of the headings: https://github.com/gjtorikian/html-pipeline/blob/v2.14.3/lib/html/pipeline/toc_filter.rb */
const anchorsOf = (page: string): string[] =>
  [...withoutCode(textOf(page)).matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{M}\p{N}_\- ]/gu, "")
      .replaceAll(" ", "-"),
  );

/** How the pages start cdktf-etcd. */
const PROGRAM = String.raw`(?:cdktf-etcd|npm run(?= verify\b))`;

/**
 * The command lines of cdktf-etcd in the shell blocks of a page, as words, including those after `&&` and within
 * `$(…)`.
 */
function commandLines(text: string): string[][] {
  const blocks = [...text.matchAll(/```sh\n(.*?)```/gs)].map(([, block = ""]) => block);
  return blocks.flatMap((block) =>
    [...block.matchAll(new RegExp(String.raw`(?:^ *|&& |\$\()${PROGRAM} (.*)$`, "gm"))].map(
      ([, rest = ""]) => {
        const own = rest
          .replace(/\)[^)]*$| (?:[|>&]|2>).*$/, "")
          // npm passes what follows `--` to the script.
          .replace(/^verify -- /, "verify ");
        return (own.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? []).map((word) => word.replaceAll(/["']/g, ""));
      },
    ),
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

  test("links lead to existing files and headings", () => {
    const links = [
      ...text.matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g),
      ...text.matchAll(/^\[.+\]: (?!https?:)([^#\s]+)(?:#(\S+))?$/gm),
    ];
    const broken = links.filter(([, file = "", anchor]) => {
      const target = file === "" ? page : join(dirname(page), file);
      if (!existsSync(target) || !(isPackaged(target) || ABOUT_CODE.test(page))) return true;
      return anchor !== undefined && !anchorsOf(target).includes(anchor);
    });
    expect(broken.map(([link]) => link)).toEqual([]);
  });

  test("shell blocks have no comments, which an interactive zsh would pass on as arguments", () => {
    const blocks = text.match(/```(?:sh|bash|zsh|shell|console)\n.*?```/gs) ?? [];
    expect(blocks.filter((block) => /\s#/.test(block))).toEqual([]);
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

test("README.md: at most 170 lines, each under 120 columns", () => {
  const lines = textOf("README.md").trimEnd().split("\n");
  expect(lines.length).toBeLessThanOrEqual(170);
  expect(lines.filter((line) => line.length >= 120)).toEqual([]);
});

test("README.md: commands need no options with the definition for SSH", async () => {
  const definition = textOf("examples/ssh.yaml");
  inEmptyFolder();
  writeFileSync("cluster.yaml", definition);
  for (const line of ["pki init", "pki list", "monitoring"]) {
    const { code, stderr } = await cli(...line.split(" "));
    expect(code, stderr).toBe(EXIT.ok);
  }
});

test("messages, alerts and comments: refer to existing pages and headings", () => {
  const references = ["bin", "lib", "templates", "examples", "docs", ".github"]
    .flatMap(filesBelow)
    // Users edit this file.
    .filter((file) => file !== "examples/local.yaml")
    .flatMap((file) => [
      ...textOf(file).matchAll(/(?:"([^"\n]+)" in )?(?<!\/)(docs\/[\w-]+\.\w+)(?:#([\w-]+))?/g),
    ]);
  const broken = references.filter(
    ([, heading, page = "", anchor]) =>
      !existsSync(page) ||
      (heading !== undefined && !textOf(page).includes(`# ${heading}\n`)) ||
      (anchor !== undefined && !anchorsOf(page).includes(anchor)),
  );
  expect(references.length).toBeGreaterThan(20);
  expect(broken.map(([reference]) => reference)).toEqual([]);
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
