import { Ajv } from "ajv";
import addFormats from "ajv-formats";
import { readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { defineCluster, parseCluster } from "../../lib/cluster/define";
import { DEFAULT_RELEASE } from "../../lib/cluster/etcd-release";
import type { JsonSchema } from "../../lib/cluster/schema-issues";
import { definitionJsonSchema, describedYaml } from "../support/definition-docs";
import { VARIANTS } from "../support/definitions";

const read = (file: string) => readFileSync(resolve(file), "utf8");
const schema = definitionJsonSchema();
const validate = addFormats(new Ajv({ allErrors: true, allowUnionTypes: true })).compile(schema);

/** Users edit local.yaml, so only the tests of the README read it. */
const EXAMPLES = readdirSync("examples")
  .filter((name) => name.endsWith(".yaml") && name !== "local.yaml")
  .map((name) => `examples/${name}`);

test("cluster.schema.json is up to date; to update it, run: npm run docs", async () => {
  const text = `${JSON.stringify(schema, null, 2)}\n`;
  await expect(text).toMatchFileSnapshot("../../lib/cluster/cluster.schema.json");
});

test("examples/cluster-full.yaml describes every key; to update it, run: npm run docs", async () => {
  const text = describedYaml(parse(read("examples/cluster-full.yaml")), schema);
  await expect(text).toMatchFileSnapshot("../../examples/cluster-full.yaml");
});

test.each([
  [{}, "must have required property 'name'"],
  [{ name: "demo" }, "must have required property 'target'"],
  [{ name: "Demo" }, "must match pattern"],
  [{ name: "demo", member: 3 }, "must NOT have additional properties"],
  [{ name: "demo", members: 8 }, "must be equal to one of the allowed values"],
  [{ name: "demo", etcd: { release: 3.6 } }, "must be string"],
  [{ name: "demo", local: { address: "::1" } }, 'must match format "ipv4"'],
  [{ name: "demo", local: { clientPort: 0 } }, "must be >= 1"],
])("the schema refuses %j", (definition, reason) => {
  expect(validate(definition)).toBe(false);
  expect(validate.errors?.map(({ message }) => message).join("\n")).toContain(reason);
});

/** The target ssh needs a list of machines. */
const TARGETS = ["aws", "local"] as const;

test.each(TARGETS)("a documented default has the same effect as omitting the key: %s", (target) => {
  const minimal = { name: "demo", target, aws: { region: "eu-central-1" } };
  for (const { path, value } of defaultsOf(schema)) {
    // Defaults of etcd settings are tested in settings.test.ts.
    if (path.includes("settings")) continue;
    const definition = structuredClone(minimal);
    const parent = path.slice(0, -1).reduce<Node>((node, key) => (node[key] ??= {}) as Node, definition);
    parent[path.at(-1)!] = value;
    expect(defineCluster(definition), path.join(".")).toEqual(defineCluster(minimal));
  }
});

test("cluster.schema.json: describes every key, and the default of every optional key", () => {
  const undescribed = keysOf(schema).filter(({ isRequired, description = "", default: value }) => {
    const hasDefault = value !== undefined || /\b[Dd]efault\b|needed|only with/.test(description);
    return description === "" || (!isRequired && !hasDefault);
  });
  expect(undescribed).toEqual([]);
});

describe("examples", () => {
  test.each(EXAMPLES)("%s is valid", (file) => {
    expect(validate(parse(read(file))), JSON.stringify(validate.errors)).toBe(true);
    expect(parseCluster(read(file), { file }).members.length).toBeGreaterThan(0);
  });

  test.each(EXAMPLES)("%s pins the default release, unless it is local", (file) => {
    const { target, etcd } = parse(read(file)) as { target: string; etcd?: { release?: string } };
    expect(etcd?.release).toBe(target === "local" ? undefined : DEFAULT_RELEASE);
  });

  test.each(EXAMPLES)("%s names its schema for editors", (file) => {
    expect(read(file)).toMatch(
      /^# yaml-language-server: \$schema=\.\.\/lib\/cluster\/cluster\.schema\.json\n/,
    );
  });
});

type Node = Record<string, unknown>;

/** Paths of the keys in a schema that none of the values has. */
function unusedKeys(schema: JsonSchema, values: readonly unknown[], path: string): string[] {
  const { properties = {} } = schema.items ?? schema;
  return Object.entries(properties).flatMap(([key, inner]) => {
    const used = values.flatMap((value) => (value as Node)[key] ?? []);
    return used.length === 0 ? [`${path}.${key}`] : unusedKeys(inner, used, `${path}.${key}`);
  });
}

test("aws: each key is in a variant that the tests synthesize", () => {
  const sections = Object.values(VARIANTS).map(({ aws }) => aws);
  const unused = unusedKeys(schema.properties!["aws"]!, sections, "aws");
  expect(unused, "add these keys to VARIANTS in test/support/definitions.ts").toEqual([]);
});

/** Documented defaults of all keys that can be the only key of their mapping. */
function defaultsOf(schema: JsonSchema, path: string[] = []): { path: string[]; value: unknown }[] {
  const canBeAlone = path.length === 0 || path.at(-1) === "aws" || schema["required"] === undefined;
  return Object.entries(canBeAlone ? (schema.properties ?? {}) : {}).flatMap(([key, inner]) => [
    ...("default" in inner ? [{ path: [...path, key], value: inner["default"] }] : []),
    ...defaultsOf(inner, [...path, key]),
  ]);
}

interface Key {
  readonly key: string;
  readonly isRequired: boolean;
  readonly description?: string;
  readonly default?: unknown;
}

function keysOf({ properties = {}, items, anyOf = [], required }: JsonSchema): Key[] {
  const names = Array.isArray(required) ? (required as unknown[]) : [];
  return [
    ...Object.entries(properties).flatMap(([key, inner]) => [
      { ...(inner as Omit<Key, "key">), key, isRequired: names.includes(key) },
      ...keysOf(inner),
    ]),
    ...[...(items === undefined ? [] : [items]), ...anyOf].flatMap(keysOf),
  ];
}
