/**
 * Definitions and values, each with the messages that the user gets. To add one, write it to a file in `corpus` and run
 * `npm test -- test/cluster/corpus.test.ts -u`, which adds the messages below it.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { defineCluster, parseCluster } from "../../lib/cluster/define";
import { definitionSchema, type ClusterDefinition } from "../../lib/cluster/definition";
import { DEFAULT_RELEASE } from "../../lib/cluster/etcd-release";
import { RULES } from "../../lib/cluster/rules";
import { MAX_CLIENT_BYTES } from "../../lib/cluster/rules/clients";
import { DefinitionError } from "../../lib/common/errors";

const fileOf = (topic: string) => join(__dirname, "corpus", `${topic}.txt`);
const read = (topic: string) => readFileSync(fileOf(topic), "utf8").trimEnd();

/** The error message that the user sees, or the result of `attempt`. */
function answer(attempt: () => string): string {
  try {
    return attempt();
  } catch (error) {
    if (error instanceof DefinitionError) return error.message.replaceAll(DEFAULT_RELEASE, "DEFAULT_RELEASE");
    throw error;
  }
}

interface Example {
  readonly title: string;
  readonly text: string;
}

/** Blocks of a title, a definition, and the answer in lines that begin with `> `. */
function examplesOf(topic: string): Example[] {
  return read(topic)
    .split("\n\n")
    .map((block) => {
      const [title = "", ...lines] = block.split("\n").filter((line) => !line.startsWith("> "));
      return { title, text: `${lines.join("\n")}\n` };
    });
}

test.each(["accepted", "rules", "several-mistakes", "unknown-keys", "yaml"])(
  "definitions: %s",
  async (topic) => {
    const answered = examplesOf(topic).map(({ title, text }) => {
      const said = answer(() => {
        parseCluster(text);
        return "accepted";
      });
      return `${title}\n${text}${said.replaceAll(/^/gm, "> ")}\n`;
    });
    await expect(answered.join("\n")).toMatchFileSnapshot(fileOf(topic));
  },
);

describe("values", () => {
  const BASE = { name: "demo", target: "aws", aws: { region: "eu-central-1" } };

  /** Lines like `aws.region: Frankfurt`; the indented lines below each are the answer. */
  const assignments = read("values")
    .split("\n")
    .filter((line) => !line.startsWith(" "));

  function definitionWith(line: string): ClusterDefinition {
    const [, place = "", value = ""] = /^([\w.]+):(.*)$/.exec(line) ?? [];
    const path = place.split(".");
    const definition: Record<string, unknown> = structuredClone(BASE);
    const parent = path.slice(0, -1).reduce((node, key) => (node[key] ??= {}) as typeof node, definition);
    parent[path.at(-1)!] = parse(value);
    return definition as unknown as ClusterDefinition;
  }

  test("valid settings are parsed, and invalid values are rejected", async () => {
    const answered = assignments.map((line) => {
      if (line === "") return "\n";
      const said = answer(() => {
        const [setting] = Object.values(defineCluster(definitionWith(line)).etcd.settings);
        return setting === undefined ? "accepted" : JSON.stringify(setting);
      });
      const path = line.slice(0, line.indexOf(":"));
      return `${line}\n${said.replace(`${path}: `, "").replaceAll(/^/gm, "    ")}\n`;
    });
    await expect(answered.join("")).toMatchFileSnapshot(fileOf("values"));
  });

  test("every rule has an example", () => {
    const definitions = [
      ...assignments.filter((line) => line !== "").map(definitionWith),
      ...examplesOf("rules").map(({ text }) => parse(text) as unknown),
      // This one is too long for a file: see client-limits.test.ts.
      { ...BASE, clients: { shop: { read: [`${"x".repeat(MAX_CLIENT_BYTES)}/`] } } },
    ];
    const broken = definitions.flatMap((definition) => {
      const { data } = definitionSchema.safeParse(definition);
      if (data === undefined) return [];
      return RULES.filter((rule) => [...rule(data, "yaml")].length > 0);
    });
    expect(RULES.filter((rule) => !broken.includes(rule)).map(({ name }) => name)).toEqual([]);
  });
});
