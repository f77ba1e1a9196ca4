/**
 * Documentation of a definition's keys, from the comments above them in lib/cluster/definition.ts. TypeScript finds the
 * comment of a key as it does for an editor.
 */
import ts from "typescript";
import { Document, isMap, isSeq, type Scalar } from "yaml";
import * as z from "zod";
import { definitionSchema } from "../../lib/cluster/definition";
import type { JsonSchema } from "../../lib/cluster/schema-issues";

/**
 * JSON Schema of `cluster.yaml`, for completion and checks in editors.
 *
 * @param source lib/cluster/definition.ts, or the declaration file that a build makes of it
 */
export function definitionJsonSchema(source = "lib/cluster/definition.ts"): JsonSchema {
  const schema = z.toJSONSchema(definitionSchema, {
    io: "input",
    // The newest draft that the YAML language server reads in full.
    // https://github.com/redhat-developer/yaml-language-server
    target: "draft-7",
    // The defaults come from the comments, which users of the constructs see, too. A test compares them with zod's.
    override: ({ jsonSchema }) => delete jsonSchema.default,
  }) as JsonSchema;
  const program = ts.createProgram([source], {
    strict: true,
    exactOptionalPropertyTypes: true,
    resolveJsonModule: true,
    esModuleInterop: true,
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.Node16,
    types: [],
  });
  const checker = program.getTypeChecker();
  const exports = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(source)!)!);
  const definition = exports.find(({ name }) => name === "ClusterDefinition")!;
  return describe(schema, checker.getDeclaredTypeOfSymbol(definition), checker);
}

/** Adds the comments on the keys of `type` to the schema of the same keys. */
function describe(schema: JsonSchema, type: ts.Type, checker: ts.TypeChecker): JsonSchema {
  const { properties, items, additionalProperties, anyOf } = schema;
  const alternatives = type.isUnion() ? type.types : [type];
  const itemType = alternatives
    .map((each) => checker.getIndexTypeOfType(each, ts.IndexKind.Number))
    .find(Boolean);
  const entryType = alternatives
    .map((each) => checker.getIndexTypeOfType(each, ts.IndexKind.String))
    .find(Boolean);
  const describeKey = (key: string, inner: JsonSchema): JsonSchema => {
    const symbol = alternatives.map((each) => each.getProperty(key)).find(Boolean)!;
    return { ...describe(inner, checker.getTypeOfSymbol(symbol), checker), ...notesOn(symbol, checker) };
  };
  return {
    ...schema,
    ...(properties && {
      properties: Object.fromEntries(
        Object.entries(properties).map(([key, inner]) => [key, describeKey(key, inner)]),
      ),
    }),
    ...(items && itemType && { items: describe(items, itemType, checker) }),
    ...(typeof additionalProperties === "object" &&
      entryType && { additionalProperties: describe(additionalProperties, entryType, checker) }),
    ...(anyOf && { anyOf: anyOf.map((inner) => describe(inner, type, checker)) }),
  };
}

/** `@default` holds a value as JSON, words after a dash, or both. */
function notesOn(symbol: ts.Symbol, checker: ts.TypeChecker): { description: string; default?: unknown } {
  const text = ts.displayPartsToString(symbol.getDocumentationComment(checker)).replaceAll("\n", " ");
  const tag = symbol.getJsDocTags(checker).find(({ name }) => name === "default");
  const [, value = "", words] = /^(.*?)(?:(?:^| )- (.*))?$/s.exec(ts.displayPartsToString(tag?.text)) ?? [];
  return {
    description: words === undefined ? text : `${text} Default: ${[value, words].filter(Boolean).join("; ")}`,
    ...(value === "" ? {} : { default: JSON.parse(value) as unknown }),
  };
}

const HEADER = `# yaml-language-server: $schema=../lib/cluster/cluster.schema.json
#
# All keys, to copy from. The file is valid, but its IDs, addresses and paths are only examples.
# Only \`name\` and \`target\` are required, and \`aws.region\` for AWS; "Default" says what applies without a key.

`;

/**
 * A definition as YAML, with the description of each key above it. Keys that it does not have are added as comments.
 */
export function describedYaml(definition: unknown, schema: JsonSchema): string {
  const document = new Document(definition);
  describeNode(document.contents, schema);
  return HEADER + document.toString({ lineWidth: 0 });
}

function describeNode(node: unknown, schema: JsonSchema): void {
  const alternatives = [schema, ...(schema.anyOf ?? [])];
  const { properties, items } = alternatives.find((each) => each.properties ?? each.items) ?? {};
  // All items have the same keys.
  if (isSeq(node) && items !== undefined) describeNode(node.items[0], items);
  if (!isMap<Scalar<string>>(node) || properties === undefined) return;
  for (const [index, { key, value }] of node.items.entries()) {
    const inner = properties[key.value]!;
    key.commentBefore = commentOn(inner);
    key.spaceBefore = index > 0;
    describeNode(value, inner);
  }
  const others = Object.entries(properties).filter(([key]) => !node.has(key));
  if (others.length > 0)
    node.comment = others.map(([key, inner]) => `\n${commentOn(inner)}\n ${key}:`).join("\n");
}

function commentOn({ description, default: value }: JsonSchema): string {
  const [text = "", words] = String(description).split(" Default: ");
  const said = words ?? (typeof value === "string" ? value : JSON.stringify(value));
  const lines = said === undefined ? [text] : [text, `Default: ${said}`];
  return lines.map((line) => line.replaceAll(/(.{1,110})(?: |$)/g, " $1\n").trimEnd()).join("\n");
}
