import { readFileSync } from "node:fs";
import { expect } from "vitest";

/** Returns the blocks of a language below a heading of a page in `docs`. In them, `$CLI` stands for our CLI. */
export function blocksOf(page: string, heading: string, language: "sh" | "yaml"): string[] {
  const sections = readFileSync(`docs/${page}`, "utf8").split(/^#+ /m);
  const section = sections.find((one) => one.startsWith(`${heading}\n`)) ?? expect.fail(heading);
  return [...section.matchAll(/^```(\w+)\n(.*?)^```$/gms)].flatMap(([, type, lines = ""]) =>
    type === language ? lines.replaceAll(/^cdktf-etcd /gm, "$CLI ") : [],
  );
}
